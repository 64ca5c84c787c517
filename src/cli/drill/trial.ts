/**
 * The trial of one incident, with its own cluster and its own process of the program.
 *
 *     setup -> start the program -> wait until it is steady -> incident -> wait until it has recovered -> check
 *
 * Every request between the setup and the check counts as the program's, so the program may use any endpoint.
 */
import { spawn } from 'node:child_process';
import type { IncidentName } from '../../base/incidents.js';
import { StartError } from '../../base/start-error.js';
import { formatRange, formatTraceRecord } from '../../base/trace-record.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import { orAborted } from '../../client/scope.js';
import { Cluster } from '../../host/cluster/cluster.js';
import { countWatches } from '../../host/cluster/incidents/context.js';
import type { IncidentResult } from '../../host/cluster/incidents/types.js';
import { readRevision } from '../../host/cluster/revision.js';
import type { ClusterOptions } from '../../host/config/options.js';
import type { Command } from '../../host/data/watchdog.js';
import type { Exit, Subprocess } from '../../host/workspace/subprocess.js';
import { Workspace } from '../../host/workspace/workspace.js';
import type { LabServer } from '../../lab/server.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { spawnUserCommand } from '../../runtime/user-command.js';
import { EXIT_NOT_EXECUTABLE, EXIT_NOT_FOUND } from '../exec/command.js';
import { environmentFor } from '../exec/environment.js';
import { showProgress } from '../terminal/progress.js';
import { Activity } from './activity.js';
import { type Baseline, explainNotApplicable, findBaseline, STEADY_MS } from './baseline.js';
import { type Evidence, type Finding, listFindings } from './findings.js';
import { formatRow, formatSection, type Outcome, type TrialResult } from './report.js';
import { ageBackup, sampleStore } from './store.js';

/** What all trials of a drill share. */
export interface Drill {
  readonly options: ClusterOptions;
  readonly command: Command;
  readonly setup: string | undefined;
  readonly check: string | undefined;
  readonly timeoutMs: number;
  readonly wantsLab: boolean;
  /** The leased keys that an earlier trial has ignored. Later trials do not wait for their renewal. */
  readonly ignoredKeys: Set<string>;
  /** Aborted when the user interrupts the drill. */
  readonly signal: AbortSignal;
}

const SAMPLE_INTERVAL_MS = 100;
/** A short --timeout must not fail a program or a check that is compiled first. */
const CONNECT_TIMEOUT_MS_MIN = 15_000;
const CHECK_TIMEOUT_MS_MIN = 60_000;
const REQUESTS_SHOWN = 10;
const PATH_ADVICE = 'check its path and its permissions';
const ENDPOINTS_ADVICE =
  "make it read KVORUM_ENDPOINTS or ETCDCTL_ENDPOINTS, pass them with sh -c 'PROGRAM --endpoints $KVORUM_ENDPOINTS', " +
  'or serve its fixed port with --port 2379';

/** Rejects with StartError if the setup fails or the program does not become steady, or with the signal's reason. */
export async function runTrial(name: IncidentName, drill: Drill): Promise<TrialResult> {
  showProgress(formatRow(name, 'starting the cluster'));
  await using workspace = new Workspace('drill');
  await using cluster = await Cluster.start(drill.options);
  const lab = drill.wantsLab ? await (await import('../start/serve-lab.js')).serveLabForTests(cluster) : undefined;
  try {
    return await new Trial(name, drill, { workspace, cluster, lab }).run();
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    const message = `the cluster failed during ${name}: ${cause.message}; run with --log-level info to see why`;
    throw new StartError('KVORUM_COMMAND_FAILED', message, { cause });
  } finally {
    // A program that deregisters at its exit needs a cluster that responds.
    cluster.heal();
    await workspace.stopPrograms();
    await lab?.close();
  }
}

interface Resources {
  readonly workspace: Workspace;
  readonly cluster: Cluster;
  readonly lab: LabServer | undefined;
}

class Trial {
  readonly #name: IncidentName;
  readonly #drill: Drill;
  readonly #resources: Resources;
  readonly #client: EtcdClient;
  readonly #activity = new Activity(() => realClock.nowMs());
  #exit: Exit | undefined;
  #affected: IncidentResult | undefined;

  constructor(name: IncidentName, drill: Drill, resources: Resources) {
    this.#name = name;
    this.#drill = drill;
    this.#resources = resources;
    this.#client = resources.cluster.internals.client();
  }

