/**
 * Supervises one member with its thread and endpoint, and keeps it running until the user stops it, the cluster closes
 * or the member is removed.
 *
 *     boot / start ──> up ──stop, kill, close──> down
 *                       \ ──thread dies──> endpoint closed, exponential backoff, up again
 *                       \ ──files are damaged, or the same death repeats──> endpoint closed, down until the next start
 *
 * Starts and stops may be requested at any moment, also during a restart. They run one at a time, in their order, and
 * the last request decides whether the member stays up.
 *
 * Invariant: a member that was removed, or whose cluster is closed, is never started again.
 */

import { type InspectOptions, inspect } from 'node:util';
import type { Logger } from 'pino';
import { invalidOption, StartError } from '../../base/start-error.js';
import { withoutAsyncContext } from '../../runtime/async-context.js';
import { sleep } from '../../runtime/clock.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { realClock } from '../../runtime/real-clock.js';
import { ThrottledLog } from '../../runtime/throttled-log.js';
import { BOOLEAN, NUMBER } from '../../runtime/value-rules.js';
import { Cell, type MemberIdentity, type MemberReport } from '../../transport/control.js';
import type { DiskFaults } from '../../transport/disk-faults.js';
import { classifySystemError, type Failure, isFileFailure } from '../../transport/failure.js';
import { checkCanPause, checkOptionsArgument, nullableRules } from '../arguments.js';
import { warmUpPasswordThread } from '../auth/passwords.js';
import { formatDropWarning } from '../config/connection-limits.js';
import type { CrashLoopCause } from '../data/running-record.js';
import type { Endpoint, EndpointAddresses } from '../endpoint/endpoint.js';
import type { GatewayContext } from '../gateway/gateway.js';
import type { GrpcCounts } from '../grpc/counts.js';
import type { Silencer } from '../grpc/server.js';
import { logMemberRecord } from '../logger.js';
import type { HandleCallbacks, MemberHandle } from '../member/handle.js';
import type { MetricsSource } from '../metrics/source.js';
import { explainStartError } from '../start-errors.js';
import { CrashLoopDetector } from './crash-loop.js';
import type { HostedMember } from './hosted-cluster.js';
import { SerialQueue } from './serial-queue.js';
import type { TestMember } from './test-cluster.js';
import { ROLE_NAMES } from './topology.js';

/** The backoff before a member that keeps dying is restarted. It doubles from `first` to `last`. */
const RESTART_BACKOFF_MS = { first: 100, last: 5_000 } as const;

/** The longest delay that can be injected into an fsync. */
const DISK_DELAY_MS_MAX = 60_000;

/** Maximum time that `member.start()` waits for the member to know a leader. */
export const START_READY_TIMEOUT_MS = 2_000;

/** After a member has run this long, its backoff is reset. */
const BACKOFF_RESET_MS = 60_000;

/** Grace period for in-flight calls when the cluster closes. Closing takes less than 5 s in total. */
export const CLOSE_GRACE_MS = 1_500;

export type { DiskFaults } from '../../transport/disk-faults.js';

/** A member, its name, or its hexadecimal id. */
export type MemberRef = ClusterMember | string;

