/**
 * A member's thread, from the time when it loads. Loading the modules is most of a start, so threads are created first
 * and told later which member to run. Meanwhile the host binds ports and locks its directory.
 *
 * A thread that may have LMDB open is never terminated from outside, because it could hang or abort the process. It
 * ends on request. If its member has closed normally, the thread does not end but is kept for another one (kept.ts).
 */
import type { MemberBoot, MemberReport, RemoteMemberControl } from '../../transport/control.js';
import type { ClusterOptions } from '../config/options.js';
import { type Thread, takeThread } from './kept.js';

/** The threads of a cluster's members: one for each, or one for all. */
export class MemberThreads {
  readonly #isShared: boolean;
  /** Taken ahead, for the members that start first. */
  readonly #loading: MemberThread[] = [];
  /** The shared thread, and how many members it runs. It belongs to this cluster only while there are any. */
  #shared: Thread | undefined;
  #sharers = 0;

  constructor({ threads }: Pick<ClusterOptions, 'threads'>) {
    this.#isShared = threads === 'one';
  }

  /** Lets the threads of so many members load. */
  load(members: number): this {
    while (this.#loading.length < members) this.#loading.push(this.#create(this.#loading.length));
    return this;
  }

  /** A thread for the member at `position`, which is about to start. */
  take(position: number): MemberThread {
    return this.#loading.shift() ?? this.#create(position);
  }

  /** Gives up the threads that were loaded and not taken. */
  async abandon(): Promise<void> {
    await Promise.all(this.#loading.splice(0).map(thread => thread.abandon()));
  }

  #create(position: number): MemberThread {
    if (!this.#isShared) return new MemberThread(takeThread(position), false);
    this.#shared ??= takeThread(0);
    this.#sharers += 1;
    return new MemberThread(this.#shared, true, () => {
      this.#sharers -= 1;
      if (this.#sharers === 0) this.#shared = undefined;
    });
  }
}

/** One run of a member in a thread. */
export class MemberThread {
  /** Resolves when the thread no longer runs the member, with the error that ended it, if one did. */
  readonly ended: Promise<Error | undefined>;

  readonly #thread: Thread;
  readonly #control: RemoteMemberControl;
  readonly #busySecondsBefore: number;
  #end: (failure: Error | undefined) => void = () => {};

  /** `left` is called at the end, before the thread can be given to another cluster. */
  constructor(thread: Thread, isShared: boolean, left?: () => void) {
    this.#thread = thread;
    this.#busySecondsBefore = thread.busySeconds();
    this.ended = new Promise(resolve => {
      this.#end = resolve;
    });
    this.#control = thread.run(isShared, failure => {
      left?.();
      this.#end(failure);
    });
  }

  /** Starts the member. If it cannot start, rejects with the reason once it has ended. */
  async start(boot: MemberBoot): Promise<MemberReport> {
    try {
      return await this.ask(control => control.start(boot));
    } catch (error) {
      await this.ended;
      throw error;
    }
  }

  /**
   * Asks the member a question. Rejects if its thread ends before it answers: comlink does not notice that, and its
   * calls would hang.
   */
  async ask<Answer>(question: (control: RemoteMemberControl) => Promise<Answer>): Promise<Answer> {
    const died = this.ended.then(failure => Promise.reject(failure ?? new Error('the member thread ended')));
    return await Promise.race([question(this.#control), died]);
  }

  /** Tells the member something if the thread still runs it. The thread may end before it answers. */
  tell(verb: (control: RemoteMemberControl) => Promise<void>): void {
    verb(this.#control).catch(() => undefined);
  }

  /** Stops the member normally (MemberControl.stop). */
  stop(handOver: boolean): void {
    this.tell(control => control.stop(handOver));
  }

  /** Ends the member at once (MemberControl.crash). */
  crash(): void {
    this.tell(control => control.crash());
  }

  /** How long the event loop was busy, in seconds. This does not ask the thread, which may be busy. */
  busySeconds(): number {
    return this.#thread.busySeconds() - this.#busySecondsBefore;
  }

  /** Ends a thread that has not started a member. */
  async abandon(): Promise<void> {
    this.crash();
    await this.ended;
  }
}
