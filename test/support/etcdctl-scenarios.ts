/**
 * Runs scenarios of concurrent etcdctl commands on several clusters and compares the results.
 *
 * A scenario runs the same commands on all clusters at once. Each cluster's recorded results must equal those of the
 * first cluster, which is the reference.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { CommandResult } from './command.js';
import type { ControlSession } from './control-session.js';
import { requireEtcd } from './etcd.js';
import { type ControlCommand, ControlledCluster, type ControlResult } from './etcdctl.js';
import { type SubjectOptions, startSubjects } from './subject.js';
import { eventually } from './wait.js';

type ExtraOptions = Partial<Pick<SubjectOptions, 'members' | 'flags' | 'kvorumFlags'>>;

type Scenario = (runner: ScenarioRunner) => Promise<void>;

/** Runs the commands of one scenario on one cluster and records their output. */
export class ScenarioRunner {
  readonly results: ControlResult[] = [];
  readonly #cluster: ControlledCluster;
  readonly #sessions: ControlSession[] = [];

  constructor(cluster: ControlledCluster) {
    this.#cluster = cluster;
  }

  /** Runs a command to completion and records its result. */
  run(...flags: string[]): Promise<CommandResult> {
    return this.command({ flags });
  }

  async command(command: ControlCommand): Promise<CommandResult> {
    const output = await this.quiet(command);
    this.#record(command.flags, output);
    return output;
  }

  /** Runs a command that prints the ID of a granted lease. The ID is replaced by `label` in all output from now on. */
  async runNaming(label: string, pattern: RegExp, ...flags: string[]): Promise<string> {
    const output = await this.quiet({ flags });
    const id = pattern.exec(output.stdout)?.[1] ?? '';
    assert.notEqual(id, '', `etcdctl ${flags.join(' ')} printed no lease ID:\n${output.stdout}${output.stderr}`);
    const hex = /^\d{17,}$/.test(id) ? BigInt(id).toString(16) : id;
    this.name(hex, label);
    this.#record(flags, output);
    return hex;
  }

  /** Retries a command until it succeeds, and records that result. Returns the ID that `pattern` captured. */
  async runUntilDone(pattern: RegExp, label: string, ...flags: string[]): Promise<string> {
    const output = await eventually(
      () => this.quiet({ flags }),
      ({ code, stdout }) => code === 0 && pattern.test(stdout),
    );
    const id = pattern.exec(output.stdout)?.[1] as string;
    this.name(id, label);
    this.#record(flags, output);
    return id;
  }

  /** Runs a command without recording it. */
  quiet(command: ControlCommand): Promise<CommandResult> {
    return this.#cluster.open({ input: '', ...command }).ended();
  }

  /** Starts a long-running command against the leader. */
  open(...flags: string[]): ControlSession {
    return this.#opened(this.#cluster.open({ flags }));
  }

  /** Starts a long-running command against a follower. */
  openOnFollower(...flags: string[]): ControlSession {
    return this.#opened(this.#cluster.open({ flags, endpoints: 'follower' }));
  }

  /** Kills the commands that a failed scenario left running. */
  async close(): Promise<void> {
    await Promise.all(this.#sessions.map(session => session.end('SIGKILL')));
  }

  /** Stops a session with a signal and records its output. */
  async end(session: ControlSession, signal: NodeJS.Signals = 'SIGINT'): Promise<void> {
    this.#record(session.flags, await session.end(signal));
  }

  /** Waits until a session exits and records its output, collapsing repeated lines. */
  async ended(session: ControlSession): Promise<void> {
    const output = await session.ended();
    this.#record(session.flags, { ...output, stdout: withoutRepeats(output.stdout) });
  }

  /** See ControlledCluster.name. */
  name(id: string, label: string): void {
    this.#cluster.name(id, label);
  }

  /** The store's revision. */
  async revision(): Promise<number> {
    const { stdout, stderr } = await this.quiet({ flags: ['get', 'no/such/key', '-w', 'json'] });
    const revision = /"revision":(\d+)/.exec(stdout)?.[1];
    assert.ok(revision !== undefined, `${stdout}${stderr}`);
    return Number(revision);
  }

  /** Polls until exactly `count` keys have the prefix. */
  async keysBelow(prefix: string, count: number): Promise<void> {
    await eventually(
      () => this.quiet({ flags: ['get', prefix, '--prefix', '--keys-only'] }),
      ({ stdout }) => stdout.split('\n').filter(line => line !== '').length === count,
    );
  }

  #opened(session: ControlSession): ControlSession {
    this.#sessions.push(session);
    return session;
  }

  #record(flags: readonly string[], output: CommandResult): void {
    this.results.push(this.#cluster.result(flags, output));
  }
}

/** Runs each scenario on etcd and kvorum at once, and fails with a list of all differences. */
export async function compareScenarios(
  t: TestContext,
  scenarios: Readonly<Record<string, Scenario>>,
  options: ExtraOptions = {},
): Promise<void> {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const families = ['etcd', 'kvorum'] as const;
  const subjects = await startSubjects(families, { members: 3, ...options });
  try {
    const clusters = await Promise.all(subjects.map(subject => ControlledCluster.of(subject, binaries.control)));
    const differing: string[] = [];
    for (const [title, scenario] of Object.entries(scenarios)) {
      const runners = clusters.map(cluster => new ScenarioRunner(cluster));
      const played = await Promise.allSettled(runners.map(runner => scenario(runner)));
      await Promise.all(runners.map(runner => runner.close()));
      for (const [i, family] of families.entries()) {
        const outcome = played[i]!;
        const where = `${title}, ${family}`;
        if (outcome.status === 'rejected') differing.push(`${where}: ${outcome.reason}`);
        const differences = differencesOf(runners[0]!.results, runners[i]!.results);
        differing.push(...differences.map(text => `${where} and ${families[0]}:\n${text}`));
      }
      if (differing.length > 0) assert.fail(differing.join('\n\n'));
    }
  } finally {
    await Promise.all(subjects.map(subject => subject.stop()));
  }
}

/** Describes each command whose result differs. */
function differencesOf(expected: readonly ControlResult[], actual: readonly ControlResult[]): string[] {
  return expected.flatMap((one, i) => {
    try {
      assert.deepEqual(actual[i], one);
      return [];
    } catch (error) {
      return error instanceof Error ? [`etcdctl ${one.command}\n${error.message}`] : [];
    }
  });
}

function withoutRepeats(text: string): string {
  const lines = text.split('\n');
  return lines.filter((line, i) => line === '' || line !== lines[i - 1]).join('\n');
}
