/**
 * Checkpoints of the replicated state. Log entries create and restore them, so every member does so at the same index.
 *
 *   keep      copies the small tables into one row of the table `checkpoints`, with the revision of the key space and the
 *             remaining time of the leases, which the leader put into the entry
 *   restore   restores the small tables and deletes all records above that revision (Mvcc.rollBack)
 *
 * The cost of a restore is therefore proportional to the writes since, not to the size of the store. For Raft it is an
 * ordinary entry: term and index keep increasing. While a checkpoint exists, compactions above it succeed but remove
 * nothing.
 *
 * A provisional checkpoint holds back no compaction. Instead, the host keeps a copy of its records, and puts it into
 * the entry of a restore that follows a compaction. If the records are too large for a copy, such a restore fails, and
 * the first successful restore makes the checkpoint an ordinary one.
 *
 * The host retries a request whose outcome is unknown, and the first copy may still be applied later. The requests of
 * one host process (a session) have ascending numbers, and a number that is not above the last one has no effect.
 * Checkpoints expire with their session: the next leader releases them.
 *
 * Only this file decides which checkpoints survive a restore. Every response lists them for the host. Members
 * replay restores from the logs of earlier releases, so that rule must not change.
 *
 * Invariants: all records of a restored checkpoint's revision still exist, or are in the entry. Membership belongs to
 * Raft and is never rolled back.
 */
import { compareBytes, utf8Encode } from '../base/bytes.js';
import { BODY_BYTES_MAX } from '../transport/layout.js';
import { decode, encode, type Message, type MessageInput } from '../wire/schema.js';
import type { Login } from './auth/auth-store.js';
import type { Members } from './membership/members.js';

/** The tables that a restore rolls back. */
const RESTORED_TABLES = ['cluster', 'lease', 'alarm', 'auth', 'authUsers', 'authRoles'] as const;
type CheckpointTable = (typeof RESTORED_TABLES)[number] | 'members';

/** The part of the state store that checkpoints use. */
interface CheckpointStorage {
  get(table: 'checkpoints', key: Uint8Array): Uint8Array | undefined;
  put(table: CheckpointTable | 'checkpoints', key: Uint8Array, value: Uint8Array): void;
  delete(table: CheckpointTable | 'checkpoints', key: Uint8Array): void;
  list(table: CheckpointTable | 'checkpoints'): [key: Uint8Array, value: Uint8Array][];
}

interface KeySpaceRevisions {
  readonly revision: number;
  readonly compactRevision: number;
}

interface Checkpoint extends KeySpaceRevisions {
  readonly session: bigint;
  readonly number: number;
  isProvisional: boolean;
  /** The logins at the time of the checkpoint. A member loses them when it restarts, as in etcd. */
  logins?: readonly Login[];
}

export interface RestoredCheckpoint extends Checkpoint {
  /** The remaining time of the leases in milliseconds. */
  readonly timesLeft: ReadonlyMap<bigint, number>;
  /** Set if the key space must be replaced with this copy, because a compaction may have removed its records. */
  readonly copy: Uint8Array | undefined;
}

/** The outcome of a request. */
interface Outcome {
  readonly checkpoint?: Checkpoint;
  /** Set after a restore of the small tables. The caller must roll back the key space. */
  readonly restored?: RestoredCheckpoint;
  readonly rejection?: string;
  /** Whether the request was rejected because the checkpoint no longer exists, not because of the membership. */
  readonly isGone?: boolean;
  readonly needsCopy?: boolean;
}

type Request = Message<'kvorumpb.HostRequest'>;
type CheckpointRow = Message<'kvorumpb.Checkpoint'>;
export const HISTORY_KEY = utf8Encode('history');
const GONE: Outcome = {
  rejection: 'this checkpoint is gone: it was released, or an older one was restored',
  isGone: true,
};
const COMPACTED: Outcome = {
  rejection: 'the state at the start is too large for a copy, and was compacted; reset once before the first test',
  isGone: true,
};
const TOO_LARGE: Outcome = {
  rejection: 'the users, roles and leases are too large for a checkpoint; delete some, or save a snapshot instead',
};
/** The tags and lengths of a row, and the id and remaining time of a lease. */
const ROW_OVERHEAD_BYTES = 40;