  async run(): Promise<TrialResult> {
    const { cluster } = this.#resources;
    await this.#setUp();
    const backupRevision = this.#name === 'restore-backup' ? await this.#takeBackup() : undefined;
    const trace = cluster.trace({ limit: REQUESTS_SHOWN });
    cluster.internals.interceptor.setObserver(this.#activity);
    const program = this.#startProgram();
    void program.exited.then(exit => {
      this.#exit = exit;
    });
    const baseline = await this.#waitUntilSteady(program);
    const observed = await this.#testIncident(baseline, backupRevision, program);
    const requests = [...trace.read(), ...trace.pending()].slice(-REQUESTS_SHOWN);
    const outcome = await this.#check(observed);
    return {
      name: this.#name,
      ...outcome,
      affected: this.#affected,
      watches: baseline.watches.map(({ watched }) => formatRange(watched.range)),
      keys: baseline.keys.map(({ name }) => name),
      ignoredKeys: baseline.ignoredKeys,
      requests: requests.map(record => formatTraceRecord(record)),
      output: program.lastLines,
    };
  }

  async #setUp(): Promise<void> {
    const { setup, signal } = this.#drill;
    if (setup === undefined) return;
    const shell = this.#startShell('--setup', setup);
    const { code, description, lastLines } = await orAborted(shell.exited, signal);
    if (code !== 0) throw commandFailed(`--setup ${description}; it must succeed on a new cluster`, lastLines);
    // The requests of a process that the setup has left would count as the program's.
    await shell.stop();
  }

