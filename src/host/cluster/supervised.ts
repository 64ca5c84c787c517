/**
 * One member of the host with its thread and endpoint. It is kept running until the user, the cluster or its removal
 * stops it.
 *
 *     boot / start ──> up ──stop, kill, close──> down
 *                       \ ──thread dies──> endpoint closed, a growing delay, up again
 *
 * Invariant: a member that was removed from the cluster is never started again.
 */
import type { Logger } from 'pino';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { MemberIdentity, MemberReport } from '../../transport/control.js';
import { type DiskFaults, NO_DISK_FAULTS } from '../../transport/disk-faults.js';
import { refuseUnknown } from '../cluster-options.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { GatewayContext } from '../gateway/gateway.js';
import { logMemberRecord } from '../logger.js';
import type { HandleCallbacks, MemberHandle } from '../member/handle.js';
import { awaited } from '../process.js';
import { invalidOption, StartError } from '../start-error.js';

/** The delays before a member that keeps dying is restarted. They double from the first to the last. */
const restartPauseMs = { first: 100, last: 5_000 } as const;

/** The longest delay that can be set for syncs of the disk. */
const delayMsMax = 60_000;

/** How long `member.start()` waits until the member knows a leader. */
const startedReadyMs = 2_000;

/** After running this long, a member starts again with the shortest delay. */
const forgivenAfterMs = 60_000;

/** How long open calls may continue when the cluster closes. Closing takes less than 5 s in total. */
export const closeGraceMs = 1_500;

export type { DiskFaults } from '../../transport/disk-faults.js';

/** One member of the cluster. */
export interface ClusterMember {
  readonly name: string;
  /** The member's id as etcdctl prints it, in lower-case hexadecimal. */
  readonly id: string;
  /** `http://127.0.0.1:2379` */
  readonly endpoint: string;
  /** The URL of the additional listener for metrics; undefined without `listenMetricsUrls`. */
  readonly metricsUrl: string | undefined;
  /** Whether the member's thread is running. */
  readonly running: boolean;
  /** Stops the member: its store is committed and its endpoint closed. It stays down until `start`. */
  stop(): Promise<void>;
  /** Starts a stopped, killed or failed member on the same endpoint, and waits a while until it knows a leader. */
  start(): Promise<void>;
  /** Ends the member at once, as kill -9 would end its process. It stays down until `start`. */
  kill(): Promise<void>;
  /** Whether the member is paused (`pause`). */
  readonly paused: boolean;
  /**
   * Stops the member until `resume`, as SIGSTOP stops a process. Resolves when it stands still. Its calls
   * wait; if it was the leader, the others elect a new one. /metrics still answers, health checks fail. `stop`, `kill`
   * and a removal end the pause. Rejects with StartError if the member is down.
   */
  pause(): Promise<void>;
  /** Resumes a paused member. */
  resume(): void;
  /**
   * Sets the faults of the member's disk. They replace the former ones and outlive restarts; `{}` ends them. A full
   * disk takes effect within a tenth of a second. Throws StartError.
   */
  disk(faults: Partial<DiskFaults>): void;
}

export class Supervised implements ClusterMember {
  readonly name: string;
  readonly id: string;
  readonly handle: MemberHandle;
  /** Resolves when the member was removed from the cluster and its thread has ended. */
  readonly retired: Promise<void>;
  /** The member was removed from the cluster, or is being removed. */
  removed = false;
  readonly #endpoint: Endpoint;
  readonly #logger: Logger;
  #wanted = false;
  #deaths = 0;
  #upSinceMs = 0;
  #hasRetired: () => void = () => undefined;

