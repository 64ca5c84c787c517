/**
 * The layers around the store. Each checks a request before or after calling the next one. The order is etcd's:
 *
 *   CORRUPT alarm: rejects everything ─> NOSPACE alarm: rejects writes that add data
 *      ─> auth: checks permissions (auth-layer.ts)
 *      ─> quota: applies, then reports that it is exceeded ─> store
 *
 * An alarm layer is present only while its alarm is active, the auth layer only while auth is enabled. All members
 * have the same alarms and users at the same entry, so all reject the same requests. Each member checks its own quota.
 * The quota never changes what is stored, only the response and whether this member raises NOSPACE.
 *
 * A layer returns undefined if the request succeeded and no response is needed.
 */

import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { EtcdErrorCode, formatSizeExcess } from '../../wire/errors.js';
import type { ResponseHeaderTemplate } from '../../wire/header.js';
import {
  type CompactionRequest,
  type DeleteRangeRequest,
  encodeCompactionResponse,
  encodeDeleteRangeResponse,
  encodePutResponse,
  type PutRequest,
  type RangeRequest,
} from '../../wire/kv.js';
import { costOfPut } from '../../wire/quota.js';
import { encodeTxnResponse, type TxnRequest } from '../../wire/txn.js';
import type { Background } from '../mvcc/background.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { ResponseBudget } from '../mvcc/response-budget.js';
import { applyDeleteRange, applyPut, applyTxn, type LeaseLookup } from '../mvcc/txn.js';
import type { LeaseGrantRequest, LeaseRevokeRequest, LeaseStore } from './leases.js';
import { COST_OF_LEASE_GRANT, type Quota } from './quota.js';
import type { Reader } from './reader.js';
import type { ApplyContext, Reply } from './reply.js';

export interface Layer {
  range(request: RangeRequest, context: ApplyContext): Reply | undefined;
  put(request: PutRequest, context: ApplyContext): Reply | undefined;
  deleteRange(request: DeleteRangeRequest, context: ApplyContext): Reply | undefined;
  txn(request: TxnRequest, context: ApplyContext): Reply | undefined;
  compact(request: CompactionRequest, context: ApplyContext): Reply | undefined;
  leaseGrant(request: LeaseGrantRequest, context: ApplyContext): Reply | undefined;
  leaseRevoke(request: LeaseRevokeRequest, context: ApplyContext): Reply | undefined;
}

const CORRUPT: Reply = { error: EtcdErrorCode.Corrupt };
const NO_SPACE: Reply = { error: EtcdErrorCode.NoSpace };

interface StoreParts {
  readonly mvcc: Mvcc;
  readonly background: Background;
  readonly leases: LeaseLookup;
  readonly leaseStore: LeaseStore;
  readonly reader: Reader;
  readonly header: ResponseHeaderTemplate;
}

/** The innermost layer, which applies requests to the store. */
export class StoreLayer implements Layer {
  readonly #mvcc: Mvcc;
  readonly #background: Background;
  readonly #leases: LeaseLookup;
  readonly #leaseStore: LeaseStore;
  readonly #reader: Reader;
  readonly #header: ResponseHeaderTemplate;

  constructor({ mvcc, background, leases, leaseStore, reader, header }: StoreParts) {
    this.#mvcc = mvcc;
    this.#background = background;
    this.#leases = leases;
    this.#leaseStore = leaseStore;
    this.#reader = reader;
    this.#header = header;
  }

  range(request: RangeRequest, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    return wanted ? this.#reader.range(request, raftTerm) : undefined;
  }