  #startProgram(): Subprocess {
    const { command } = this.#drill;
    try {
      return this.#resources.workspace.run(command, { env: this.#environment, spawn: spawnUserCommand });
    } catch (error) {
      throw commandFailed(`cannot run ${command[0]}: ${(error as Error).message}; ${PATH_ADVICE}`, []);
    }
  }

  async #takeBackup(): Promise<number> {
    const { cluster } = this.#resources;
    const { revision } = await cluster.checkpoint();
    await ageBackup(this.#client, cluster.internals);
    return revision;
  }

  async #waitUntilSteady(program: Subprocess): Promise<Baseline> {
    const { timeoutMs, ignoredKeys } = this.#drill;
    const limitMs = Math.max(timeoutMs, CONNECT_TIMEOUT_MS_MIN);
    const deadlineMs = realClock.nowMs() + limitMs;
    let previousMs = realClock.nowMs();
    const baseline = await this.#sampleUntil(nowMs => {
      // A program that has waited for a stalled cluster is not steady.
      if (nowMs - previousMs > STEADY_MS / 2) this.#activity.changedMs = nowMs;
      previousMs = nowMs;
      const isConnected = this.#activity.firstSuccessMs !== undefined;
      if (this.#exit !== undefined || (!isConnected && nowMs >= deadlineMs)) {
        throw commandFailed(this.#explainFailedStart(program, limitMs), program.lastLines);
      }
      this.#showProgress(`waiting for the program to ${isConnected ? 'become steady' : 'connect'}`);
      return findBaseline(this.#activity, nowMs, timeoutMs, ignoredKeys);
    });
    for (const key of baseline.ignoredKeys) ignoredKeys.add(key);
    return baseline;
  }

  #explainFailedStart({ pid }: Subprocess, limitMs: number): string {
    const [program] = this.#drill.command;
    const ending = this.#exit?.description;
    if (this.#activity.firstSuccessMs !== undefined) {
      return `${program} ${ending} before the incident; a drill needs a program that keeps running`;
    }
    const error = [...this.#activity.seconds.values()].at(-1)?.lastError;
    if (error !== undefined)
      return `every request of ${program} failed (${error}); create its users and data with --setup`;
    const code = this.#exit?.code;
    if (pid === undefined || code === EXIT_NOT_FOUND || code === EXIT_NOT_EXECUTABLE) {
      return `cannot run ${program}: it ${ending}; ${PATH_ADVICE}`;
    }
    const when = ending === undefined ? `within ${limitMs / 1_000} s` : `and ${ending}`;
    return `${program} did not connect ${when}; ${ENDPOINTS_ADVICE}`;
  }

  async #testIncident(baseline: Baseline, backupRevision: number | undefined, program: Subprocess): Promise<Outcome> {
    const name = this.#name;
    const { check, timeoutMs, signal } = this.#drill;
    const reason = explainNotApplicable(name, baseline, check !== undefined);
    if (reason !== undefined) return notApplicable(reason);
    this.#showProgress('causing the incident');
    const revision = backupRevision ?? (await readRevision(this.#client));
    const beganMs = realClock.nowMs();
    try {
      await orAborted(Promise.race([this.#causeIncident(), program.exited]), signal);
    } catch (error) {
      if (error instanceof StartError && error.code === 'KVORUM_INCIDENT_IMPOSSIBLE')
        return notApplicable(error.message);
      throw error;
    }
    if (name === 'silent-connections' && this.#affected?.connections === 0)
      return notApplicable('the program had no open connection');
    const endedMs = realClock.nowMs();
    const outcome = await this.#waitForRecovery({
      name,
      baseline,
      activity: this.#activity,
      beganMs,
      endedMs,
      revision,
      timeoutMs,
    });
    // The next of its short watches can fail all the same.
    const isUnaffected = name === 'compact-watches' && this.#affected?.watches === 0;
    return isUnaffected && outcome.verdict === 'recovered' ? notApplicable('the program had no open watch') : outcome;
  }

  async #causeIncident(): Promise<void> {
    const { cluster } = this.#resources;
    const { interceptor } = cluster.internals;
    const { watchMember, leaseMember } = this.#activity;
    const isIsolation = this.#name === 'isolate-member';
    // Without an open watch, the cluster does not know which member the program uses.
    const needsMember = isIsolation && countWatches(interceptor.streams) === 0;
    this.#affected = await cluster.incident(this.#name, needsMember ? { member: watchMember ?? leaseMember } : {});
    if (isIsolation) this.#activity.isolatedMember = this.#affected.members[0];
    if (this.#name !== 'expire-tokens') return;
    // A member checks the token of a stream only when it creates a watcher, which in production may be days later.
    const revision = await readRevision(this.#client);
    for (const stream of interceptor.streams) stream.cancelWatchers?.(revision);
  }

  /** A recovery must begin within the timeout, and last for `STEADY_MS`. */
  #waitForRecovery(evidence: Omit<Evidence, 'nowMs'>): Promise<Outcome> {
    const { endedMs, timeoutMs } = evidence;
    let recoveredMs: number | undefined;
    return this.#sampleUntil((nowMs): Outcome | undefined => {
      if (this.#exit !== undefined)
        return { verdict: 'exited', reasons: [`the program ${this.#exit.description}`], warnings: [] };
      const findings = listFindings({ ...evidence, nowMs });
      const textsOf = (wanted: Finding['level']) =>
        findings.flatMap(({ level, text }) => (level === wanted ? [text] : []));
      const warnings = textsOf('warning');
      this.#showProgress(
        `waiting for the recovery (${Math.floor((nowMs - endedMs) / 1_000)} of ${timeoutMs / 1_000} s)`,
      );
      if (findings.length === warnings.length) {
        recoveredMs ??= nowMs;
        const recoveryMs = Math.round(recoveredMs - endedMs);
        return nowMs - recoveredMs < STEADY_MS
          ? undefined
          : { verdict: 'recovered', recoveryMs, reasons: [], warnings };
      }
      recoveredMs = undefined;
      if (nowMs - endedMs < timeoutMs) return undefined;
      const reasons = textsOf('problem');
      return reasons.length > 0
        ? { verdict: 'failed', reasons, warnings }
        : { verdict: 'not-applicable', reasons: textsOf('unknown'), warnings };
    });
  }

  /** Runs the user's check, if the incident has happened and the drill has found no failure. */
  async #check(outcome: Outcome): Promise<Outcome> {
    const { check, timeoutMs, signal } = this.#drill;
    const { verdict, warnings } = outcome;
    if (check === undefined || this.#affected === undefined || verdict === 'failed' || verdict === 'exited')
      return outcome;
    const limitMs = Math.max(timeoutMs, CHECK_TIMEOUT_MS_MIN);
    const deadlineMs = realClock.nowMs() + limitMs;
    const shell = this.#startShell('--check', check, { timeoutMs: limitMs });
    const { code, description, lastLines } = await orAborted(shell.exited, signal);
    const isLate = realClock.nowMs() >= deadlineMs;
    if (code === 0 && !isLate) return outcome;
    const reason = `--check ${isLate ? `did not finish within ${limitMs / 1_000} s` : description}`;
    return { verdict: 'failed', reasons: [reason], warnings, checkOutput: lastLines };
  }

  /** Calls `decide` after each sample of the store, and at once after the program's exit, until it has a result. */
  #sampleUntil<Result>(decide: (nowMs: number) => Result | undefined): Promise<Result> {
    const step = async () => {
      if (this.#exit !== undefined || (await sampleStore(this.#client, this.#activity)))
        return decide(realClock.nowMs());
      // Rejects if the cluster does not return.
      await this.#resources.cluster.waitForLeader();
      return undefined;
    };
    return poll(realClock, step, { delayMs: SAMPLE_INTERVAL_MS, signal: this.#drill.signal });
  }

  #startShell(flag: string, line: string, limit: { readonly timeoutMs?: number } = {}): Subprocess {
    this.#showProgress(`running ${flag}`);
    return this.#resources.workspace.run([line], {
      env: this.#environment,
      ...limit,
      // Node rejects an empty command.
      spawn: (_program, _args, given) => spawn(line || 'exit', { ...given, shell: true }),
    });
  }

  /** A heal before the check could rescue the program, so the check gets only the members that have a quorum. */
  get #environment(): NodeJS.ProcessEnv {
    const { cluster, lab } = this.#resources;
    const serving = cluster.members.filter(({ name }) => name !== this.#activity.isolatedMember);
    return environmentFor(
      cluster,
      serving.map(({ endpoint }) => endpoint),
      lab,
    );
  }

  #showProgress(text: string): void {
    showProgress(formatRow(this.#name, text));
  }
}

function notApplicable(reason: string): Outcome {
  return { verdict: 'not-applicable', reasons: [reason], warnings: [] };
}

function commandFailed(message: string, output: readonly string[]): StartError {
  return new StartError('KVORUM_COMMAND_FAILED', [message, ...formatSection('Its last output', output)].join('\n'));
}
