/**
 * The host's handle of one member: starts, stops and crashes its thread, and reports when it dies.
 *
 *     down --start--> starting --> up --stop/crash--> stopping --> down
 *                        \          \--died--> down (the cluster decides about a restart)
 *
 * The cluster starts and stops members with it, and endpoints find the member's port here. The thread obeys stop and
 * crash between two turns (member/run.ts). A running member can be paused and resumed; stop and crash end a pause.
 */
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
import { Door } from './door.js';
import { keepLink, takeLink } from './kept.js';
import { MemberPort } from './port.js';
import { ServingStatus } from './serving-status.js';
import type { MemberThread, MemberThreads } from './thread.js';

export type MemberState = 'down' | 'starting' | 'up' | 'stopping';

/** What the handle needs to start a member's thread, besides the rings that it creates. */
export interface BootRecipe
  extends Omit<
    MemberBoot,
    'incarnation' | 'startTimeMs' | 'cells' | 'diskFaults' | 'metrics' | 'fromHost' | 'toHost' | 'seed' | 'peers'
  > {
  /** The other members at the time of a start. */
  readonly peers: () => readonly PeerConnection[];
}

/** The rings between the host and a member. */
export type HostLinks = Pick<MemberBoot, 'fromHost' | 'toHost'>;

/** What the owner of a handle is told. */
export interface HandleCallbacks {
  /** The thread has ended, for whatever reason. */
  readonly gone: () => void;
  /** The thread has ended although it was not asked to. */
  readonly died: (error: Error) => void;
  /** The member has written a log line (JSON). */
  readonly log: (payload: Uint8Array) => void;
  /** The member has sent its member table (a MemberListResponse) as of an applied index. */
  readonly members: (appliedIndex: number, list: Uint8Array) => void;
}

/** The size of each ring between the host and a member. */
const hostRingBytes = 4 * 1024 * 1024;

/**
 * How many election timeouts calls wait for a leader after a start. Without one by then, there is probably no quorum.
 */
const leaderlessTimeouts = 2;

export class MemberHandle {
  readonly position: number;
  readonly cells = new StatusCells();
  /** The disk faults stay when the thread is replaced. */
  readonly diskFaults = new DiskFaultCells();
  readonly port: MemberPort;
  readonly serving = new ServingStatus();
  /** For clients; the host's own requests do not pass it. */
  readonly door = new Door();
  readonly recipe: BootRecipe;
  readonly #doorbell: Doorbell;
  readonly #callbacks: HandleCallbacks;
  readonly #threads: MemberThreads;
  #state: MemberState = 'down';
  #thread: MemberThread | undefined;
  #exited: Promise<void> = Promise.resolve();
  #ready: Promise<void> = Promise.resolve();
  #becomeReady: () => void = () => undefined;
  #incarnation = 0;
  #busySeconds = 0;
  #metrics = new MetricCells();
  #hostLinks: HostLinks | undefined;
  #isPaused = false;
  /** Undefined for those of the recipe. */
  #clientUrls: readonly string[] | undefined;
  /** A start has succeeded. If the directory is empty after that, its data were lost. */
  #opened = false;

  constructor(recipe: BootRecipe, threads: MemberThreads, callbacks: HandleCallbacks) {
    this.#threads = threads;
    this.position = recipe.position;
    this.recipe = recipe;
    this.#doorbell = new Doorbell(recipe.doorbell);
    this.#callbacks = callbacks;
    const { log, members } = callbacks;
    const serving = (isServing: boolean) => this.serving.set(isServing);
    const ready = () => {
      this.#becomeReady();
      this.door.open();
    };
    this.port = new MemberPort({ ready, log, members, serving }, recipe.directory, recipe.settings.maxRequestBytes);
  }

  /** Resolves when the member, since its last start, knows a leader and has published its attributes. */
  get ready(): Promise<void> {
    return this.#ready;
  }

  /** Resolves when the thread of the last start has ended. */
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

