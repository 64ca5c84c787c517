/** The latest faults of a run, for the report of a failure. */
import type { VirtualTime } from './time.js';

const ENTRIES_MAX = 10;

export class FaultLog {
  readonly #time: VirtualTime;
  readonly #entries: string[] = [];

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** The entries, oldest first. */
  get recent(): readonly string[] {
    return [...this.#entries];
  }

  /** Records that a fault began or ended now. */
  record(event: string): void {
    this.#entries.push(`${formatSeconds(this.#time.nowMs)} s: ${event}`);
    if (this.#entries.length > ENTRIES_MAX) this.#entries.shift();
  }
}

/** Formats a virtual time as in a trace. */
export function formatSeconds(timeMs: number): string {
  return (timeMs / 1_000).toFixed(3);
}
