/**
 * Runs the tasks that follow from changed objects. As in Kubernetes' work queues, an object is queued at most once, is
 * never processed concurrently, and is retried with exponential backoff.
 */
import type { Clock, Timer } from '../../runtime/clock.js';

export type Task = () => Promise<void>;

interface WorkQueueOptions {
  readonly clock: Clock;
  /** Returns what to do for an object in its current state. */
  readonly plan: (uid: string) => readonly Task[];
  /** `failures` counts the consecutive failures for this object. */
  readonly onError: (uid: string, error: unknown, failures: number) => void;
}

/** Maximum number of objects, and of tasks of one object, in progress. */
const CONCURRENCY = 8;
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 2_000;

export class WorkQueue {
  readonly #options: WorkQueueOptions;
  readonly #queued = new Set<string>();
  readonly #active = new Set<string>();
  readonly #retries = new Map<string, { readonly timer: Timer; readonly failures: number }>();
  #isPaused = false;
  #succeededCount = 0;

  constructor(options: WorkQueueOptions) {
    this.#options = options;
  }

  /** True if no task is in flight. Retries may be scheduled. */
  get isIdle(): boolean {
    return this.#active.size === 0;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** The number of tasks that have succeeded. */
  get succeededCount(): number {
    return this.#succeededCount;
  }

  add(uids: Iterable<string>): void {
    for (const uid of uids) this.#queued.add(uid);
    this.#dispatch();
  }

  /** Starts no further task until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#dispatch();
  }

  /** Pauses, and cancels the retries. */
  stop(): void {
    this.pause();
    for (const { timer } of this.#retries.values()) timer.close();
  }

  #dispatch(): void {
    for (const uid of this.#queued) {
      if (this.#isPaused || this.#active.size >= CONCURRENCY) return;
      if (this.#active.has(uid)) continue;
      this.#queued.delete(uid);
      const failures = this.#retries.get(uid)?.failures ?? 0;
      this.#retries.get(uid)?.timer.close();
      this.#retries.delete(uid);
      try {
        const tasks = this.#options.plan(uid);
        if (tasks.length > 0) void this.#process(uid, tasks, failures);
      } catch (error) {
        // Only a malformed object that was written directly to etcd gets here. Its next change queues it again.
        this.#options.onError(uid, error, failures + 1);
      }
    }
  }

  async #process(uid: string, tasks: readonly Task[], failures: number): Promise<void> {
    this.#active.add(uid);
    const errors: unknown[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < tasks.length && !this.#isPaused) await (tasks[next++] as Task)().catch(error => errors.push(error));
    };
    await Promise.all(Array.from({ length: Math.min(tasks.length, CONCURRENCY) }, work));
    this.#active.delete(uid);
    this.#succeededCount += next - errors.length;
    if (this.#isPaused) this.#queued.add(uid);
    else if (errors.length > 0) this.#scheduleRetry(uid, errors[0], failures + 1);
    this.#dispatch();
  }

  #scheduleRetry(uid: string, error: unknown, failures: number): void {
    const delayMs = Math.min(RETRY_MS_MIN * 2 ** (failures - 1), RETRY_MS_MAX);
    const timer = this.#options.clock.setTimeout(() => this.add([uid]), delayMs).unref();
    this.#retries.set(uid, { timer, failures });
    this.#options.onError(uid, error, failures);
  }
}
