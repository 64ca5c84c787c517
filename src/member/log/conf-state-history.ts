/**
 * The configurations that a restart may need: the one in effect at the compacted index and every later
 * one, each with the index of its entry. The state store may be several of them behind the log.
 *
 * Invariants: the list is never empty, its indexes ascend, and it is immutable: every change returns a new list.
 */
import type { ConfState } from '../raft/types.js';
import type { IndexedConfState } from './log-environment.js';

export type ConfStateHistory = readonly IndexedConfState[];

/** The configuration in effect at `index`. */
export function confStateAt(history: ConfStateHistory, index: number): ConfState {
  let found = history[0]!;
  for (const candidate of history) {
    if (candidate.index <= index) found = candidate;
  }
  return found.confState;
}

/** Adds a configuration. If its entry is known, it was replayed and changes nothing. */
export function withConfState(history: ConfStateHistory, added: IndexedConfState): ConfStateHistory {
  return added.index <= history[history.length - 1]!.index ? history : [...history, added];
}

/** Drops the configurations that no restart at `index` or later can need. */
export function confStatesFrom(history: ConfStateHistory, index: number): ConfStateHistory {
  return history.filter((_, at) => at === history.length - 1 || history[at + 1]!.index > index);
}

/** Drops the configurations of entries after `index`, which will be applied again. */
export function confStatesUpTo(history: ConfStateHistory, index: number): ConfStateHistory {
  return history.filter((state, at) => at === 0 || state.index <= index);
}
