/** Repeats the user's probe in the background during one step of a trial. */
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { Activity } from './activity.js';
import type { ProbeState } from './expectations/probe.js';
import type { ShellResult } from './shell.js';

type RunProbe = (signal: AbortSignal) => Promise<ShellResult>;

/** Leaves CPU time for the service and the cluster, while ten runs still take only about a second. */
const PAUSE_MS = 100;
/** Fewer attempts give a service that fails at random fewer chances of a lucky series. */
const PAUSE_AFTER_FAILURE_MS = 500;

export class ProbeLoop implements ProbeState {
  runs = 0;
  failures = 0;
  successes = 0;
  successesWithRequest = 0;
  streakStartMs: number | undefined;
  idleSinceMs: number | undefined = realClock.nowMs();
  failure: string | undefined;
  lastLines: readonly string[] = [];
  readonly #activity: Pick<Activity, 'requestCount'>;
  readonly #stopped = new AbortController();
  readonly #finished: Promise<void>;

  /** The loop starts a run only while `isNeeded` returns true. */
  constructor(run: RunProbe, isNeeded: (state: ProbeState) => boolean, activity: Pick<Activity, 'requestCount'>) {
    this.#activity = activity;
    // Only the stop rejects.
    this.#finished = this.#repeat(run, isNeeded).catch(() => {});
  }

  /** Stops the loop and its current run. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    return this.#finished;
  }

  async #repeat(run: RunProbe, isNeeded: (state: ProbeState) => boolean): Promise<never> {
    const { signal } = this.#stopped;
    for (;;) {
      const hasJustFailed = this.failure !== undefined && this.successes === 0;
      await sleep(realClock, hasJustFailed ? PAUSE_AFTER_FAILURE_MS : PAUSE_MS, { signal });
      if (!isNeeded(this)) continue;
      this.idleSinceMs = undefined;
      this.streakStartMs ??= realClock.nowMs();
      const { requestCount } = this.#activity;
      const result = await run(signal).catch(({ message }) => ({
        failure: `could not be run: ${message}`,
        lastLines: [],
      }));
      signal.throwIfAborted();
      this.#record(result, this.#activity.requestCount > requestCount);
    }
  }

  #record({ failure, lastLines }: ShellResult, hadRequest: boolean): void {
    this.idleSinceMs = realClock.nowMs();
    this.runs += 1;
    this.successes += 1;
    if (hadRequest) this.successesWithRequest += 1;
    if (failure === undefined) return;
    this.failures += 1;
    this.successes = 0;
    this.successesWithRequest = 0;
    this.streakStartMs = undefined;
    this.failure = failure;
    this.lastLines = lastLines;
  }
}
