/**
 * A member's thread, from the time when it loads. Loading modules takes most of a start, so threads are created first
 * and assigned a member later. Meanwhile the host binds ports and locks its directory.
 *
 * The host never terminates a thread that may have LMDB open, because that could hang or abort the process. It
 * exits on request. If its member has stopped gracefully, the thread is kept for another one (idle.ts).
 */

import { createDeferred, type Deferred } from '../../runtime/deferred.js';
import type { MemberBoot, MemberReport, RemoteMemberControl } from '../../transport/control.js';
import { Doorbell } from '../../transport/doorbell.js';
import type { ClusterOptions } from '../config/options.js';
import { type Thread, takeThread } from './idle.js';

/** The threads of a cluster's members: one for each, or one for all. */
export class MemberThreads {
  readonly #isShared: boolean;
  /** Threads that are preloaded for the members that start first. */
  readonly #loading: MemberThread[] = [];
  /** The shared thread, and how many members it runs. It belongs to this cluster only while there are any. */
  #shared: Thread | undefined;
  #sharedMemberCount = 0;

  constructor({ threads }: Pick<ClusterOptions, 'threads'>) {
    this.#isShared = threads === 'one';
  }

  /** Preloads the threads for this number of members. */
  load(members: number): this {
    while (this.#loading.length < members) this.#loading.push(this.#create(this.#loading.length));
    return this;
  }

  /** Returns a thread for the member at `position`, which is about to start. */
  take(position: number): MemberThread {
    return this.#loading.shift() ?? this.#create(position);
  }

  /** Releases the threads that were preloaded and not taken. */
  async abandon(): Promise<void> {
    await Promise.all(this.#loading.splice(0).map(thread => thread.abandon()));
  }

  #create(position: number): MemberThread {
    if (!this.#isShared) return new MemberThread(takeThread(position), false);
    this.#shared ??= takeThread(0);
    this.#sharedMemberCount += 1;
    return new MemberThread(this.#shared, true, () => {
      this.#sharedMemberCount -= 1;
      if (this.#sharedMemberCount === 0) this.#shared = undefined;
    });
  }
}

/** One run of a member in a thread. */
export class MemberThread {
  /** Resolves when the thread no longer runs the member, with the error that stopped it, if any. */
  readonly ended: Promise<Error | undefined>;

  readonly #control: RemoteMemberControl;
  /** The control calls that wait for a response. */
  readonly #queries = new Set<Deferred<never>>();
  /** The member's doorbell, from its start on. */
  #doorbell: Doorbell | undefined;
  #endError: Error | undefined;
  #resolveEnded: (failure: Error | undefined) => void = () => {};

  /** `onExit` is called when the member has stopped, before the thread can be given to another cluster. */
  constructor(thread: Thread, isShared: boolean, onExit?: () => void) {
    this.ended = new Promise(resolve => {
      this.#resolveEnded = resolve;
    });
    this.#control = thread.run(isShared, failure => {
      onExit?.();
      this.#resolveEnded(failure);
      this.#endError = failure ?? new Error('the member thread ended');
      for (const query of this.#queries) query.reject(this.#endError);
    });
  }

  /** Starts the member. If it cannot start, rejects with the reason once it has stopped. */
  async start(boot: MemberBoot): Promise<MemberReport> {
    this.#doorbell = new Doorbell(boot.doorbell);
    try {
      return await this.query(control => control.start(boot));
    } catch (error) {
      throw (await this.ended) ?? error;
    }
  }

  /**
   * Runs a control call. Rejects if the thread exits before it responds: comlink does not detect that, and would hang.
   */
  async query<Result>(call: (control: RemoteMemberControl) => Promise<Result>): Promise<Result> {
    if (this.#endError !== undefined) throw this.#endError;
    // A race with `ended` would retain every result for as long as the member runs.
    const died = createDeferred<never>();
    this.#queries.add(died);
    const doorbell = this.#doorbell;
    doorbell?.beginControlCall();
    try {
      return await Promise.race([call(this.#control), died.promise]);
    } finally {
      this.#queries.delete(died);
      doorbell?.endControlCall();
    }
  }

  /** Runs a control call without waiting for its result. The thread may exit before it responds. */
  notify(call: (control: RemoteMemberControl) => Promise<void>): void {
    this.query(call).catch(() => undefined);
  }

  /** Stops the member gracefully (MemberControl.stop). */
  stop(handOver: boolean): void {
    this.notify(control => control.stop(handOver));
  }

  /** Stops the member immediately (MemberControl.crash). */
  crash(): void {
    this.notify(control => control.crash());
  }

  /** Releases a thread that has not started a member. */
  async abandon(): Promise<void> {
    this.crash();
    await this.ended;
  }
}
