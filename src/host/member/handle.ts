/**
 * The host's handle of one member: starts, stops and crashes its thread, and reports when it dies.
 *
 *     down --start--> starting --> up --stop/crash--> stopping --> down
 *                        \          \--died--> down (the cluster decides about a restart)
 *
 * The cluster starts and stops members with it, and endpoints find the member's port here. The thread handles stop and
 * crash between two turns. A running member can be paused and resumed; stop and crash end a pause.
 */

import { randomBytes } from 'node:crypto';
import { assert } from '../../base/assert.js';
import { realClock } from '../../runtime/real-clock.js';
import {
  type MemberBoot,
  type MemberReport,
  type PeerConnection,
  type RemoteMemberControl,
  StatusCells,
} from '../../transport/control.js';
import { DiskFaultCells } from '../../transport/disk-faults.js';
import { Doorbell } from '../../transport/doorbell.js';
import { MetricCells, Scalar } from '../../transport/metric-cells.js';
import { releaseLink, takeLink } from './idle.js';
import { MemberPort } from './port.js';
import { ReadinessGate } from './readiness-gate.js';
import type { MemberThread, MemberThreads } from './thread.js';

type MemberState = 'down' | 'starting' | 'up' | 'stopping';

/** The settings with which the handle starts a member's thread, except the rings that it creates. */
export interface BootConfig
  extends Omit<
    MemberBoot,
    | 'defersElections'
    | 'incarnation'
    | 'requestIdSeed'
    | 'cells'
    | 'diskFaults'
    | 'metrics'
    | 'fromHost'
    | 'toHost'
    | 'seed'
    | 'peers'
  > {
  /** Returns the other members at the time of a start. */
  readonly peers: () => readonly PeerConnection[];
  /** Returns the `startNumber` of a start. */
  readonly countStart?: (() => number | undefined) | undefined;
}

/** The rings between the host and a member. */
type HostLinks = Pick<MemberBoot, 'fromHost' | 'toHost'>;

/** The events that a handle reports to its owner. */
export interface HandleCallbacks {
  /** Throws if the data directory is lost. Called before the host changes a file in it. */
  readonly checkDirectory?: (() => void) | undefined;
  /** The thread has exited, for any reason. */
  readonly gone: () => void;
  /** The thread has exited unexpectedly. */
  readonly died: (error: Error) => void;
  /** The member has written a log line (JSON). */
  readonly log: (payload: Uint8Array) => void;
  /** The member has sent its member table (a MemberListResponse) as of an applied index. */
  readonly members: (appliedIndex: number, list: Uint8Array, removedIds: readonly bigint[]) => void;
}

/** The size of each ring between the host and a member. */
const HOST_RING_BYTES = 4 * 1024 * 1024;

/** Number of election timeouts for which calls wait for a leader after a start. Later there is probably no quorum. */
const LEADERLESS_TIMEOUTS = 2;

export class MemberHandle {
  readonly position: number;
  readonly cells = new StatusCells();
  /** The disk faults persist when the thread is replaced. */
  readonly diskFaults = new DiskFaultCells();
  readonly port: MemberPort;
  /** Holds back the calls of clients. The host's own requests bypass it. */
  readonly gate = new ReadinessGate();
  readonly bootConfig: BootConfig;
  readonly #doorbell: Doorbell;
  readonly #callbacks: HandleCallbacks;
  readonly #threads: MemberThreads;
  #state: MemberState = 'down';
  #thread: MemberThread | undefined;
  #exited: Promise<void> = Promise.resolve();
  #ready: Promise<void> = Promise.resolve();
  #readyOrExited: Promise<void> = Promise.resolve();
  #resolveReady: () => void = () => undefined;
  #incarnation = 0;
  #metrics = new MetricCells();
  #hostLinks: HostLinks | undefined;
  #isPaused = false;
  #defersElections = false;
  /** A start has succeeded. If the directory is empty after that, its data were lost. */
  #opened = false;

  constructor(bootConfig: BootConfig, threads: MemberThreads, callbacks: HandleCallbacks) {
    this.#threads = threads;
    this.position = bootConfig.position;
    this.bootConfig = bootConfig;
    this.#doorbell = new Doorbell(bootConfig.doorbell);
    this.#callbacks = callbacks;
    const { log, members, checkDirectory } = callbacks;
    const ready = () => {
      this.#resolveReady();
      this.gate.open();
    };
    this.port = new MemberPort(
      { ready, log, members, checkDirectory },
      bootConfig.directory,
      bootConfig.settings.maxRequestBytes,
    );
  }

  /** Resolves when the member, since its last start, knows a leader and has published its attributes. */
  get ready(): Promise<void> {
    return this.#ready;
  }

  /** Resolves with the first of `ready` and `exited`. Each race of a caller would leak memory until the exit. */
  get readyOrExited(): Promise<void> {
    return this.#readyOrExited;
  }

  /** Resolves when the thread of the last start has exited. */
  get exited(): Promise<void> {
    return this.#exited;
  }

  /** The metric cells of the last start. */
  get metrics(): MetricCells {
    return this.#metrics;
  }

  /** The rings to the thread; undefined without a thread. */
  get hostLinks(): HostLinks | undefined {
    return this.#hostLinks;
  }

