/**
 * Keeps the loaded threads and the ring memory of closed clusters for the next cluster in this process. A test suite
 * with one cluster per test then spends a tenth of the time on starts.
 *
 *     thread   loading ──> in use ──its store is closed──>  idle  ──> in use by another member
 *                             \──killed, died──> exited      \──idle timeout──> exited
 *
 * Rings are kept because of glibc. From the second allocation on, it takes such large blocks from its heap, zeroes
 * every page, and rarely returns them to the system.
 *
 * Invariant: no idle thread or ring is in use. A thread is only kept if its members have closed their files and none has
 * failed, and a ring only when the members at both ends have stopped.
 */
import * as Comlink from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { assert } from '../../base/assert.js';
import { StartError } from '../../base/start-error.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { memberThreadShortage } from '../../transport/address-space.js';
import type { RemoteMemberControl, RunEnd, ThreadControl } from '../../transport/control.js';
import { FailureError } from '../../transport/failure.js';
import { clearLink, createLink, type LinkBuffers, ringBytes } from '../../transport/layout.js';
import { explainThreadError, prepareStoreThreads } from '../process.js';
import { endV8Tuning } from '../v8-tuning.js';
import { takeWorker } from './worker.js';

/** Enough threads for the largest cluster. */
const THREADS_MAX = 7;
/** Enough for the rings of five members. The memory is reserved, and only resident as far as a ring was ever filled. */
const RING_BYTES_MAX = 200 * 1024 * 1024;
const IDLE_TIMEOUT_MS = 10_000;

/** A thread that runs members: one after another, or all members of a cluster together. */
export class Thread {
  readonly #control: Comlink.Remote<ThreadControl>;
  /** The exit callback of each member that the thread runs, by the member's number. */
  readonly #exitCallbacks = new Map<number, (failure: Error | undefined) => void>();
  #lastNumber = 0;
  #hasFailed = false;
  /** The error for the members that remain when the thread exits. */
  #exitCause: Error | undefined;

  constructor(position: number) {
    // V8 ends the process if it cannot reserve the memory of a new thread.
    const problem = memberThreadShortage(liveThreads + 1);
    if (problem !== undefined) throw new StartError('KVORUM_START_FAILED', `cannot start a member: ${problem}`);
    endV8Tuning();
    const worker = takeWorker(position);
    try {
      worker.postMessage({ kvorumEnvironment: prepareStoreThreads() });
    } catch (error) {
      void worker.terminate();
      throw error;
    }
    liveThreads += 1;
    worker.on('error', error => {
      this.#exitCause ??= explainThreadError(error as Error);
    });
    // Node may emit the last messages and the exit in one callback. The callers must get their responses first, or a
    // member that has started and then died would count as one that cannot start, and would not be restarted.
    worker.once('exit', () => realClock.setImmediate(() => this.#onExit()));
    this.#control = Comlink.wrap<ThreadControl>(nodeEndpoint(worker));
    // The thread does not keep the process alive; pending calls do (process.ts). This comes last because listening to
    // messages refs the thread again.
    worker.unref();
  }

  /**
   * Allocates a slot for a member and returns its control interface. `ended` is called once, when the member has
   * stopped, with the error that stopped it, if any. After its last member the thread is kept or exits.
   */
  run(isShared: boolean, ended: (failure: Error | undefined) => void): RemoteMemberControl {
    const number = ++this.#lastNumber;
    this.#exitCallbacks.set(number, ended);
    void this.#control.run(number, isShared).then(end => this.#onMemberExit(number, end));
    // comlink follows a path of properties only when it is called, although its types say otherwise.
    return (this.#control.members as unknown as RemoteMemberControl[])[number] as RemoteMemberControl;
  }

  /** Makes a thread without members exit. It exits before it responds. */
  end(): void {
    void this.#control.end();
  }

  #onExit(): void {
    liveThreads -= 1;
    const at = threads.indexOf(this);
    if (at >= 0) threads.splice(at, 1);
    for (const ended of this.#exitCallbacks.values()) ended(this.#exitCause);
    this.#exitCallbacks.clear();
  }

  async #onMemberExit(number: number, end: RunEnd): Promise<void> {
    const failure = end.failure && new FailureError(end.failure);
    if (end.exits) {
      this.#exitCause ??= failure;
      return;
    }
    const isReusable = await this.#control.isReusable();
    if (failure !== undefined) this.#hasFailed = true;
    this.#exitCallbacks.get(number)?.(failure);
    if (!this.#exitCallbacks.delete(number) || this.#exitCallbacks.size > 0) return;
    if (isReusable && !this.#hasFailed) releaseThread(this);
    else this.end();
  }
}

/** The number of threads that have not exited, whether in use or idle. */
let liveThreads = 0;
const threads: Thread[] = [];
const rings: LinkBuffers[] = [];
let idleRingBytes = 0;
let idleTimer: Timer | undefined;

/** Returns the thread that has become idle last, or a new one. */
export function takeThread(position: number): Thread {
  return threads.pop() ?? new Thread(position);
}

/** Keeps a thread whose members have closed their files. */
function releaseThread(thread: Thread): void {
  assert(!threads.includes(thread), 'a thread must not be kept twice');
  threads.push(thread);
  if (threads.length > THREADS_MAX) threads.shift()?.end();
  restartIdleTimer();
}

/** Returns an idle or new link whose rings have this capacity. */
export function takeLink(capacityBytes: number): LinkBuffers {
  const at = rings.findLastIndex(link => ringBytes(link) === capacityBytes);
  if (at < 0) return createLink(capacityBytes);
  const [link] = rings.splice(at, 1) as [LinkBuffers];
  idleRingBytes -= capacityBytes;
  clearLink(link);
  return link;
}

/** Keeps a link that neither of its threads will use again. */
export function releaseLink(link: LinkBuffers): void {
  if (idleRingBytes + ringBytes(link) > RING_BYTES_MAX) return;
  idleRingBytes += ringBytes(link);
  rings.push(link);
  restartIdleTimer();
}

function restartIdleTimer(): void {
  idleTimer ??= realClock.setTimeout(() => {
    idleTimer = undefined;
    rings.length = 0;
    idleRingBytes = 0;
    for (const thread of threads.splice(0)) thread.end();
  }, IDLE_TIMEOUT_MS);
  idleTimer.refresh().unref();
}