/** One member of a cluster. */
export interface ClusterMember extends TestMember {
  /** The member's client URL, such as `http://127.0.0.1:2379`. */
  readonly endpoint: string;
  /** The URL of the additional listener for metrics; undefined without `listenMetricsUrls`. */
  readonly metricsUrl: string | undefined;
  /**
   * What keeps the member down: the damage to its files, with the file's path, the loss of the data directory, or the
   * error with which it has died repeatedly. Undefined otherwise.
   */
  readonly damage: string | undefined;
  /**
   * Stops the member gracefully: its store is committed and its endpoint closed. It stays down until `start`.
   *
   * @returns A promise that resolves when the member has stopped.
   */
  stop(): Promise<void>;
  /**
   * Starts a stopped, killed or failed member on the same endpoint, and waits up to 2 s until it knows a leader. It may
   * be called at any moment, also while the member is stopping or restarting.
   *
   * @throws {@link StartError} with `KVORUM_MEMBER_DAMAGED`, `KVORUM_MEMBER_REMOVED`, `KVORUM_CLUSTER_CLOSED`,
   * `KVORUM_DATA_DIR_LOST`, `KVORUM_ADDRESS_IN_USE` or `KVORUM_START_FAILED`.
   */
  start(): Promise<void>;
  /**
   * Pauses the member until `resume`, as SIGSTOP pauses a process. Its gRPC connections get no response, not even to a
   * ping. If it was the leader, the others elect a new one. /metrics still responds, and health checks fail. `stop`,
   * `kill` and a removal end the pause.
   *
   * @throws {@link StartError} with `KVORUM_MEMBER_NOT_RUNNING`.
   */
  pause(): Promise<void>;
  /**
   * Injects faults into the member's disk. They replace the previous ones and persist across restarts. A full disk
   * takes effect within 100 ms.
   *
   * @param faults - The faults. `{}` clears them, including a delay in progress.
   * @throws {@link StartError} with `KVORUM_INVALID_OPTION` or `KVORUM_INVALID_ARGUMENT`.
   * @example
   * cluster.member('m1').disk({ delayMs: 200 });
   */
  disk(faults: Partial<DiskFaults>): void;
}

const DISK_FAULT_RULES = nullableRules<DiskFaults>({ delayMs: NUMBER, failNextSync: BOOLEAN, full: BOOLEAN });

/** The cluster's callbacks for one member. */
interface SupervisorCallbacks extends Pick<HandleCallbacks, 'gone' | 'members' | 'checkDirectory'> {
  /** Returns one line that describes the member's damage and the remedy. */
  readonly describeDamage: () => string;
  /** Returns the remedy if the member keeps dying. */
  readonly describeCrashLoopRemedy: () => string;
}

export class MemberSupervisor implements ClusterMember, HostedMember {
  readonly name: string;
  /** The member's name in the description of the cluster, which determines its folder. */
  readonly storedName: string;
  readonly id: string;
  readonly handle: MemberHandle;
  /** Resolves when the member was removed from the cluster and its thread has exited. */
  readonly whenRemoved: Promise<void>;
  removed = false;
  /** From the last configuration that lists the member, which the member itself may not have applied. */
  isLearner = false;
  /** The public name for the message of {@link failure}. */
  damage: string | undefined;
  readonly #describeDamage: () => string;
  readonly #describeCrashLoopRemedy: () => string;
  readonly #crashLoop = new CrashLoopDetector();
  #failure: Failure | undefined;
  readonly #endpoint: Endpoint;
  readonly #logger: Logger;
  /** Whether the last request was for the member to be up. */
  #shouldRun = false;
  #isClosed = false;
  #isDirectoryLost = false;
  /** The starts and stops that were requested. */
  readonly #transitions = new SerialQueue();
  /** Whether damage is logged when it is found. */
  #logsDamage = true;
  #deaths = 0;
  #upSinceMs = 0;
  #resolveRemoved: () => void = () => undefined;

