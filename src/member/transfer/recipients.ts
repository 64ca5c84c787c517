/**
 * Tracks the followers that have received a snapshot and still need the entries written during its transfer. If the
 * leader compacted those, a follower would need one snapshot after another for as long as a high load lasts.
 *
 * Invariant: a follower holds back compaction only while its lag shrinks, so the log stays bounded.
 */
import { ProgressState } from '../raft/progress.js';
import type { RaftStatus } from '../raft/raft-status.js';
import type { MemberId } from '../raft/types.js';

/** Time in which a follower must reduce its lag. */
const CHECK_INTERVAL_MS = 5_000;

export class SnapshotRecipients {
  readonly #retainedEntries: number;
  /** The lag of each follower at its last check, and the time of its next one. */
  readonly #checks = new Map<MemberId, { readonly lag: number; readonly nextMs: number }>();

  /** `retainedEntries` is the number of entries that every log compaction retains. */
  constructor(retainedEntries: number) {
    this.#retainedEntries = retainedEntries;
  }

  /** Records that a follower has acknowledged a whole snapshot. */
  add(id: MemberId): void {
    this.#checks.set(id, { lag: Number.POSITIVE_INFINITY, nextMs: Number.NEGATIVE_INFINITY });
  }

  /** Returns whether any of the followers is still catching up, and forgets the others. */
  areCatchingUp(raft: { readonly status: Pick<RaftStatus, 'committed' | 'progress'> }, nowMs: number): boolean {
    if (this.#checks.size === 0) return false;
    const { committed, progress } = raft.status;
    for (const [id, check] of this.#checks) {
      // Undefined if the follower was removed, or this member no longer leads.
      const follower = progress.find(each => each.id === id);
      // Until the first append succeeds, `match` is from before the snapshot.
      const position = follower?.state === ProgressState.Probe ? follower.next - 1 : follower?.match;
      const lag = committed - (position ?? committed);
      const isDue = nowMs >= check.nextMs;
      if (lag <= this.#retainedEntries || (isDue && lag >= check.lag)) this.#checks.delete(id);
      else if (isDue) this.#checks.set(id, { lag, nextMs: nowMs + CHECK_INTERVAL_MS });
    }
    return this.#checks.size > 0;
  }
}
