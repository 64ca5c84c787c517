/** The recent occurrences of an event, such as the renewal of a lease. Pure. */

export const NEVER = Number.NEGATIVE_INFINITY;

/** Events within this time are one occurrence, so that a burst of requests does not look like a loop. */
const BURST_MS = 400;
/** Bounds the memory of a series, and still lets its longest recent interval stand for its jitter. */
const OCCURRENCES_MAX = 16;
/** Two rounds of requests to three members. Older requests say little about the members that the program uses now. */
const MEMBERS_MAX = 6;

export class Recurrence {
  /** The time of the last event. */
  lastMs = NEVER;
  /** The members that served the last events, oldest first. */
  readonly members: string[] = [];
  readonly #timesMs: number[] = [];

  add(atMs: number, member?: string): void {
    this.lastMs = Math.max(this.lastMs, atMs);
    if (member !== undefined && this.members.push(member) > MEMBERS_MAX) this.members.shift();
    if (atMs - (this.#timesMs.at(-1) ?? NEVER) < BURST_MS) return;
    if (this.#timesMs.push(atMs) > OCCURRENCES_MAX) this.#timesMs.shift();
  }

  get hasOccurred(): boolean {
    return this.lastMs !== NEVER;
  }

  /** Returns the times between the occurrences from `sinceMs` on. */
  listIntervalsMs(sinceMs = NEVER): number[] {
    const timesMs = this.#timesMs.filter(atMs => atMs >= sinceMs);
    return timesMs.slice(1).map((atMs, at) => atMs - (timesMs[at] as number));
  }
}