  /** Returns the thread's busy time in seconds; undefined without a thread. */
  busySeconds(): number | undefined {
    return this.#thread === undefined ? undefined : this.#metrics.get(Scalar.busyMs) / 1_000;
  }

  /** Number of times that the member was started. */
  get starts(): number {
    return this.#incarnation;
  }

  get state(): MemberState {
    return this.#state;
  }

  /** Starts the member. Rejects if that fails, with a message for the operator. */
  async start(): Promise<MemberReport> {
    assert(this.#state === 'down', 'only a member that is down can be started', { state: this.#state });
    const { countStart, ...config } = this.bootConfig;
    this.port.checkDirectory();
    const startNumber = countStart?.();
    const thread = this.#threads.take(this.position);
    this.#state = 'starting';
    this.#incarnation += 1;
    this.#metrics = new MetricCells();
    const boot: MemberBoot = {
      ...config,
      mayBootstrap: config.mayBootstrap && !this.#opened,
      forcesNewCluster: config.forcesNewCluster === true && !this.#opened,
      defersElections: this.#defersElections,
      peers: config.peers(),
      startNumber,
      incarnation: this.#incarnation,
      requestIdSeed: randomBytes(8).readBigUInt64BE(),
      seed: (realClock.random() * 2 ** 32) >>> 0,
      cells: this.cells.buffer,
      diskFaults: this.diskFaults.buffer,
      metrics: this.#metrics.buffer,
      fromHost: takeLink(HOST_RING_BYTES),
      toHost: takeLink(HOST_RING_BYTES),
    };
    this.#thread = thread;
    this.#exited = thread.ended.then(failure => this.#onExit(failure ?? new Error('the member thread ended')));
    this.#ready = new Promise(resolve => {
      this.#resolveReady = resolve;
    });
    this.#readyOrExited = Promise.race([this.#ready, this.#exited]);
    this.#hostLinks = boot;
    this.port.attach(boot.fromHost, boot.toHost, this.#incarnation, this.#doorbell, this.#metrics);
    const report = await thread.start(boot);
    this.#opened = true;
    // The member may have been stopped meanwhile.
    if (this.#state === 'starting') this.#state = 'up';
    this.gate.openLater(LEADERLESS_TIMEOUTS * this.bootConfig.settings.electionTimeoutMs);
    return report;
  }

  /** Connects a member that was added. A running thread is notified; one that starts later reads the boot config. */
  connect(peer: PeerConnection): void {
    this.#thread?.notify(control => control.connect(peer));
  }

  /** Disconnects the member at `position`, which was removed and whose thread has exited. */
  disconnect(position: number): void {
    this.#thread?.notify(control => control.disconnect(position));
  }

  /** Makes all members tick at their heartbeat interval, so that an idle cluster reacts to a fault in time. */
  requestTicks(): void {
    this.#doorbell.requestTicks();
    for (const { doorbell } of this.bootConfig.peers()) new Doorbell(doorbell).requestTicks();
  }

  /** Keeps the member from campaigning on its own, from its next start until the returned function is called. */
  deferElections(): () => void {
    this.#defersElections = true;
    return () => {
      this.#defersElections = false;
      this.#thread?.notify(control => control.allowElections());
    };
  }

  /** Makes the member campaign immediately. */
  campaign(): void {
    this.#thread?.notify(control => control.campaign());
  }

  /** Runs a control call in the member's thread. Resolves with undefined if the member is down, paused or stopping. */
  async query<Result>(call: (control: RemoteMemberControl) => Promise<Result>): Promise<Result | undefined> {
    if (this.#state !== 'up' || this.paused) return undefined;
    return await this.#thread?.query(call).catch(() => undefined);
  }

  get paused(): boolean {
    return this.#isPaused;
  }

  /** Pauses the member between two turns until `resume`. Resolves when it is paused or has exited. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    const paused = this.#thread?.query(control => control.pause());
    if (paused !== undefined) await this.diskFaults.withoutDelay(paused).catch(() => undefined);
  }

  resume(): void {
    this.#isPaused = false;
    this.#thread?.notify(control => control.resume());
  }

  /**
   * Stops the member gracefully: it commits and closes its store. With `handOver` a leader first transfers leadership.
   */
  async stop(handOver: boolean): Promise<void> {
    await this.#terminate(thread => thread.stop(handOver));
  }

  /** Stops the member immediately, without a commit. */
  async crash(): Promise<void> {
    await this.#terminate(thread => thread.crash());
  }

  async #terminate(action: (thread: MemberThread) => void): Promise<void> {
    const thread = this.#thread;
    if (thread === undefined) return;
    if (this.#state !== 'stopping') {
      this.#state = 'stopping';
      action(thread);
    }
    this.#isPaused = false;
    await this.diskFaults.withoutDelay(this.#exited);
  }

  #onExit(failure: Error): void {
    const unexpected = this.#state === 'up';
    this.#state = 'down';
    this.gate.close();
    this.#thread = undefined;
    this.#isPaused = false;
    this.port.detach();
    if (this.#hostLinks !== undefined) {
      releaseLink(this.#hostLinks.fromHost);
      releaseLink(this.#hostLinks.toHost);
      this.#hostLinks = undefined;
    }
    this.#callbacks.gone();
    if (unexpected) this.#callbacks.died(failure);
  }

  /** Whether the thread exists, in any state. */
  get running(): boolean {
    return this.#thread !== undefined;
  }
}
