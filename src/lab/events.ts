/**
 * What happens in the cluster, for `GET /lab/events`: looked for in shared memory while somebody listens, and not at all
 * while nobody does.
 *
 *     state    at the beginning, and when something has changed, at most four a second; always whole
 *     raft     a vote or a change of roles, as it happens
 *     lab      a verb, whoever sent it: begun, then done or failed
 *     writes   once a second, while somebody leads
 */
import { isDeepStrictEqual } from 'node:util';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import type { ClusterState, MemberState } from './state.js';
import type { Writes } from './writes.js';

/** How often the cells are looked at, and how often a state is told at most. */
const lookMs = 50;
const stateMs = 250;
const writesMs = 1_000;

export type Send = (event: string, data: unknown) => void;

export class Events {
  readonly #state: () => ClusterState;
  readonly #writes: () => Writes | undefined;
  readonly #listeners = new Set<Send>();
  #timer: Timer | undefined;
  #told: ClusterState | undefined;
  #toldMs = 0;
  #writesMs = 0;
  #members = new Map<string, MemberState>();

  constructor(state: () => ClusterState, writes: () => Writes | undefined) {
    this.#state = state;
    this.#writes = writes;
  }

  /** Tells `send` everything from now on, until the returned function is called. */
  subscribe(send: Send): () => void {
    const state = this.#state();
    if (this.#listeners.size === 0) this.#begin(state);
    this.#listeners.add(send);
    send('state', state);
    return () => {
      this.#listeners.delete(send);
      if (this.#listeners.size === 0) this.close();
    };
  }

  tell(event: string, data: unknown): void {
    for (const send of this.#listeners) send(event, data);
  }

  close(): void {
    this.#timer?.close();
    this.#timer = undefined;
  }

  #begin(state: ClusterState): void {
    this.#told = state;
    // The first figures need a second to compare with.
    this.#writes();
    this.#writesMs = realClock.nowMs();
    this.#members = new Map(state.members.map(member => [member.name, member]));
    this.#timer ??= realClock.setInterval(() => this.#look(), lookMs).unref();
  }

  #look(): void {
    const state = this.#state();
    const isUrgent = this.#tellRaft(state);
    const nowMs = realClock.nowMs();
    if (nowMs - this.#writesMs >= writesMs) {
      this.#writesMs = nowMs;
      const writes = this.#writes();
      if (writes !== undefined) this.tell('writes', writes);
    }
    if (!isUrgent && nowMs - this.#toldMs < stateMs) return;
    if (isDeepStrictEqual(state, this.#told)) return;
    this.#told = state;
    this.#toldMs = nowMs;
    this.tell('state', state);
  }

  /** Votes and roles that changed; whether there were any. */
  #tellRaft({ members }: ClusterState): boolean {
    let changed = false;
    const tell = (data: object): void => {
      changed = true;
      this.tell('raft', { at: realClock.wallMs(), ...data });
    };
    for (const member of members) {
      const { name, role, state, term, vote, voteTerm } = member;
      const before = this.#members.get(name);
      this.#members.set(name, member);
      if (before === undefined) continue;
      const hasVoted = vote !== null && (vote !== before.vote || voteTerm !== before.voteTerm);
      if (hasVoted) tell({ type: 'vote', member: name, for: vote, term: voteTerm });
      if (role !== before.role || state !== before.state) tell({ type: 'role', member: name, role, state, term });
    }
    return changed;
  }
}
