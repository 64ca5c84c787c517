/**
 * The trial of one incident, with its own cluster and its own process of the program.
 *
 *     setup -> start the program -> probe -> baseline -> incident -> recovery, with the probe -> check
 *
 * Every request after the setup counts as the program's, so the program may use any endpoint. The probe and the check
 * have a proxy's endpoints, which tell their requests from the program's.
 */

import type { IncidentName } from '../../base/incidents.js';
import { StartError } from '../../base/start-error.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import { orAborted } from '../../client/scope.js';
import { Cluster } from '../../host/cluster/cluster.js';
import { countWatches } from '../../host/cluster/incidents/context.js';
import { formatWatches } from '../../host/cluster/incidents/outages.js';
import type { IncidentResult } from '../../host/cluster/incidents/types.js';
import { readRevision } from '../../host/cluster/revision.js';
import type { ClusterOptions } from '../../host/config/options.js';
import type { Command } from '../../host/data/watchdog.js';
import { reserveFreePort } from '../../host/endpoint/ports.js';
import { resolveOptions } from '../../host/resolve-options.js';
import type { Exit, Subprocess } from '../../host/workspace/subprocess.js';
import { Workspace } from '../../host/workspace/workspace.js';
import type { LabServer } from '../../lab/server.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { spawnUserCommand } from '../../runtime/user-command.js';
import { environmentFor } from '../exec/environment.js';
import { Activity, PROBE_PROXY } from './activity.js';
import { type Baseline, chooseMember, explainSkip, findBaseline, listExpectations } from './baseline.js';
import { conclude } from './conclusion.js';
import { type CausedIncident, STEADY_MS } from './expectations/expectation.js';
import type { ProbeState } from './expectations/probe.js';
import { type Finding, judge, report } from './findings.js';
import type { Outcome, TrialResult } from './outcome.js';
import { type ActivityKind, DEFAULT_TIMEOUT_MS, PLANS, type Plan } from './plans.js';
import { ProbeLoop } from './probe-loop.js';
import { type Decision, Recovery } from './recovery.js';
import { RequestLog } from './request-log.js';
import { runShell, type ShellResult } from './shell.js';
import { commandFailed, explainFailedStart, PATH_ADVICE } from './start-errors.js';
import { StarvationMonitor } from './starvation.js';
import { ageBackup, sampleStore } from './store.js';
import { listGaps } from './untested.js';

/** What all trials of a drill share. */
export interface Drill {
  readonly options: ClusterOptions;
  readonly command: Command;
  readonly setup: string | undefined;
  readonly probe: string | undefined;
  readonly check: string | undefined;
  /** Undefined for the default of each incident. */
  readonly timeoutMs: number | undefined;
  readonly wantsLab: boolean;
  /** Whether several trials run at once. */
  readonly isParallel: boolean;
  /** The leased keys that an earlier trial has ignored. Later trials do not wait for their renewal. */
  readonly ignoredKeys: Set<string>;
  /** Aborted when the user interrupts the drill. */
  readonly signal: AbortSignal;
}

/** The precision of the reported time of a recovery. A key that exists for less time can be missed. */
const SAMPLE_INTERVAL_MS = 100;
/** A short --timeout must not fail a program that is compiled first. */
const CONNECT_TIMEOUT_MS_MIN = 15_000;
/** A check is often a test suite, which takes longer than the start of a program. */
const CHECK_TIMEOUT_MS_MIN = 60_000;
/** An incident is repeated if it falls between two short leases or watches. */
const REPEAT_AFTER_MISS = { delayMs: 20, timeoutMs: 10_000 };
/** The usual deadline of an etcd request, after which a correct service retries. */
const PROBE_TIMEOUT_MS_MIN = 5_000;
/** A probe that hangs must leave time for further runs. */
const PROBE_RUNS_PER_TIMEOUT = 4;

