/**
 * A test member around the real Raft core: an in-memory log, a state machine that hashes what it applies, and the loop
 * from types.ts, which can be made to crash at every step.
 *
 * As in the real member, the saved state lags behind the log: a restart begins at the last saved state and replays.
 */
import { assert } from '../../../../src/base/assert.js';
import { decodeConfChange } from '../../../../src/member/raft/conf-change-codec.js';
import { Raft } from '../../../../src/member/raft/raft.js';
import {
  type ConfChange,
  type ConfState,
  type Entry,
  EntryType,
  type MemberId,
  type Message,
  MessageType,
  type RaftOptions,
  type ReadState,
  type Ready,
  type SnapshotMetadata,
} from '../../../../src/member/raft/types.js';
import { MemoryLog } from './memory-log.js';

/** The complete state of the state machine: the applied index, a hash of all applied entries, and the configuration. */
export interface MachineState {
  readonly index: number;
  readonly digest: number;
  readonly confState: ConfState;
}

/** A message and, for a MsgSnap, the state that accompanies it. */
export interface Envelope {
  readonly message: Message;
  readonly state: MachineState | undefined;
}

/** The point in the loop at which the member crashes. */
export const CrashPoint = {
  BeforePersist: 0,
  AfterInstall: 1,
  AfterPersist: 2,
  BeforeApply: 3,
  BeforeAdvance: 4,
} as const;
export type CrashPoint = (typeof CrashPoint)[keyof typeof CrashPoint];

export interface MemberEvents {
  send(envelope: Envelope): void;
  ready?(ready: Ready): void;
  applied?(entry: Entry, state: MachineState): void;
  configured?(confState: ConfState, change: ConfChange): void;
  installed?(snapshot: SnapshotMetadata, state: MachineState): void;
  read?(read: ReadState): void;
}

export type MemberSettings = Omit<RaftOptions, 'id' | 'storage' | 'appliedIndex' | 'confState' | 'uncertainTerm'>;

export class TestMember {
  readonly id: MemberId;
  readonly log = new MemoryLog();
  raft: Raft;
  state: MachineState;
  readonly #settings: MemberSettings;
  readonly #events: MemberEvents;
  /** The state that a restart loads. */
  #savedState: MachineState;
  /** The state that belongs to the log's snapshot. */
  #snapshotState: MachineState;
  readonly #receivedStates = new Map<number, MachineState>();

  constructor(
    id: MemberId,
    settings: MemberSettings,
    events: MemberEvents,
    state: MachineState,
    prepare: (log: MemoryLog) => void,
  ) {
    this.id = id;
    this.#settings = settings;
    this.#events = events;
    this.state = state;
    this.#savedState = state;
    this.#snapshotState = state;
    prepare(this.log);
    this.raft = this.#boot();
  }

  receive(envelope: Envelope): void {
    if (envelope.state !== undefined) this.#receivedStates.set(envelope.state.index, envelope.state);
    this.raft.step(envelope.message);
  }

  /** Runs one round of the loop. Returns false if the member crashed at `crashPoint`. */
  processReady(crashPoint?: CrashPoint): boolean {
    const ready = this.raft.ready();
    this.#events.ready?.(ready);
    this.log.uncertainTerm = this.raft.uncertainTerm;
    this.#send(ready.sendNow);
    if (crashPoint === CrashPoint.BeforePersist) return false;
    if (ready.snapshot !== undefined) this.#install(ready.snapshot);
    if (crashPoint === CrashPoint.AfterInstall) return false;
    this.log.append(ready.entries, ready.hardState, ready.mustSync);
    if (crashPoint === CrashPoint.AfterPersist) return false;
    this.#send(ready.sendAfterPersist);
    if (crashPoint === CrashPoint.BeforeApply) return false;
    for (const entry of ready.committedEntries) this.#apply(entry);
    for (const read of ready.readStates) this.#events.read?.(read);
    if (crashPoint === CrashPoint.BeforeAdvance) return false;
    this.raft.advance(ready);
    return true;
  }

  /** Persists the current state. */
  saveState(): void {
    this.#savedState = this.state;
  }

  /** Snapshots the state and drops the log up to `index` or as far as it is applied. */
  compact(index: number): void {
    assert(index <= this.state.index, 'only applied entries can be compacted', { index, applied: this.state.index });
    this.saveState();
    this.#snapshotState = this.state;
    // The snapshot is the current state; the log keeps the entries after `index`.
    this.log.compact(index, this.state.confState);
  }

  /** Makes the next restart lose the last log record. Returns whether that is possible. */
  loseLastRecord(): boolean {
    return this.log.loseLastRecord(this.#savedState.index);
  }

  /** Discards all volatile state, as a crash does, and restarts. */
  restart(): void {
    this.log.loseUnsynced();
    this.state = this.#savedState;
    this.#receivedStates.clear();
    this.raft = this.#boot();
  }

  #boot(): Raft {
    return new Raft({
      ...this.#settings,
      id: this.id,
      storage: this.log,
      appliedIndex: this.state.index,
      confState: this.state.confState,
      uncertainTerm: this.log.uncertainTerm,
    });
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type !== MessageType.Snap) this.#events.send({ message, state: undefined });
      else this.#events.send(this.#withState(message));
    }
  }

  /** Attaches the state to a MsgSnap. If it is newer than the snapshot that Raft requested, updates the metadata. */
  #withState(message: Message): Envelope {
    const state = this.#snapshotState;
    const { confState, index } = state;
    const term = this.log.term(index);
    assert(term !== undefined && message.snapshot !== undefined, 'snapshot index must be in the log', { index });
    assert(index >= message.snapshot.index, 'state must not be older than the snapshot', { index });
    return { message: { ...message, snapshot: { index, term, confState } }, state };
  }

  #install(snapshot: SnapshotMetadata): void {
    const state = this.#receivedStates.get(snapshot.index);
    assert(state !== undefined, 'snapshot must come with its state');
    this.#receivedStates.clear();
    this.log.installSnapshot(snapshot);
    this.state = state;
    this.#savedState = state;
    this.#snapshotState = state;
    this.#events.installed?.(snapshot, state);
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.state.index + 1, 'entries must be applied in order', { index: entry.index });
    let { confState } = this.state;
    if (entry.type !== EntryType.Normal) {
      const decoded = decodeConfChange(entry);
      assert(decoded !== undefined, 'conf change in the log must be decodable');
      confState = this.raft.applyConfChange(decoded.change);
      this.log.setConfState(confState);
      this.#events.configured?.(confState, decoded.change);
    }
    this.state = { index: entry.index, digest: digest(this.state.digest, entry), confState };
    this.#events.applied?.(entry, this.state);
  }
}

/** A hash chain over everything applied: equal digests at an index mean equal histories (I3, I5). */
export function digest(previous: number, entry: Entry): number {
  let hash = Math.imul(previous ^ entry.index, 0x01000193) ^ Math.imul(entry.term, 0x9e3779b1) ^ entry.type;
  for (const byte of entry.data) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