  put(request: PutRequest, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    const outcome = applyPut(this.#mvcc, this.#leases, request, new ResponseBudget(wanted));
    if (typeof outcome === 'number') return { error: outcome };
    return wanted ? { ok: encodePutResponse(this.#header, outcome.revision, raftTerm, outcome.prevKv) } : undefined;
  }

  deleteRange(request: DeleteRangeRequest, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    const budget = new ResponseBudget(wanted);
    const { revision, deleted, prevKvs } = applyDeleteRange(this.#mvcc, request, budget);
    if (budget.isExceeded) return rejectResponse(budget);
    if (!wanted) return undefined;
    return { ok: encodeDeleteRangeResponse(this.#header, revision, raftTerm, deleted, prevKvs) };
  }

  txn(request: TxnRequest, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    const budget = new ResponseBudget(wanted);
    const outcome = applyTxn(this.#mvcc, this.#leases, request, budget);
    if (budget.isExceeded) return rejectResponse(budget);
    if (typeof outcome === 'number') return { error: outcome };
    if (outcome.result === undefined) return undefined;
    if (!outcome.result.succeeded) this.#mvcc.countFailedComparison();
    return { ok: encodeTxnResponse(this.#header, outcome.revision, raftTerm, outcome.result) };
  }

  compact({ revision, physical }: CompactionRequest, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    const error = this.#background.compact(revision);
    if (error !== undefined) return { error };
    if (!wanted) return undefined;
    if (physical) return { afterCompaction: revision };
    return { ok: encodeCompactionResponse(this.#header, this.#mvcc.currentRevision, raftTerm) };
  }

  leaseGrant(request: LeaseGrantRequest, context: ApplyContext): Reply | undefined {
    return this.#leaseStore.grant(request, context);
  }

  leaseRevoke(request: LeaseRevokeRequest, context: ApplyContext): Reply | undefined {
    return this.#leaseStore.revoke(request, context);
  }
}

function rejectResponse({ bytes }: ResponseBudget): Reply {
  return { error: EtcdErrorCode.ResponseTooLarge, detail: formatSizeExcess(bytes, BODY_BYTES_MAX) };
}

/** Forwards every request to the next layer. Subclasses override the methods that they intercept. */
export abstract class PassThroughLayer implements Layer {
  protected readonly next: Layer;

  constructor(next: Layer) {
    this.next = next;
  }

  range(request: RangeRequest, context: ApplyContext): Reply | undefined {
    return this.next.range(request, context);
  }

  put(request: PutRequest, context: ApplyContext): Reply | undefined {
    return this.next.put(request, context);
  }

  deleteRange(request: DeleteRangeRequest, context: ApplyContext): Reply | undefined {
    return this.next.deleteRange(request, context);
  }

  txn(request: TxnRequest, context: ApplyContext): Reply | undefined {
    return this.next.txn(request, context);
  }

  compact(request: CompactionRequest, context: ApplyContext): Reply | undefined {
    return this.next.compact(request, context);
  }

  leaseGrant(request: LeaseGrantRequest, context: ApplyContext): Reply | undefined {
    return this.next.leaseGrant(request, context);
  }

  leaseRevoke(request: LeaseRevokeRequest, context: ApplyContext): Reply | undefined {
    return this.next.leaseRevoke(request, context);
  }
}

/**
 * Applies every request, so that all members stay consistent. If the quota is exceeded, the client gets an error and
 * `exceeded` is called.
 */
export class QuotaLayer extends PassThroughLayer {
  readonly #quota: Quota;
  readonly #exceeded: () => void;

  constructor(next: Layer, quota: Quota, exceeded: () => void) {
    super(next);
    this.#quota = quota;
    this.#exceeded = exceeded;
  }

  override put(request: PutRequest, context: ApplyContext): Reply | undefined {
    const allowed = this.#quota.allows(costOfPut(request));
    const reply = this.next.put(request, context);
    return allowed ? reply : this.#rejectOverQuota(reply);
  }

  override txn(request: TxnRequest, context: ApplyContext): Reply | undefined {
    const allowed = this.#quota.allows(this.#quota.costOfTxn(request));
    const reply = this.next.txn(request, context);
    return allowed ? reply : this.#rejectOverQuota(reply);
  }

  override leaseGrant(request: LeaseGrantRequest, context: ApplyContext): Reply | undefined {
    const allowed = this.#quota.allows(COST_OF_LEASE_GRANT);
    const reply = this.next.leaseGrant(request, context);
    return allowed ? reply : this.#rejectOverQuota(reply);
  }

  /** An error of the request itself takes precedence over the quota error. */
  #rejectOverQuota(reply: Reply | undefined): Reply {
    if (reply !== undefined && 'error' in reply) return reply;
    this.#exceeded();
    return NO_SPACE;
  }
}

/** Active with a NOSPACE alarm: rejects requests that add data. */
export class CappedLayer extends PassThroughLayer {
  readonly #quota: Quota;

  constructor(next: Layer, quota: Quota) {
    super(next);
    this.#quota = quota;
  }

  override put(): Reply {
    return NO_SPACE;
  }

  override txn(request: TxnRequest, context: ApplyContext): Reply | undefined {
    return this.#quota.costOfTxn(request) > 0 ? NO_SPACE : this.next.txn(request, context);
  }

  override leaseGrant(): Reply {
    return NO_SPACE;
  }
}

/** Active with a CORRUPT alarm: rejects everything. */
export class CorruptLayer implements Layer {
  range(): Reply {
    return CORRUPT;
  }

  put(): Reply {
    return CORRUPT;
  }

  deleteRange(): Reply {
    return CORRUPT;
  }

  txn(): Reply {
    return CORRUPT;
  }

  compact(): Reply {
    return CORRUPT;
  }

  leaseGrant(): Reply {
    return CORRUPT;
  }

  leaseRevoke(): Reply {
    return CORRUPT;
  }
}