/** Rejects with StartError if the setup fails or the program does not become steady, or with the signal's reason. */
export async function runTrial(
  name: IncidentName,
  drill: Drill,
  showProgress: (text: string) => void,
): Promise<TrialResult> {
  showProgress('starting the cluster');
  await using workspace = new Workspace('drill');
  await using cluster = await Cluster.start(resolveOptions(drill.options));
  // An ephemeral cluster has no record yet.
  await cluster.host.recorder.open();
  const lab = drill.wantsLab ? await (await import('../start/lab.js')).serveLabForTests(cluster) : undefined;
  // The reservation is a UDP socket, which would keep a DNS server from using the port.
  const { port, release } = await reserveFreePort();
  release();
  using starvation = new StarvationMonitor();
  try {
    return await new Trial(name, drill, { workspace, cluster, lab, port, starvation, showProgress }).run();
  } catch (cause) {
    const isInterrupted = cause instanceof StartError && cause.code === 'KVORUM_OUTCOME_UNKNOWN';
    if (!(isInterrupted || cause instanceof EtcdError)) throw cause;
    const advice = starvation.describe() ?? 'run with --log-level info to see why';
    const message = `the cluster failed during ${name}: ${cause.message}; ${advice}`;
    throw new StartError('KVORUM_COMMAND_FAILED', message, { cause });
  } finally {
    // A program that deregisters at its exit needs a cluster that responds.
    cluster.heal();
    await workspace.stopPrograms();
  }
}

interface Resources {
  readonly workspace: Workspace;
  readonly cluster: Cluster;
  readonly lab: LabServer | undefined;
  /** A free port for the program. */
  readonly port: number;
  readonly starvation: StarvationMonitor;
  showProgress(text: string): void;
}

class Trial {
  readonly #name: IncidentName;
  readonly #plan: Plan;
  readonly #drill: Drill;
  readonly #timeoutMs: number;
  readonly #resources: Resources;
  readonly #client: EtcdClient;
  readonly #activity = new Activity(() => realClock.nowMs());
  /** Present from the program's start. */
  #log: RequestLog | undefined;
  #exit: Exit | undefined;
  #affected: IncidentResult | undefined;

  constructor(name: IncidentName, drill: Drill, resources: Resources) {
    this.#name = name;
    this.#plan = PLANS[name];
    this.#drill = drill;
    this.#timeoutMs = drill.timeoutMs ?? this.#plan.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.#resources = resources;
    this.#client = resources.cluster.host.client();
  }