  /** How long the thread was busy, in seconds; undefined without a thread. */
  busySeconds(): number | undefined {
    if (this.#thread === undefined) return undefined;
    // A sleep is only counted at its end, and a counter never goes back.
    const seconds = this.#thread.busySeconds() - this.#metrics.get(Scalar.blockedMs) / 1_000;
    this.#busySeconds = Math.max(this.#busySeconds, seconds);
    return this.#busySeconds;
  }

  /** How often the member was started. */
  get starts(): number {
    return this.#incarnation;
  }

  get state(): MemberState {
    return this.#state;
  }

  /** Starts the member. Rejects if that fails, with a message for the operator. */
  async start(): Promise<MemberReport> {
    assert(this.#state === 'down', 'only a member that is down can be started', { state: this.#state });
    const thread = this.#threads.take(this.position);
    this.#state = 'starting';
    this.#incarnation += 1;
    this.#metrics = new MetricCells();
    this.#busySeconds = 0;
    this.serving.set(true);
    const boot: MemberBoot = {
      ...this.recipe,
      identity: { ...this.recipe.identity, clientUrls: this.#clientUrls ?? this.recipe.identity.clientUrls },
      mayFound: this.recipe.mayFound && !this.#opened,
      peers: this.recipe.peers(),
      incarnation: this.#incarnation,
      startTimeMs: realClock.wallMs(),
      seed: (realClock.random() * 2 ** 32) >>> 0,
      cells: this.cells.buffer,
      diskFaults: this.diskFaults.buffer,
      metrics: this.#metrics.buffer,
      fromHost: takeLink(hostRingBytes),
      toHost: takeLink(hostRingBytes),
    };
    this.#thread = thread;
    this.#exited = thread.ended.then(failure => this.#onExit(failure ?? new Error('the member thread ended')));
    this.#ready = new Promise(resolve => {
      this.#becomeReady = resolve;
    });
    this.#hostLinks = boot;
    this.port.attach(boot.fromHost, boot.toHost, this.#incarnation, this.#doorbell, this.#metrics);
    const report = await thread.start(boot);
    this.#opened = true;
    // The member may have been stopped meanwhile.
    if (this.#state === 'starting') this.#state = 'up';
    this.door.openLater(leaderlessTimeouts * this.recipe.settings.electionTimeoutMs);
    return report;
  }

  /** Sets the client URLs that the member publishes from its next start on. */
  advertise(clientUrls: readonly string[]): void {
    this.#clientUrls = clientUrls;
  }

  /** A member was added to the host. A running thread is told; one that starts later gets it from the recipe. */
  connect(peer: PeerConnection): void {
    this.#thread?.tell(control => control.connect(peer));
  }

  /** The member at `position` was removed, and its thread has ended. */
  disconnect(position: number): void {
    this.#thread?.tell(control => control.disconnect(position));
  }

  /** Tells the member to campaign at once. */
  campaign(): void {
    this.#thread?.tell(control => control.campaign());
  }

  /**
   * Asks the member's thread a question. Undefined if the member cannot answer because it is down, paused or ending.
   */
  async ask<Answer>(question: (control: RemoteMemberControl) => Promise<Answer>): Promise<Answer | undefined> {
    if (this.#state !== 'up' || this.paused) return undefined;
    return await this.#thread?.ask(question).catch(() => undefined);
  }

  get paused(): boolean {
    return this.#isPaused;
  }

  /** Stops the member between two turns until `resume`. Resolves when it stands still or has ended. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    const paused = this.#thread?.ask(control => control.pause());
    if (paused !== undefined) await this.diskFaults.withoutDelay(paused).catch(() => undefined);
  }

  resume(): void {
    this.#isPaused = false;
    this.#thread?.tell(control => control.resume());
  }

  /** Stops the member: it commits, closes its store and ends. With `handOver` a leader first hands over leadership. */
  async stop(handOver: boolean): Promise<void> {
    await this.#end(thread => thread.stop(handOver));
  }

  /** Ends the member at once, without a commit. */
  async crash(): Promise<void> {
    await this.#end(thread => thread.crash());
  }

  async #end(verb: (thread: MemberThread) => void): Promise<void> {
    const thread = this.#thread;
    if (thread === undefined) return;
    if (this.#state !== 'stopping') {
      this.#state = 'stopping';
      verb(thread);
    }
    this.#isPaused = false;
    await this.diskFaults.withoutDelay(this.#exited);
  }

  #onExit(failure: Error): void {
    const unexpected = this.#state === 'up';
    this.#state = 'down';
    this.door.close();
    this.#thread = undefined;
    this.#isPaused = false;
    this.port.detach();
    if (this.#hostLinks !== undefined) {
      keepLink(this.#hostLinks.fromHost);
      keepLink(this.#hostLinks.toHost);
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