  constructor(
    identity: MemberIdentity,
    endpoint: Endpoint,
    logger: Logger,
    callbacks: Pick<HandleCallbacks, 'gone' | 'members'>,
    createHandle: (callbacks: HandleCallbacks) => MemberHandle,
  ) {
    this.name = identity.name;
    this.id = identity.id.toString(16);
    this.#endpoint = endpoint;
    this.#logger = logger.child({ member: identity.name, 'local-member-id': identity.id.toString(16) });
    this.handle = createHandle({
      ...callbacks,
      died: error => void this.#restart(error),
      log: payload => logMemberRecord(this.#logger, payload),
    });
    this.retired = new Promise(resolve => {
      this.#hasRetired = resolve;
    });
    endpoint.serve(this.handle);
  }

  get endpoint(): string {
    return this.#endpoint.url;
  }

  get metricsUrl(): string | undefined {
    return this.#endpoint.metricsUrl;
  }

  get isExposed(): boolean {
    return this.#endpoint.isExposed;
  }

  /** Answers etcd's JSON API for this member, on any of its ports. */
  get gateway(): GatewayContext {
    return this.#endpoint.gateway;
  }

  get running(): boolean {
    return this.handle.state === 'up';
  }

  /** The first start, when the cluster starts. The endpoint is already open. */
  async boot(): Promise<MemberReport> {
    this.#wanted = true;
    const report = await this.handle.start();
    this.#upSinceMs = realClock.nowMs();
    return report;
  }

  start(): Promise<void> {
    return awaited(this.#start());
  }

  async #start(): Promise<void> {
    if (this.removed)
      throw new StartError('KVORUM_MEMBER_REMOVED', `member ${this.name} was removed from the cluster; add a new one`);
    if (this.#wanted && this.running) return;
    this.#wanted = true;
    this.#deaths = 0;
    await this.#up();
    // A member usually learns of the leader within a heartbeat. Without a quorum there is none to wait for.
    await Promise.race([this.handle.ready, sleep(realClock, startedReadyMs, { ref: false })]);
  }

  stop(): Promise<void> {
    return awaited(this.#stop());
  }

  async #stop(): Promise<void> {
    this.#wanted = false;
    this.handle.port.endStreams();
    await this.#endpoint.suspend(closeGraceMs);
    await this.handle.stop(true);
  }

  kill(): Promise<void> {
    return awaited(this.#kill());
  }

  async #kill(): Promise<void> {
    this.#wanted = false;
    const crashed = this.handle.crash();
    await this.#endpoint.suspend(0);
    await crashed;
  }

  get paused(): boolean {
    return this.handle.paused;
  }

  pause(): Promise<void> {
    return awaited(this.#pause());
  }

  async #pause(): Promise<void> {
    if (!this.running)
      throw new StartError(
        'KVORUM_MEMBER_NOT_RUNNING',
        `member ${this.name} is not running; start it before it is paused`,
      );
    await this.handle.pause();
    this.#logger.info('member paused');
  }

  resume(): void {
    if (!this.paused) return;
    this.handle.resume();
    this.#logger.info('member resumed');
  }

  disk(faults: Partial<DiskFaults>): void {
    refuseUnknown(faults, Object.keys(NO_DISK_FAULTS));
    const { delayMs, failNextSync, full } = { ...NO_DISK_FAULTS, ...faults };
    if (!Number.isInteger(delayMs) || delayMs < 0 || delayMs > delayMsMax) {
      throw invalidOption(`delayMs is a whole number from 0 to ${delayMsMax}, not ${delayMs}`);
    }
    if (typeof failNextSync !== 'boolean' || typeof full !== 'boolean') {
      throw invalidOption(`failNextSync and full are true or false, not ${failNextSync} and ${full}`);
    }
    this.handle.diskFaults.set({ delayMs, failNextSync, full });
    this.#logger.info({ delayMs, failNextSync, full }, 'set disk faults');
  }

  async endpointClose(graceMs: number): Promise<void> {
    this.#wanted = false;
    this.handle.port.endStreams();
    await this.#endpoint.close(graceMs);
  }

  async retire(): Promise<void> {
    this.#wanted = false;
    await this.handle.stop(false);
  }

  hasRetired(): void {
    this.#hasRetired();
  }

  async #up(): Promise<void> {
    await this.handle.start();
    this.#upSinceMs = realClock.nowMs();
    await this.#endpoint.reopen();
    // If the member was stopped while it started, its endpoint was closed before it was open.
    if (!this.#wanted) await this.#endpoint.suspend(0);
  }

  /** The thread has died. Starts it again, after a delay that grows while it keeps dying. */
  async #restart(error: Error): Promise<void> {
    if (realClock.nowMs() - this.#upSinceMs > forgivenAfterMs) this.#deaths = 0;
    for (;;) {
      const pauseMs = Math.min(restartPauseMs.first * 2 ** this.#deaths, restartPauseMs.last);
      this.#deaths += 1;
      this.#logger.error({ err: error, deaths: this.#deaths, pause: `${pauseMs}ms` }, 'member died; restarting it');
      await this.#endpoint.suspend(0);
      await sleep(realClock, pauseMs, { ref: false });
      if (!this.#wanted || this.removed) return;
      try {
        await this.#up();
        return;
      } catch (failure) {
        error = failure as Error;
      }
    }
  }
}
