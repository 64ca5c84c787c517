/**
 * Keeps what a closed cluster leaves for the next one in this process: its threads, already loaded, and the memory of
 * its rings. A test suite with a cluster for each test then waits a tenth of the time.
 *
 *     thread   loading ──> a member's ──its store is closed──> kept ──> another member's
 *                               \──killed, died──> gone           \──unused for a while──> gone
 *
 * The rings could use new memory, were it not for glibc. From the second time on it takes such large blocks from its
 * heap, zeroes every page, and hardly ever returns them to the system.
 *
 * Invariant: what is kept is not in use. A thread is only kept if its members have closed their files and none has
 * failed, and a ring only when the members at both ends have ended.
 */
import type { Worker } from 'node:worker_threads';
import * as Comlink from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { assert } from '../../base/assert.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { memberThreadShortage } from '../../transport/address-space.js';
import type { RemoteMemberControl, ThreadControl } from '../../transport/control.js';
import { clearLink, createLink, type LinkBuffers, ringBytes } from '../../transport/layout.js';
import { prepareStoreThreads } from '../process.js';
import { StartError } from '../start-error.js';
import { endV8Tuning } from '../v8-tuning.js';
import { takeWorker } from './worker.js';

/** The threads of the largest cluster. */
const threadsMax = 7;
/**
 * The rings of a cluster of five members. The memory is reserved, and only used as far as the rings were ever filled.
 */
const ringBytesMax = 200 * 1024 * 1024;
const keptMs = 10_000;

/** A thread that runs members: one after another, or those of a cluster together. */
export class Thread {
  readonly #worker: Worker;
  readonly #control: Comlink.Remote<ThreadControl>;
  /** What tells the end of each member that it runs, by the member's number. */
  readonly #runs = new Map<number, (failure: Error | undefined) => void>();
  #lastNumber = 0;
  #isSpoiled = false;

  constructor(position: number) {
    // V8 ends the process if it cannot reserve the memory of a new thread.
    const shortage = memberThreadShortage(liveThreads + 1);
    if (shortage !== undefined) throw new StartError('KVORUM_START_FAILED', `cannot start a member: ${shortage}`);
    endV8Tuning();
    const worker = takeWorker(position);
    try {
      worker.postMessage(prepareStoreThreads());
    } catch (error) {
      void worker.terminate();
      throw error;
    }
    this.#worker = worker;
    liveThreads += 1;
    let failure: Error | undefined;
    worker.on('error', error => {
      failure = error as Error;
    });
    worker.once('exit', () => {
      liveThreads -= 1;
      const at = threads.indexOf(this);
      if (at >= 0) threads.splice(at, 1);
      for (const ended of this.#runs.values()) ended(failure);
      this.#runs.clear();
    });
    this.#control = Comlink.wrap<ThreadControl>(nodeEndpoint(worker));
    // The thread does not keep the process alive; pending calls do (process.ts). This comes last because listening to
    // messages refs the thread again.
    worker.unref();
  }

  /**
   * Makes room for a member and returns its control calls. `ended` is called once, when the member has ended, with the
   * error that ended it. After its last member the thread is kept or ends.
   */
  run(isShared: boolean, ended: (failure: Error | undefined) => void): RemoteMemberControl {
    const number = ++this.#lastNumber;
    this.#runs.set(number, ended);
    void this.#control.run(number, isShared).then(
      () => this.#left(number, undefined),
      failure => this.#left(number, failure),
    );
    // comlink follows a path of properties only when it is called, although its types say otherwise.
    return (this.#control.members as unknown as RemoteMemberControl[])[number] as RemoteMemberControl;
  }

  /** Asks a thread without members to end. It does so before it answers. */
  end(): void {
    void this.#control.end();
  }

  async #left(number: number, failure: Error | undefined): Promise<void> {
    const isLight = await this.#control.isLight();
    if (failure !== undefined) this.#isSpoiled = true;
    this.#runs.get(number)?.(failure);
    if (!this.#runs.delete(number) || this.#runs.size > 0) return;
    if (isLight && !this.#isSpoiled) keepThread(this);
    else this.end();
  }

  /** How long its event loop was busy since it started, in seconds. */
  busySeconds(): number {
    return this.#worker.performance.eventLoopUtilization().active / 1_000;
  }
}

/** The number of threads that have not exited, in use or not. */
let liveThreads = 0;
const threads: Thread[] = [];
const rings: LinkBuffers[] = [];
let keptRingBytes = 0;
let expiry: Timer | undefined;

/** Returns the kept thread that was used last, or a new one. */
export function takeThread(position: number): Thread {
  return threads.pop() ?? new Thread(position);
}

/** Keeps a thread whose members have closed their files. */
function keepThread(thread: Thread): void {
  assert(!threads.includes(thread), 'a thread is kept once');
  threads.push(thread);
  if (threads.length > threadsMax) threads.shift()?.end();
  keepForAWhile();
}

/** Returns a link whose rings have this capacity, kept or new. */
export function takeLink(capacityBytes: number): LinkBuffers {
  const at = rings.findLastIndex(link => ringBytes(link) === capacityBytes);
  if (at < 0) return createLink(capacityBytes);
  const [link] = rings.splice(at, 1) as [LinkBuffers];
  keptRingBytes -= capacityBytes;
  clearLink(link);
  return link;
}

/** Keeps a link that both of its threads have left for good. */
export function keepLink(link: LinkBuffers): void {
  if (keptRingBytes + ringBytes(link) > ringBytesMax) return;
  keptRingBytes += ringBytes(link);
  rings.push(link);
  keepForAWhile();
}

function keepForAWhile(): void {
  expiry ??= realClock.setTimeout(() => {
    expiry = undefined;
    rings.length = 0;
    keptRingBytes = 0;
    for (const thread of threads.splice(0)) thread.end();
  }, keptMs);
  expiry.refresh().unref();
}
