/**
 * Checkpoints of the replicated state. They are made and restored by log entries, so every member does the same at the
 * same index.
 *
 *   keep      copies the small tables into one row of the table `lab`, with the revision of the key space and the remaining
 *             time of the leases, which the leader put into the entry
 *   restore   puts the small tables back and deletes what the key space has above that revision (Mvcc.rollBack)
 *
 * A restore therefore costs what was written since, not what the store holds. For Raft it is one more entry: term and
 * index go on. While a checkpoint exists, compactions above it are answered but remove nothing.
 *
 * The host repeats a request if it does not know its outcome, and the first copy may still be applied later. The
 * requests of one host process (a session) have ascending numbers, and a number that is not above the last one has no
 * effect. Checkpoints end with their session: the next leader releases them.
 *
 * Invariants: all records of a checkpoint's revision still exist. Membership belongs to Raft and never goes back.
 */
import { compareBytes, utf8Encode } from '../../base/bytes.js';
import { decode, encode, type Message, type MessageInput } from '../../wire/schema.js';
import type { Login } from '../auth/auth-store.js';
import type { Members } from '../membership/members.js';

/** The tables that a restore puts back. */
const tables = ['cluster', 'lease', 'alarm', 'auth', 'authUsers', 'authRoles'] as const;
type KeptTable = (typeof tables)[number] | 'members';

/** The part of the state store that checkpoints use. */
export interface CheckpointStorage {
  get(table: 'lab', key: Uint8Array): Uint8Array | undefined;
  put(table: KeptTable | 'lab', key: Uint8Array, value: Uint8Array): void;
  delete(table: KeptTable | 'lab', key: Uint8Array): void;
  list(table: KeptTable | 'lab'): [key: Uint8Array, value: Uint8Array][];
}

export interface KeySpaceRevisions {
  readonly revision: number;
  readonly compactRevision: number;
}

export interface Kept extends KeySpaceRevisions {
  readonly session: bigint;
  readonly number: number;
  /** The logins of that moment. A member that restarts loses them, as in etcd. */
  logins?: readonly Login[];
}

export interface Restored extends Kept {
  /** The remaining time of the leases in milliseconds. */
  readonly timesLeft: ReadonlyMap<bigint, number>;
}

/** The outcome of a request. */
export interface Outcome {
  readonly kept?: Kept;
  /** The small tables are restored; the caller has to restore the key space. */
  readonly restored?: Restored;
  readonly refusal?: string;
  /** The refusal is about a checkpoint that no longer exists, not about the members. */
  readonly isGone?: boolean;
}

type Request = Message<'kvorumpb.LabRequest'>;
export const HISTORY_KEY = utf8Encode('history');
const GONE: Outcome = {
  refusal: 'this checkpoint is gone: it was released, or an older one was restored',
  isGone: true,
};

/** For the log, when a compaction frees nothing or the store is full. */
export const HELD_COMPACTION_ADVICE =
  'a checkpoint holds back compaction; release it (checkpoint.release() or kvorum lab release) to free space';

export class Checkpoints {
  readonly #storage: CheckpointStorage;
  readonly #kept = new Map<string, Kept>();
  #history: Message<'kvorumpb.LabHistory'>;

  constructor(storage: CheckpointStorage) {
    this.#storage = storage;
    this.#history = decode('kvorumpb.LabHistory', storage.get('lab', HISTORY_KEY)?.slice() ?? new Uint8Array());
    for (const [key, value] of storage.list('lab')) {
      if (compareBytes(key, HISTORY_KEY) === 0) continue;
      const { session, number, revision, compact_revision } = decode('kvorumpb.Checkpoint', value);
      this.#add({ session, number, revision: Number(revision), compactRevision: Number(compact_revision) });
    }
  }