/** Log message for a compaction that frees nothing, or for a full store. */
export const HELD_COMPACTION_ADVICE =
  'a checkpoint holds back compaction; release it (checkpoint.release() or kvorum lab release) to free space';

export class Checkpoints {
  readonly #storage: CheckpointStorage;
  readonly #checkpoints = new Map<string, Checkpoint>();
  #history: Message<'kvorumpb.CheckpointHistory'>;

  constructor(storage: CheckpointStorage) {
    this.#storage = storage;
    this.#history = decode(
      'kvorumpb.CheckpointHistory',
      storage.get('checkpoints', HISTORY_KEY)?.slice() ?? new Uint8Array(),
    );
    for (const [key, value] of storage.list('checkpoints')) {
      if (compareBytes(key, HISTORY_KEY) === 0) continue;
      const { session, number, revision, compact_revision, is_provisional } = decode('kvorumpb.Checkpoint', value);
      const revisions = { revision: Number(revision), compactRevision: Number(compact_revision) };
      this.#add({ session, number, ...revisions, isProvisional: is_provisional });
    }
  }

  /** Compactions above this revision may remove nothing. Infinite without checkpoints. */
  get holdsAbove(): number {
    const holding = [...this.#checkpoints.values()].filter(({ isProvisional }) => !isProvisional);
    return Math.min(...holding.map(({ compactRevision }) => compactRevision));
  }

  /** Number of restores so far. */
  get restores(): number {
    return this.#history.restores;
  }

  /**
   * Identifies the current state in entries that a member proposes based on that state, so that they have no effect
   * after a restore. Undefined while there is no checkpoint, because releases without checkpoint support may also read
   * the log.
   */
  get stateEpoch(): number | undefined {
    return this.#checkpoints.size > 0 ? this.restores : undefined;
  }

  /** Returns the numbers of the checkpoints of one host process. */
  list(session: bigint): number[] {
    return [...this.#checkpoints.values()].filter(each => each.session === session).map(({ number }) => number);
  }

  /** Whether there are checkpoints of host processes other than `session`. */
  hasOthersThan(session: bigint): boolean {
    for (const checkpoint of this.#checkpoints.values()) if (checkpoint.session !== session) return true;
    return false;
  }

  /** Applies a request. `now` has the current revisions of the key space. */
  apply(request: Request, now: KeySpaceRevisions, members: Members): Outcome {
    const { session, number } = request;
    if (request.release_others !== undefined) {
      for (const checkpoint of [...this.#checkpoints.values()])
        if (checkpoint.session !== session) this.#release(checkpoint);
      return {};
    }
    const isRepeated = session === this.#history.session && number <= this.#history.number;
    const target =
      request.keep !== undefined ? number : (request.restore ?? request.release ?? request.check_restore ?? 0);
    const checkpoint = this.#checkpoints.get(nameOf({ session, number: target }));
    if (request.release !== undefined) {
      if (checkpoint !== undefined) this.#release(checkpoint);
      return {};
    }
    if (isRepeated) return checkpoint === undefined ? GONE : { checkpoint };
    if (request.keep !== undefined) {
      const wanted = Number(request.backdate_to) || now.revision;
      const revision = Math.min(Math.max(wanted, now.compactRevision), now.revision);
      const created = this.#create(
        { session, number, ...now, revision, isProvisional: request.is_provisional },
        request.lease_times,
      );
      if (created === undefined) return TOO_LARGE;
      this.#record({ session, number });
      return { checkpoint: created };
    }
    if (checkpoint === undefined) return GONE;
    const isCompacted = checkpoint.isProvisional && now.compactRevision > checkpoint.compactRevision;
    if (isCompacted && !request.has_copy) return COMPACTED;
    const stored = this.#storage.get('checkpoints', checkpointKey(checkpoint))?.slice();
    const row = decode('kvorumpb.Checkpoint', stored ?? new Uint8Array());
    const savedMembers = rowsOf(row, 'members').map(({ value }) => value);
    const rejection = members.findRestoreConflict(savedMembers);
    if (rejection !== undefined) return { rejection };
    if (request.check_restore !== undefined) return {};
    // An ordinary checkpoint that has retained the records may also need older ones, which the copy lacks.
    const needsCopy = isCompacted && this.holdsAbove > checkpoint.compactRevision;
    if (needsCopy && request.copy === undefined) return { needsCopy };
    members.restore(savedMembers);
    const timesLeft = this.#restore(checkpoint, row, request.has_copy);
    this.#record({ session, number, restores: this.restores + 1 });
    return { checkpoint, restored: { ...checkpoint, timesLeft, copy: needsCopy ? request.copy : undefined } };
  }

  /** Stores a checkpoint. Returns undefined if a snapshot could not transfer its row. */
  #create(checkpoint: Checkpoint, lease_times: Request['lease_times']): Checkpoint | undefined {
    const copies = [...RESTORED_TABLES, 'members' as const].map(name => {
      return { name, rows: this.#storage.list(name).map(([key, value]) => ({ key, value })) };
    });
    const rows = copies.flatMap(table => table.rows);
    const bytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length + ROW_OVERHEAD_BYTES, 0);
    if (bytes > BODY_BYTES_MAX) return undefined;
    const { compactRevision: compact_revision, isProvisional: is_provisional, ...numbers } = checkpoint;
    const row = { ...numbers, compact_revision, is_provisional, tables: copies, lease_times };
    this.#storage.put('checkpoints', checkpointKey(checkpoint), encode('kvorumpb.Checkpoint', row));
    return this.#add(checkpoint);
  }

  /** Restores the small tables and returns the remaining time of the leases. */
  #restore(checkpoint: Checkpoint, row: CheckpointRow, hasCopy: boolean): RestoredCheckpoint['timesLeft'] {
    const { lease_times: times } = row;
    for (const table of RESTORED_TABLES) this.#restoreTable(table, rowsOf(row, table));
    if (checkpoint.isProvisional && !hasCopy) {
      checkpoint.isProvisional = false;
      this.#storage.put(
        'checkpoints',
        checkpointKey(checkpoint),
        encode('kvorumpb.Checkpoint', { ...row, is_provisional: false }),
      );
    }
    // Release later checkpoints: they depend on records, or a compaction, that are about to be undone.
    for (const other of [...this.#checkpoints.values()]) {
      if (other.revision > checkpoint.revision || other.compactRevision > checkpoint.compactRevision)
        this.#release(other);
    }
    return new Map(times?.ids.map((id, at) => [id, Number(times.left_ms[at])]));
  }

  #restoreTable(
    table: CheckpointTable,
    rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[],
  ): void {
    const wanted = new Map(rows.map(row => [Buffer.from(row.key).toString('latin1'), row]));
    for (const [key, value] of this.#storage.list(table)) {
      const name = Buffer.from(key).toString('latin1');
      const saved = wanted.get(name);
      if (saved === undefined) this.#storage.delete(table, key);
      else if (compareBytes(saved.value, value) === 0) wanted.delete(name);
    }
    for (const { key, value } of wanted.values()) this.#storage.put(table, key, value);
  }

  #add(checkpoint: Checkpoint): Checkpoint {
    this.#checkpoints.set(nameOf(checkpoint), checkpoint);
    return checkpoint;
  }

  #release(checkpoint: Checkpoint): void {
    this.#checkpoints.delete(nameOf(checkpoint));
    this.#storage.delete('checkpoints', checkpointKey(checkpoint));
  }

  #record(update: MessageInput<'kvorumpb.CheckpointHistory'>): void {
    const history = encode('kvorumpb.CheckpointHistory', { ...this.#history, ...update });
    this.#storage.put('checkpoints', HISTORY_KEY, history);
    this.#history = decode('kvorumpb.CheckpointHistory', history);
  }
}

function rowsOf({ tables }: CheckpointRow, table: CheckpointTable) {
  return tables.find(({ name }) => name === table)?.rows ?? [];
}

type CheckpointId = Pick<Checkpoint, 'session' | 'number'>;

function nameOf({ session, number }: CheckpointId): string {
  return `${session} ${number}`;
}

/** Returns the key of a checkpoint in the table `checkpoints`. */
export function checkpointKey(id: CheckpointId): Uint8Array {
  return utf8Encode(nameOf(id));
}
