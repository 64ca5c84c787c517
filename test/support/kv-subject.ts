/**
 * Drives an applier as a member does: writes are validated, appended to a log and applied, and reads run directly.
 *
 * The log survives crashes, so entries that the state store lost are applied again, as after a restart.
 */
import assert from 'node:assert/strict';
import { Applier, type ApplierStorage } from '../../src/member/apply/applier.js';
import { checkDeleteRange, checkPut, checkRange, checkTxn, isReadOnly } from '../../src/member/apply/check.js';
import type { ReadChunk } from '../../src/member/apply/reader.js';
import type { Reply } from '../../src/member/apply/reply.js';
import type { KvHash } from '../../src/member/mvcc/hash.js';
import type { Entry } from '../../src/member/raft/types.js';
import {
  decodeInternalRequest,
  encodeInternalRequest,
  InternalField,
  newInternalRequest,
  type RequestIdentity,
} from '../../src/wire/internal.js';
import { decodeDeleteRangeRequest, decodePutRequest, decodeRangeRequest } from '../../src/wire/kv.js';
import { encodeLeaseRecord, leaseKey } from '../../src/wire/lease-record.js';
import { decodeTxnRequest } from '../../src/wire/txn.js';
import { decodeMessage } from './messages.js';

export interface SubjectStore extends ApplierStorage {
  readonly appliedIndex: number;
  commit(): void;
}

export interface SubjectOptions {
  /** Leases that exist from the start, without a log entry that grants them. */
  readonly leases?: readonly bigint[];
  readonly quotaBackendBytes?: number;
  readonly memberId?: bigint;
  /** Default: `3.7.0`. */
  readonly clusterVersion?: string;
}

export const SUBJECT_TERM = 7;
export const SUBJECT_CLUSTER_ID = 0xc1n;

const fields = {
  Put: InternalField.Put,
  DeleteRange: InternalField.DeleteRange,
  Txn: InternalField.Txn,
  Compact: InternalField.Compaction,
  Alarm: InternalField.Alarm,
} as const;

export class KvSubject<Store extends SubjectStore = SubjectStore> {
  readonly log: Entry[];
  readonly #options: SubjectOptions;
  store: Store;
  applier: Applier;

  constructor(store: Store, options: SubjectOptions = {}, log: Entry[] = []) {
    this.#options = options;
    this.store = store;
    this.log = log;
    this.applier = this.#open();
    this.#replay();
  }

  /** Reopens the applier on `store`, as the previous run left it, and reapplies the missing entries. */
  restart(store: Store): void {
    this.store = store;
    this.applier = this.#open();
    this.#replay();
  }

  /** Executes a KV request. `wanted` tells the applier whether to build a reply; reads always get one. */
  execute(
    method: 'Range' | 'Put' | 'DeleteRange' | 'Txn' | 'Compact',
    body: Uint8Array,
    wanted = true,
  ): Reply | undefined {
    if (method === 'Range') {
      const request = decodeRangeRequest(body);
      const error = checkRange(request);
      return error === undefined ? this.#inChunks(this.applier.beginRange(request, SUBJECT_TERM, 1)) : { error };
    }
    if (method === 'Txn') {
      const request = decodeTxnRequest(body);
      const error = checkTxn(request, 128);
      if (error !== undefined) return { error };
      if (isReadOnly(request)) return this.#inChunks(this.applier.beginTxn(request, SUBJECT_TERM, 1));
    }
    if (method === 'Put') {
      const error = checkPut(decodePutRequest(body));
      if (error !== undefined) return { error };
    }
    if (method === 'DeleteRange') {
      const error = checkDeleteRange(decodeDeleteRangeRequest(body));
      if (error !== undefined) return { error };
    }
    return this.propose(fields[method], body, wanted);
  }

  /** Appends and applies an entry. `identity` is the requester in the entry's header. */
  propose(field: InternalField, body: Uint8Array, wanted = true, identity?: RequestIdentity): Reply | undefined {
    const data = encodeInternalRequest(field, body, 1, this.log.length + 1, identity);
    const entry: Entry = { type: 0, term: SUBJECT_TERM, index: this.log.length + 1, data };
    this.log.push(entry);
    return applyEntry(this.applier, entry, wanted);
  }

  /** Assembles a read from the smallest possible chunks. */
  #inChunks(first: Reply | ReadChunk): Reply {
    const chunks: Uint8Array[] = [];
    let next = first;
    for (; 'chunk' in next; next = this.applier.readNext(next.rest, 1)) chunks.push(Uint8Array.from(next.chunk));
    return 'ok' in next ? { ok: Buffer.concat([...chunks, next.ok]) } : next;
  }

  /** Runs the background jobs to completion in slices of `recordsMax`. */
  settle(recordsMax = 3): void {
    while (this.applier.background(recordsMax));
  }

  /** Computes the hash of the store, bypassing the cache of compaction hashes. */
  hash(revision: number): KvHash | undefined {
    let found: Uint8Array | undefined;
    const error = this.applier.hashKv(
      revision,
      () => 0,
      response => {
        found = response;
      },
    );
    if (error !== undefined) return undefined;
    while (found === undefined) this.applier.background(2);
    const [hash, compactRevision, hashRevision] = numbersOf(found);
    return { hash: hash ?? 0, compactRevision: compactRevision ?? 0, revision: hashRevision ?? 0 };
  }

  #open(): Applier {
    const { leases = [], quotaBackendBytes = 0, memberId = 0xa1n, clusterVersion = '3.7.0' } = this.#options;
    for (const id of leases) {
      this.store.put('lease', leaseKey(id), encodeLeaseRecord({ id, ttlSeconds: 3600, remainingSeconds: 0 }));
    }
    return new Applier({
      clusterId: SUBJECT_CLUSTER_ID,
      memberId,
      quotaBackendBytes,
      storage: this.store,
      members: {
        clusterVersion,
        applyAttributes: () => {},
        applyClusterVersion: () => {},
        applyDowngrade: () => {},
      },
      minimumLeaseTtlSeconds: 2,
      authTokenTtlSeconds: 300,
    });
  }

  #replay(): void {
    for (const entry of this.log.slice(this.store.appliedIndex)) applyEntry(this.applier, entry, false);
  }
}

export function applyEntry(applier: Applier, entry: Entry, wanted: boolean): Reply | undefined {
  const request = newInternalRequest();
  decodeInternalRequest(entry.data, request);
  return applier.apply(entry, request, SUBJECT_TERM, wanted);
}

function numbersOf(response: Uint8Array): number[] {
  const { hash, compact_revision, hash_revision } = decodeMessage('HashKVResponse', response);
  assert.equal(typeof hash, 'number');
  return [hash, compact_revision, hash_revision].map(Number);
}
