import { EventEmitter } from 'node:events';
import type { Store } from './store';

/** Time after which the job of a crashed or disconnected worker becomes available again. */
export const CLAIM_TTL_SECONDS = 300;
/** Delay before the next attempt, after an empty queue or a failure. */
export const POLL_INTERVAL_MS = 60_000;

/** Computes the result of a job. */
export type Handler = (payload: string) => string | Promise<string>;
/** The outcome of an attempt. `lost`: the claim expired while the handler ran, so its result was discarded. */
export type Outcome = 'done' | 'idle' | 'lost';

/**
 * Turns `jobs/ID` into `results/ID`. While the handler runs, `claims/ID` excludes other workers. The claim is attached
 * to a lease, so a job may run more than once, but only one result is stored.
 */
export class Worker extends EventEmitter<Record<Outcome, []> & { failed: [error: unknown] }> {
  readonly #store: Store;
  readonly #handler: Handler;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  constructor(store: Store, handler: Handler) {
    super();
    this.#store = store;
    this.#handler = handler;
  }

  /** Runs jobs until `stop()`. Emits the outcome of each attempt, or `failed`. */
  start(): void {
    this.runOnce().then(
      outcome => {
        this.#schedule(outcome === 'idle' ? POLL_INTERVAL_MS : 0);
        this.emit(outcome);
      },
      error => {
        this.#schedule(POLL_INTERVAL_MS);
        this.emit('failed', error);
      },
    );
  }

  /** Stops polling for good. A running job is completed. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  /** Runs the first job that has no claim. If the handler throws, the job stays in the queue. */
  async runOnce(): Promise<Outcome> {
    const jobs = Object.entries(await this.#store.list('jobs/'));
    if (jobs.length === 0) return 'idle';
    const lease = await this.#store.grantLease(CLAIM_TTL_SECONDS);
    try {
      for (const [job, payload] of jobs) {
        const id = job.slice('jobs/'.length);
        const claim = { [`claims/${id}`]: lease.id };
        const available = { [job]: payload, [`claims/${id}`]: null };
        if (!(await this.#store.commit({ expect: available, put: claim, lease }))) continue;
        const result = { [`results/${id}`]: await this.#handler(payload) };
        return (await this.#store.commit({ expect: claim, put: result, delete: [job] })) ? 'done' : 'lost';
      }
      return 'idle';
    } finally {
      // A lease that cannot be revoked has expired, or will.
      await lease.revoke().catch(() => {});
    }
  }

  #schedule(delayMs: number): void {
    if (!this.#stopped) this.#timer = setTimeout(() => this.start(), delayMs);
  }
}