  async run(): Promise<TrialResult> {
    const { cluster } = this.#resources;
    await this.#setUp();
    const backupRevision = this.#plan.restoresBackup ? await this.#takeBackup() : undefined;
    this.#log = new RequestLog(cluster.trace({ keepAlives: true }));
    cluster.host.interceptor.setObserver(this.#activity);
    const program = this.#startProgram();
    void program.exited.then(exit => {
      this.#exit = exit;
    });
    const baseline = await this.#waitUntilSteady(program);
    const { probe, check } = this.#drill;
    const skip = explainSkip(this.#plan, baseline, probe !== undefined || check !== undefined);
    const outcome = skip.length > 0 ? toOutcome(skip) : await this.#testIncident(baseline, backupRevision, program);
    const listNames = (kind: ActivityKind): string[] => listExpectations(baseline, kind).map(({ name }) => name);
    return {
      name: this.#name,
      ...outcome,
      gaps: [...outcome.gaps, ...listGaps(baseline, this.#activity, probe !== undefined)],
      affected: this.#affected,
      watches: listNames('watch'),
      keys: listNames('key'),
      leases: listNames('lease'),
      recurringRequests: listNames('requests'),
      ignoredKeys: baseline.ignoredKeys,
      requests: this.#log.finish(),
      output: program.lastLines,
    };
  }

  async #setUp(): Promise<void> {
    const { setup, signal } = this.#drill;
    const { workspace, cluster, showProgress } = this.#resources;
    if (setup === undefined) return;
    showProgress('running --setup');
    const env = this.#createEnvironment(cluster.endpoints);
    const { failure, lastLines } = await runShell(workspace, setup, { env, signal });
    if (failure !== undefined) throw commandFailed(`--setup ${failure}; it must succeed on a new cluster`, lastLines);
  }

  #startProgram(): Subprocess {
    const { command } = this.#drill;
    const { workspace, cluster } = this.#resources;
    try {
      return workspace.run(command, { env: this.#createEnvironment(cluster.endpoints), spawn: spawnUserCommand });
    } catch (error) {
      throw commandFailed(`cannot run ${command[0]}: ${(error as Error).message}; ${PATH_ADVICE}`, []);
    }
  }

  async #takeBackup(): Promise<number> {
    const { cluster } = this.#resources;
    const { revision } = await cluster.checkpoint();
    await ageBackup(this.#client, cluster.host.requests);
    return revision;
  }

  async #waitUntilSteady(program: Subprocess): Promise<Baseline> {
    const { command, check, ignoredKeys, isParallel } = this.#drill;
    const { cluster, starvation, showProgress } = this.#resources;
    const activity = this.#activity;
    const limitMs = Math.max(this.#timeoutMs, CONNECT_TIMEOUT_MS_MIN);
    const deadlineMs = realClock.nowMs() + limitMs;
    // The probe then pauses, so that the baseline has only the program's own work.
    await using probe = this.#startProbe(({ successes }) => successes === 0);
    let previousMs = realClock.nowMs();
    let startMs: number | undefined;
    const baseline = await this.#sampleUntil(nowMs => {
      // A program that has waited for a stalled cluster is not steady.
      if (nowMs - previousMs > STEADY_MS / 2) activity.changedMs = nowMs;
      previousMs = nowMs;
      const isConnected = cluster.host.members.some(({ silencer }) => (silencer?.connections() ?? 0) > 0);
      const isLate = nowMs >= deadlineMs;
      // The check may be the first traffic of an idle server.
      const idleMs = isLate && isConnected && check !== undefined && activity.seconds.size === 0 ? 0 : undefined;
      const firstMs = activity.firstSuccessMs ?? idleMs;
      if (firstMs !== undefined && probe?.successes !== 0) startMs ??= Math.max(firstMs, probe?.idleSinceMs ?? 0);
      if (this.#exit !== undefined || (startMs === undefined && isLate)) {
        const start = {
          program: command[0],
          pid: program.pid,
          exit: this.#exit,
          activity,
          probe,
          isConnected,
          limitMs,
          isParallel,
          starvation: starvation.describe(),
        };
        throw commandFailed(
          explainFailedStart(start),
          program.lastLines,
          probe?.successes === 0 ? probe.lastLines : [],
        );
      }
      const step = startMs === undefined ? 'connect' : 'become steady';
      showProgress(`waiting for ${probe?.successes === 0 ? '--probe to succeed' : `the program to ${step}`}`);
      if (startMs === undefined) return undefined;
      const observation = { activity, startMs, nowMs, timeoutMs: this.#timeoutMs };
      return findBaseline(observation, { hasProbe: probe !== undefined, ignoredKeys });
    });
    for (const key of baseline.ignoredKeys) ignoredKeys.add(key);
    return baseline;
  }

  async #testIncident(baseline: Baseline, backupRevision: number | undefined, program: Subprocess): Promise<Outcome> {
    const plan = this.#plan;
    this.#resources.showProgress('causing the incident');
    const revision = backupRevision ?? (await readRevision(this.#client));
    const beganMs = realClock.nowMs();
    this.#resources.starvation.reset();
    try {
      // In production, a service has traffic during an outage too. These runs may fail.
      await using _traffic = this.#startProbe(() => true);
      await orAborted(Promise.race([this.#causeIncident(baseline), program.exited]), this.#drill.signal);
    } catch (error) {
      if (error instanceof StartError && error.code === 'KVORUM_INCIDENT_IMPOSSIBLE')
        return toOutcome(report('unaffected', error.message));
      throw error;
    }
    const endedMs = realClock.nowMs();
    const timeoutMs = this.#timeoutMs;
    const memberCount = this.#resources.cluster.members.length;
    const incident = { plan, activity: this.#activity, beganMs, endedMs, revision, timeoutMs, memberCount };
    const decision = await this.#waitForRecovery(incident, baseline);
    const check = decision === undefined || decision.hasFailed ? undefined : await this.#check();
    return conclude(incident, baseline, {
      nowMs: realClock.nowMs(),
      decision,
      exit: this.#exit?.description,
      check,
      starvation: this.#resources.starvation.describe(),
      hasMissed: this.#hasMissed,
      hasProbe: this.#drill.probe !== undefined,
      hasSimpleTokens: this.#drill.options.authToken?.startsWith('jwt') !== true,
    });
  }

  async #causeIncident(baseline: Baseline): Promise<void> {
    const { cluster } = this.#resources;
    const { target, isolatesMember, expiresTokens } = this.#plan;
    this.#log?.mark(`the incident ${this.#name} began`);
    const member = isolatesMember && chooseMember(baseline, this.#activity);
    this.#activity.onIncident(cluster.host.interceptor.streams.map(({ origin }) => origin));
    const cause = async (): Promise<boolean> => {
      const affected = await cluster.incident(this.#name, { member });
      if (isolatesMember) this.#activity.isolatedMember = affected.members[0];
      this.#affected = expiresTokens ? await this.#cancelWatchers(affected) : affected;
      return target === undefined || !this.#hasMissed;
    };
    await poll(realClock, cause, { ...REPEAT_AFTER_MISS, signal: this.#drill.signal });
    this.#log?.mark('the time for the recovery began');
  }

  async #cancelWatchers(affected: IncidentResult): Promise<IncidentResult> {
    const revision = await readRevision(this.#client);
    const { streams } = this.#resources.cluster.host.interceptor;
    const count = countWatches(streams);
    for (const stream of streams) stream.cancelWatchers?.(revision);
    if (count === 0) return affected;
    return { ...affected, summary: `${affected.summary}, and canceled ${formatWatches(count)} as compacted` };
  }

  /** Resolves with undefined if the program exits. */
  async #waitForRecovery(incident: CausedIncident, baseline: Baseline): Promise<Decision | undefined> {
    const { endedMs, timeoutMs } = incident;
    const recovery = new Recovery(incident, baseline);
    await using probe = this.#startProbe(() => recovery.needsProbe);
    const result = await this.#sampleUntil(nowMs => {
      const seconds = `${Math.floor((nowMs - endedMs) / 1_000)} of ${timeoutMs / 1_000} s`;
      this.#resources.showProgress(`waiting for the recovery (${seconds})`);
      return this.#exit === undefined ? recovery.decide(nowMs, probe) : 'exited';
    });
    return result === 'exited' ? undefined : result;
  }

  async #check(): Promise<ShellResult | undefined> {
    const { check, signal } = this.#drill;
    if (check === undefined) return undefined;
    this.#resources.showProgress('running --check');
    this.#log?.mark('--check began');
    return await this.#ask(check, signal, Math.max(this.#timeoutMs, CHECK_TIMEOUT_MS_MIN));
  }

  /** Calls `decide` after each sample of the store, and at once after the program's exit, until it has a result. */
  #sampleUntil<Result>(decide: (nowMs: number) => Result | undefined): Promise<Result> {
    const step = async () => {
      this.#log?.update();
      this.#activity.onPending(this.#log?.pending ?? []);
      if (this.#exit !== undefined || (await sampleStore(this.#client, this.#activity)))
        return decide(realClock.nowMs());
      // Rejects if the cluster does not return.
      await this.#resources.cluster.waitForLeader();
      return undefined;
    };
    return poll(realClock, step, { delayMs: SAMPLE_INTERVAL_MS, signal: this.#drill.signal });
  }

  #startProbe(isNeeded: (state: ProbeState) => boolean): ProbeLoop | undefined {
    const { probe } = this.#drill;
    if (probe === undefined) return undefined;
    const timeoutMs = Math.max(this.#timeoutMs / PROBE_RUNS_PER_TIMEOUT, PROBE_TIMEOUT_MS_MIN);
    return new ProbeLoop(signal => this.#ask(probe, signal, timeoutMs), isNeeded, this.#activity);
  }

  /** Runs the probe or the check once. */
  async #ask(line: string, signal: AbortSignal, timeoutMs: number): Promise<ShellResult> {
    const { workspace, cluster } = this.#resources;
    const env = this.#createEnvironment((await cluster.proxy(PROBE_PROXY)).endpoints);
    return await runShell(workspace, line, { env, signal, timeoutMs });
  }

  /** A heal could rescue the program, so the probe and the check get only the members that have a quorum. */
  #createEnvironment(endpoints: readonly string[]): NodeJS.ProcessEnv {
    const { cluster, lab, port } = this.#resources;
    const serving = endpoints.filter((_, at) => cluster.members[at]?.name !== this.#activity.isolatedMember);
    const access = { endpoints: serving, tls: cluster.tls?.files, dataDir: cluster.dataDir, labUrl: lab?.variable };
    return { ...environmentFor(access), KVORUM_DRILL_PORT: `${port}` };
  }

  get #hasMissed(): boolean {
    const { hit } = this.#plan;
    return hit !== undefined && this.#affected?.[hit.count] === 0;
  }
}

function toOutcome(findings: readonly Finding[]): Outcome {
  return { ...judge(findings), gaps: [] };
}
