/**
 * Cluster events for `GET /lab/events`. The state is polled only while there are subscribers.
 *
 *     state    the complete state: on subscription, and after a change at most four times per second, or
 *              at once before a `lab` event
 *     raft     a vote or a role change, immediately
 *     lab      an action from any client: `begun`, then `done` or `failed`
 *     writes   write statistics, once per second; their absence shows that the process is frozen
 *     metrics  the other statistics, after each `writes`; both come from metrics-history.ts
 */
import { isDeepStrictEqual } from 'node:util';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import type { ClusterState, LabEventListener, LabEvents, MemberState, RaftEvent } from './responses.js';

/** Interval at which shared memory is polled. */
const POLL_INTERVAL_MS = 50;
/** Minimum interval between state events, except after a vote or a role change, and before a `lab` event. */
const STATE_INTERVAL_MS = 250;

export class Events {
  readonly #state: () => ClusterState;
  readonly #listeners = new Set<LabEventListener>();
  #timer: Timer | undefined;
  #lastState: ClusterState | undefined;
  #lastStateMs = 0;
  #members = new Map<string, MemberState>();

  constructor(state: () => ClusterState) {
    this.#state = state;
  }

  /** Sends the current state and all later events to `send`. Returns a function that unsubscribes. */
  subscribe(send: LabEventListener): () => void {
    const state = this.#state();
    if (this.#listeners.size === 0) this.#startPolling(state);
    this.#listeners.add(send);
    send('state', state);
    return () => {
      this.#listeners.delete(send);
      if (this.#listeners.size === 0) this.close();
    };
  }

  emit<Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]): void {
    // A recording must know the state in which an action began, however soon it follows the previous one.
    if (event === 'lab' && this.#listeners.size > 0) this.#poll(true);
    for (const send of this.#listeners) send(event, data);
  }

  close(): void {
    this.#timer?.close();
    this.#timer = undefined;
  }

  #startPolling(state: ClusterState): void {
    this.#lastState = state;
    this.#members = new Map(state.members.map(member => [member.name, member]));
    this.#timer ??= realClock.setInterval(() => this.#poll(), POLL_INTERVAL_MS).unref();
  }

  #poll(isRequired = false): void {
    const state = this.#state();
    const isUrgent = this.#emitRaftEvents(state) || isRequired;
    const nowMs = realClock.nowMs();
    if (!isUrgent && nowMs - this.#lastStateMs < STATE_INTERVAL_MS) return;
    if (isDeepStrictEqual(state, this.#lastState)) return;
    this.#lastState = state;
    this.#lastStateMs = nowMs;
    this.emit('state', state);
  }

  /** Emits an event for each new vote and role change. Returns true if there was one. */
  #emitRaftEvents({ members }: ClusterState): boolean {
    let changed = false;
    const emit = (data: Omit<RaftEvent, 'at'>): void => {
      changed = true;
      this.emit('raft', { at: realClock.wallMs(), ...data });
    };
    for (const member of members) {
      const { name, role, state, term, vote, voteTerm } = member;
      const previous = this.#members.get(name);
      this.#members.set(name, member);
      if (previous === undefined) continue;
      const hasVoted = vote !== null && (vote !== previous.vote || voteTerm !== previous.voteTerm);
      if (hasVoted) emit({ type: 'vote', member: name, for: vote, term: voteTerm });
      if (role !== previous.role || state !== previous.state) emit({ type: 'role', member: name, role, state, term });
    }
    return changed;
  }
}