  constructor(
    identity: MemberIdentity & { readonly storedName: string },
    endpoint: Endpoint,
    logger: Logger,
    { describeDamage, describeCrashLoopRemedy, ...callbacks }: SupervisorCallbacks,
    createHandle: (callbacks: HandleCallbacks) => MemberHandle,
  ) {
    this.name = identity.name;
    this.storedName = identity.storedName;
    this.id = identity.id.toString(16);
    this.#endpoint = endpoint;
    this.#describeDamage = describeDamage;
    this.#describeCrashLoopRemedy = describeCrashLoopRemedy;
    this.#logger = logger.child({ member: identity.name, 'local-member-id': identity.id.toString(16) });
    this.handle = createHandle({
      ...callbacks,
      died: error => {
        if (this.#isDirectoryLost) return;
        const failure = classifySystemError(error);
        void (isFileFailure(failure) ? this.#stayDown(failure) : this.#restart(error));
      },
      log: payload => logMemberRecord(this.#logger, payload),
    });
    this.whenRemoved = new Promise(resolve => {
      this.#resolveRemoved = resolve;
    });
    const dropLog = new ThrottledLog(this.#logger);
    endpoint.onDrop = () => dropLog.warn({ endpoint: endpoint.url }, formatDropWarning(endpoint.connectionsMax));
  }

  get endpoint(): string {
    return this.#endpoint.url;
  }

  get metricsUrl(): string | undefined {
    return this.#endpoint.metricsUrl;
  }

  get listenUrls(): string[] {
    return this.#endpoint.listenUrls;
  }

  get addresses(): EndpointAddresses {
    return this.#endpoint;
  }

  get isListening(): boolean {
    return this.#endpoint.isListening;
  }

  get silencer(): Silencer | undefined {
    return this.#endpoint.silencer;
  }

  get isExposed(): boolean {
    return this.#endpoint.isExposed;
  }

  /** Serves etcd's JSON API for this member, on any of its ports. */
  get gateway(): GatewayContext {
    return this.#endpoint.gateway;
  }

  /** The counters of the calls at this member's endpoint. A restart of the member does not reset them. */
  get grpcCounts(): GrpcCounts {
    return this.#endpoint.counts;
  }

  get metricsSource(): MetricsSource {
    return this.#endpoint.metricsSource;
  }

  get running(): boolean {
    return this.handle.state === 'up';
  }

  /** Whether the member runs, or is about to be started or restarted. */
  get shouldRun(): boolean {
    return this.#shouldRun && this.damage === undefined;
  }

  get term(): number {
    return this.handle.cells.get(Cell.term);
  }

  /** The failure that keeps the member down. */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  /** Undefined unless the member stays down because it has died repeatedly. */
  get crashLoopCause(): CrashLoopCause | undefined {
    if (this.#failure === undefined || isFileFailure(this.#failure)) return undefined;
    return { cause: this.#failure.message, remedy: this.#describeCrashLoopRemedy() };
  }

  /** The error with which the member has last died, unless the system was out of a resource. */
  get lastDeath(): string | undefined {
    return this.#crashLoop.lastCause;
  }

  #rejectIfDamaged(): void {
    if (this.damage !== undefined) throw new StartError('KVORUM_MEMBER_DAMAGED', this.#describeDamage());
  }

  /** Does not log damage until the returned function is called. The remedy depends on the other members' starts. */
  deferDamageLog(): () => void {
    this.#logsDamage = false;
    return () => {
      this.#logsDamage = true;
      this.#logDamage();
    };
  }

  /** The first start, when the endpoint is already open. Resolves with undefined if the member's files are damaged. */
  boot(): Promise<MemberReport | undefined> {
    this.#shouldRun = true;
    return this.#transitions.run(() => this.#startThread());
  }

  start(): Promise<void> {
    return keepAliveUntil(withoutAsyncContext(() => this.#start()));
  }

  async #start(): Promise<void> {
    this.handle.port.checkDirectory();
    if (this.removed) {
      throw new StartError('KVORUM_MEMBER_REMOVED', `member ${this.name} was removed from the cluster; add a new one`);
    }
    if (this.#isClosed) {
      throw new StartError('KVORUM_CLUSTER_CLOSED', `cannot start member ${this.name}: its cluster is closed`);
    }
    if (!this.#shouldRun) this.#logger.info('starting the member');
    this.#shouldRun = true;
    this.#deaths = 0;
    try {
      await this.#transitions.run(() => this.#ensureRunning());
    } catch (error) {
      throw explainStartError(error, this.handle.bootConfig.directory);
    }
    // A member usually learns of the leader within a heartbeat. Without a quorum there is none to wait for.
    if (this.running && !this.paused) {
      await Promise.race([this.handle.readyOrExited, sleep(realClock, START_READY_TIMEOUT_MS, { ref: false })]);
    }
    this.#rejectIfDamaged();
  }

  stop(): Promise<void> {
    if (this.#shouldRun) this.#logger.info('stopping the member');
    this.#shouldRun = false;
    const stopped = this.#transitions.run(async () => {
      this.handle.port.endStreams();
      await this.#endpoint.suspend(CLOSE_GRACE_MS);
      await this.handle.stop(true);
    });
    // An earlier start may be in a delayed sync.
    return keepAliveUntil(this.handle.diskFaults.withoutDelay(stopped));
  }

  /**
   * Stops the member, runs `work` and starts the member. Other starts wait for `work`. If `work` fails, only a member
   * that was running is started.
   */
  async restartAfter<Result>(work: () => Promise<Result>): Promise<Result> {
    const wasRunning = this.running;
    const stopped = this.stop();
    // A stop or kill from now on cancels the start.
    this.#shouldRun = true;
    const done = this.#transitions.run(() => stopped.then(work));
    const result = await done.catch(async error => {
      if (wasRunning && this.#shouldRun) await this.#start().catch(() => undefined);
      throw error;
    });
    this.#setFailure(undefined);
    if (this.#shouldRun) await this.#start();
    return result;
  }

  kill(): Promise<void> {
    if (this.#shouldRun) this.#logger.info('killing the member');
    this.#shouldRun = false;
    // Not queued, so that it interrupts a start or a graceful stop.
    void this.handle.crash();
    const killed = this.#transitions.run(() => Promise.all([this.handle.crash(), this.#endpoint.suspend(0)]));
    return keepAliveUntil(killed.then(() => undefined));
  }

  /** Kills the member permanently, because its cluster has lost the data directory. */
  abandon(loss: Error): void {
    this.#isDirectoryLost = true;
    this.#setFailure({ kind: 'damaged', message: loss.message });
    void this.kill();
  }

  get paused(): boolean {
    return this.handle.paused;
  }

  async pause(...ignored: unknown[]): Promise<void> {
    checkCanPause(this, ignored);
    this.#endpoint.freeze();
    const paused = this.handle.pause();
    this.handle.port.failOverStreams();
    await keepAliveUntil(paused);
    this.#logger.info('member paused');
  }

  resume(): void {
    if (!this.paused) return;
    this.handle.resume();
    this.#endpoint.thaw();
    this.#logger.info('member resumed');
  }

  disk(faults: Partial<DiskFaults>): void {
    checkOptionsArgument('disk({ full: true }), or disk({}) to end all faults', faults, DISK_FAULT_RULES);
    const { delayMs = 0, failNextSync = false, full = false } = faults;
    if (!Number.isInteger(delayMs) || delayMs < 0 || delayMs > DISK_DELAY_MS_MAX) {
      throw invalidOption(`delayMs must be an integer from 0 to ${DISK_DELAY_MS_MAX}, not ${delayMs}`);
    }
    // An injected failure looks like a real one, but does not repeat by itself.
    if (failNextSync) this.#crashLoop.reset();
    this.handle.diskFaults.set({ delayMs, failNextSync, full });
    if (this.running) this.handle.requestTicks();
    this.#logger.info({ delayMs, failNextSync, full }, 'set disk faults');
  }

  roundTrip(): Promise<void> {
    return this.#endpoint.roundTrip();
  }

  async closeEndpoint(graceMs: number): Promise<void> {
    this.#shouldRun = false;
    this.#isClosed = true;
    this.handle.port.endStreams();
    await this.#endpoint.close(graceMs);
  }

  async shutDown(): Promise<void> {
    this.#shouldRun = false;
    this.#isClosed = true;
    await Promise.all([this.handle.stop(false), this.#transitions.run(() => this.handle.stop(false))]);
  }

  markRemoved(): void {
    this.#resolveRemoved();
  }

  /** The member as `console.log` and test runners print it. */
  toJSON(): object {
    return { name: this.name, role: this.role, endpoint: this.endpoint };
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return inspect(this.toJSON(), { ...options, breakLength: Number.POSITIVE_INFINITY });
  }

  get role(): string | undefined {
    if (this.removed) return 'removed';
    if (!this.running) return this.damage === undefined ? 'down' : 'damaged';
    if (this.paused) return 'paused';
    return this.isLearner ? 'learner' : ROLE_NAMES[this.handle.cells.get(Cell.role)];
  }

  async #startThread(): Promise<MemberReport | undefined> {
    try {
      const report = await this.handle.start();
      void this.handle.ready.then(() => {
        this.#crashLoop.recordReady(realClock.nowMs());
        if (this.handle.cells.get(Cell.authEnabled) === 1) warmUpPasswordThread();
      });
      this.#setFailure(undefined);
      this.#upSinceMs = realClock.nowMs();
      return report;
    } catch (error) {
      const failure = classifySystemError(error);
      if (!isFileFailure(failure)) throw error;
      this.#reportFailure(failure);
      await this.#endpoint.suspend(0);
      return undefined;
    }
  }

  /** Keeps the member down after an error that a restart would run into again. */
  async #stayDown(failure: Failure): Promise<void> {
    this.#reportFailure(failure);
    await this.#transitions.run(() => this.#endpoint.suspend(0));
    // The record of the cluster must get the cause, also if the endpoint was already closed.
    this.#endpoint.onListeningChange();
  }

  #setFailure(failure: Failure | undefined): void {
    this.#failure = failure;
    this.damage = failure?.message;
  }

  #reportFailure(failure: Failure): void {
    const isNew = this.damage !== failure.message;
    this.#setFailure(failure);
    if (isNew && this.#logsDamage) this.#logDamage();
  }

  #logDamage(): void {
    if (this.damage !== undefined) this.#logger.error(this.#describeDamage());
  }

  /** Starts the thread and opens the endpoint, unless that is already done or no longer wanted. */
  async #ensureRunning(): Promise<void> {
    try {
      if (this.#shouldRun && this.handle.state === 'down') await this.#startThread();
    } catch (cause) {
      // A kill may have interrupted the start.
      if (!this.#shouldRun) return;
      const message = `member ${this.name} cannot start: ${(cause as Error).message}`;
      throw new StartError('KVORUM_START_FAILED', message, { cause });
    }
    if (!this.#shouldRun || !this.running) return;
    await this.#endpoint.reopen();
    if (this.paused) this.#endpoint.freeze();
    // The endpoint may have been closed permanently while it was being opened.
    if (this.#isClosed) await this.#endpoint.close(0);
  }

  /** Restarts a member whose thread has died, with exponential backoff, unless it keeps dying for the same reason. */
  async #restart(error: Error): Promise<void> {
    if (realClock.nowMs() - this.#upSinceMs > BACKOFF_RESET_MS) this.#deaths = 0;
    for (;;) {
      const failure = classifySystemError(error);
      // If the thread runs, only its port could not be bound.
      const isLooping = !this.running && this.#crashLoop.recordDeath(failure, realClock.nowMs());
      if (isLooping) return await this.#stayDown(failure);
      const backoffMs = Math.min(RESTART_BACKOFF_MS.first * 2 ** this.#deaths, RESTART_BACKOFF_MS.last);
      this.#deaths += 1;
      this.#logger.error({ err: error, deaths: this.#deaths, pause: `${backoffMs}ms` }, 'member died; restarting it');
      await this.#transitions.run(() => this.#endpoint.suspend(0));
      await sleep(realClock, backoffMs, { ref: false });
      if (this.removed || this.damage !== undefined) return;
      try {
        return await this.#transitions.run(() => this.#ensureRunning());
      } catch (next) {
        error = next as Error;
      }
    }
  }
}