  /** Compactions above this revision may remove nothing. Infinite without checkpoints. */
  get holdsAbove(): number {
    return Math.min(...[...this.#kept.values()].map(({ compactRevision }) => compactRevision));
  }

  /** How often the state went back. */
  get restores(): number {
    return this.#history.restores;
  }

  /**
   * Names the present state in entries that a member proposes because of what it found there: they have no effect on
   * another state. Undefined while the state cannot go back, because releases without checkpoints may also read the
   * log.
   */
  get stateEpoch(): number | undefined {
    return this.#kept.size > 0 ? this.restores : undefined;
  }

  /** Whether there are checkpoints of host processes that have ended. */
  hasOthersThan(session: bigint): boolean {
    for (const kept of this.#kept.values()) if (kept.session !== session) return true;
    return false;
  }

  /** Applies a request. `now` are the revisions of the key space. */
  apply(request: Request, now: KeySpaceRevisions, members: Members): Outcome {
    const { session, number } = request;
    if (request.release_others !== undefined) {
      for (const kept of [...this.#kept.values()]) if (kept.session !== session) this.#release(kept);
      return {};
    }
    const isRepeated = session === this.#history.session && number <= this.#history.number;
    const target = request.keep !== undefined ? number : (request.restore ?? request.release ?? 0);
    const kept = this.#kept.get(nameOf({ session, number: target }));
    if (request.release !== undefined) {
      if (kept !== undefined) this.#release(kept);
      return {};
    }
    if (isRepeated) return kept === undefined ? GONE : { kept };
    if (request.keep !== undefined) {
      this.#record({ session, number });
      return { kept: this.#keep({ session, number, ...now }, request.lease_times) };
    }
    if (kept === undefined) return GONE;
    const timesLeft = this.#restore(kept, members);
    if (typeof timesLeft === 'string') return { refusal: timesLeft };
    this.#record({ session, number, restores: this.restores + 1 });
    return { kept, restored: { ...kept, timesLeft } };
  }

  #keep(kept: Kept, lease_times: Request['lease_times']): Kept {
    const copies = [...tables, 'members' as const].map(name => {
      return { name, rows: this.#storage.list(name).map(([key, value]) => ({ key, value })) };
    });
    const { compactRevision: compact_revision, ...numbers } = kept;
    const checkpoint = encode('kvorumpb.Checkpoint', { ...numbers, compact_revision, tables: copies, lease_times });
    this.#storage.put('lab', checkpointKey(kept), checkpoint);
    return this.#add(kept);
  }

  /**
   * Restores the small tables and returns the remaining time of the leases. If the members cannot be restored, returns the
   * reason and changes nothing.
   */
  #restore(kept: Kept, members: Members): Restored['timesLeft'] | string {
    const stored = this.#storage.get('lab', checkpointKey(kept))?.slice();
    const { tables: copies, lease_times: times } = decode('kvorumpb.Checkpoint', stored ?? new Uint8Array());
    const rowsOf = (table: KeptTable) => copies.find(({ name }) => name === table)?.rows ?? [];
    const refusal = members.restore(rowsOf('members').map(({ value }) => value));
    if (refusal !== undefined) return refusal;
    for (const table of tables) this.#putBack(table, rowsOf(table));
    // A restore only goes back: later checkpoints need records, or a compaction, that are about to be undone.
    for (const other of [...this.#kept.values()]) {
      if (other.revision > kept.revision || other.compactRevision > kept.compactRevision) this.#release(other);
    }
    return new Map(times?.ids.map((id, at) => [id, Number(times.left_ms[at])]));
  }

  #putBack(table: KeptTable, rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[]): void {
    const wanted = new Map(rows.map(row => [Buffer.from(row.key).toString('latin1'), row]));
    for (const [key, value] of this.#storage.list(table)) {
      const name = Buffer.from(key).toString('latin1');
      const former = wanted.get(name);
      if (former === undefined) this.#storage.delete(table, key);
      else if (compareBytes(former.value, value) === 0) wanted.delete(name);
    }
    for (const { key, value } of wanted.values()) this.#storage.put(table, key, value);
  }

  #add(kept: Kept): Kept {
    this.#kept.set(nameOf(kept), kept);
    return kept;
  }

  #release(kept: Kept): void {
    this.#kept.delete(nameOf(kept));
    this.#storage.delete('lab', checkpointKey(kept));
  }

  #record(news: MessageInput<'kvorumpb.LabHistory'>): void {
    const history = encode('kvorumpb.LabHistory', { ...this.#history, ...news });
    this.#storage.put('lab', HISTORY_KEY, history);
    this.#history = decode('kvorumpb.LabHistory', history);
  }
}

type Id = Pick<Kept, 'session' | 'number'>;

function nameOf({ session, number }: Id): string {
  return `${session} ${number}`;
}

/** Returns the key of a checkpoint in the table `lab`. */
export function checkpointKey(id: Id): Uint8Array {
  return utf8Encode(nameOf(id));
}
