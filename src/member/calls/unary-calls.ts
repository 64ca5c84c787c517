/**
 * Unary calls. A request is validated first. A write is then proposed, a linearizable read waits for its ReadIndex, and
 * everything else is served from the local state. Responses are encoded here, in the member's thread.
 *
 *     write:  quota -> check -> size -> proposal --applied--> reply
 *     read:   check -> serializable? local : wait for read index -> reply
 *
 * The checks run in etcd's order, because a client sees the first that fails.
 */

import { ProtoError } from '../../base/proto.js';
import type { MemberSettings } from '../../transport/control.js';
import { SERVER_PRINCIPAL } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
} from '../../wire/kv.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import { decodeClientTxn } from '../../wire/txn.js';
import { minimumLeaseTtlSeconds } from '../apply/applier.js';
import {
  checkDeleteRange,
  checkPut,
  checkRange,
  checkRangeStream,
  checkTxn,
  isReadOnly,
  isSerializable,
} from '../apply/check.js';
import type { Reply } from '../apply/reply.js';
import { CompactionTimer } from '../background/compaction-timer.js';
import type { HostLink } from '../host-link.js';
import { memberMessage } from '../membership/members.js';
import type { OpenMember } from '../open.js';
import type { OpenCall } from '../pending/open-calls.js';
import type { ProposalOptions, Proposals } from '../pending/proposals.js';
import { CallRead, type Reads } from '../pending/reads.js';
import type { RequestIds } from '../pending/request-ids.js';
import { createAuthProposal, encodePasswordResponse, loginReply } from './auth.js';
import type { HostRequestCalls } from './host-requests.js';
import { KeyReads, respond } from './key-reads.js';
import type { LeaseCalls } from './lease.js';
import type { Maintenance } from './maintenance.js';
import type { MembershipCalls } from './membership.js';
import type { Principals } from './principals.js';
import { findCopiedKeys, ValueCopies } from './value-copies.js';

interface RequestContext {
  readonly host: HostLink;
  readonly proposals: Proposals;
  readonly requestIds: RequestIds;
  readonly reads: Reads;
  readonly open: OpenMember;
  readonly settings: MemberSettings;
  readonly leases: LeaseCalls;
  readonly membership: MembershipCalls;
  readonly maintenance: Maintenance;
  readonly principals: Principals;
  readonly hostRequests: HostRequestCalls;
}

export class UnaryCalls {
  readonly #context: RequestContext;
  readonly #ids: { cluster_id: bigint; member_id: bigint };
  /** Compactions with `physical` set whose records are not yet removed on disk. */
  #compactions: { readonly call: OpenCall; readonly revision: number }[] = [];
  readonly #compactionTimer: CompactionTimer;
  readonly keyReads: KeyReads;

  constructor(context: RequestContext) {
    this.#context = context;
    this.#compactionTimer = new CompactionTimer(context.host, context.open);
    this.keyReads = new KeyReads(context);
    const { boot, identity } = context.open;
    this.#ids = { cluster_id: boot.clusterId, member_id: identity.id };
  }

  /** Serves a client's request. `payload` is a view that is valid only until this method returns. */
  open(method: number, call: OpenCall, payload: Uint8Array, nowMs: number): void {
    try {
      const authError = this.#context.principals.checkCall(method, payload, call.principal);
      const error = authError ?? this.#dispatch(method, call, payload, nowMs);
      if (error !== undefined) call.end(error);
    } catch (error) {
      call.endUndecodable(error);
    }
  }

  /** Completes a call whose entry was applied. `authRevision` is only for a login (pending/proposals.ts). */
  applied(call: OpenCall, authRevision: number | undefined, reply: Reply): void {
    if ('afterCompaction' in reply) this.#compactions.push({ call, revision: reply.afterCompaction });
    else if (authRevision === undefined) respond(call, reply);
    else respond(call, loginReply(reply, authRevision, this.#context.open.state.applier.auth));
  }

  /** Whether a call waits until a compaction has removed its records. */
  get waitsForCompaction(): boolean {
    return this.#compactions.length > 0;
  }

  /**
   * Runs one step of the compactions and hashes in progress, up to `recordsMax` records, and responds to the
   * compactions that are done. With `compacts` false, compactions make no progress. Returns whether more work is ready.
   */
  background(recordsMax: number, compacts: boolean, nowMs: number): boolean {
    const { state, raft } = this.#context.open;
    // Removed records stay in memory until they are committed, so nothing is removed while the disk is full.
    const more = this.#compactionTimer.step(recordsMax, compacts && !state.store.waitsForSpace, nowMs);
    if (this.#compactions.length === 0) return more;
    this.#compactions = this.#compactions.filter(({ call }) => !call.closed);
    const done = this.#compactions.filter(({ revision }) => state.applier.compacted(revision));
    if (done.length === 0) return more;
    // Respond to a physical compaction after a commit, as etcd does. A crash before its sync repeats the removals.
    if (!state.store.tryCommit()) return false;
    for (const { call } of done) call.reply(state.applier.compactionReply(raft.term));
    return more;
  }

  /** Routes a request by method. Returns an error if it fails immediately. */
  #dispatch(method: number, call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    switch (method) {
      case Method.KvRange:
      case Method.KvRangeStream:
        return this.#range(call, payload, method === Method.KvRangeStream);
      case Method.KvPut:
        return this.#put(call, payload, nowMs);
      case Method.KvDeleteRange: {
        const error = checkDeleteRange(decodeDeleteRangeRequest(payload));
        return error ?? this.#propose(InternalField.DeleteRange, call, payload, nowMs);
      }
      case Method.KvTxn:
        return this.#txn(call, payload, nowMs);
      case Method.KvCompact:
        // Decoded only as a check: every member must be able to read the entry.
        decodeCompactionRequest(payload);
        return this.#propose(InternalField.Compaction, call, payload, nowMs);
      case Method.LeaseGrant:
        return this.#leaseGrant(call, payload, nowMs);
      case Method.LeaseRevoke:
        decode('etcdserverpb.LeaseRevokeRequest', payload);
        return this.#propose(InternalField.LeaseRevoke, call, payload, nowMs);
      case Method.LeaseTimeToLive:
        this.#context.leases.timeToLive(call, payload, nowMs);
        return undefined;
      case Method.LeaseLeases:
        decode('etcdserverpb.LeaseLeasesRequest', payload);
        return this.#listLeases(call);
      case Method.Alarm:
        decode('etcdserverpb.AlarmRequest', payload);
        return this.#propose(InternalField.Alarm, call, payload, nowMs);
      case Method.MemberList: {
        const { linearizable } = decode('etcdserverpb.MemberListRequest', payload);
        if (linearizable) this.#context.reads.add(new CallRead(call, () => this.#listMembers(call)));
        else this.#listMembers(call);
        return undefined;
      }
      case Method.MemberAdd:
      case Method.MemberRemove:
      case Method.MemberUpdate:
      case Method.MemberPromote:
        // The host has to record the change on the same disk.
        if (!this.#context.open.state.store.admits(0)) return EtcdErrorCode.NoSpace;
        return this.#context.membership.open(method, call, payload, nowMs);
      case Method.HostRequest:
        if (call.principal !== SERVER_PRINCIPAL) return EtcdErrorCode.UnknownMethod;
        return this.#hostRequest(call, payload, nowMs);
      default:
        if (isAuthMethod(method)) return this.#auth(method, call, payload, nowMs);
        return this.#context.maintenance.open(method, call, payload, nowMs);
    }
  }

  #range(call: OpenCall, payload: Uint8Array, isStreamed: boolean): EtcdErrorCode | undefined {
    // The request is copied because most ranges wait for a ReadIndex, and decoded fields are views.
    const request = decodeRangeRequest(Buffer.from(payload));
    const error = isStreamed ? checkRangeStream(request) : checkRange(request);
    if (error === undefined) this.keyReads.range(call, request, payload.length, isStreamed);
    return error;
  }

  #put(call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    const request = decodePutRequest(payload);
    const error = this.#context.open.state.applier.admitsPut(request) ? checkPut(request) : EtcdErrorCode.NoSpace;
    if (error !== undefined) return error;
    const options = request.ignoreValue ? { admission: new ValueCopies(this.#context.open, [request.key]) } : undefined;
    return this.#propose(InternalField.Put, call, payload, nowMs, options);
  }

  #txn(call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    // The request is copied as for ranges: only decoding shows whether the transaction is read-only.
    const { request, body } = decodeClientTxn(Buffer.from(payload));
    if (!this.#context.open.state.applier.admitsTxn(request)) return EtcdErrorCode.NoSpace;
    const error = checkTxn(request, this.#context.settings.maxTxnOps);
    if (error !== undefined) return error;
    if (isReadOnly(request)) {
      this.keyReads.txn(call, request, payload.length, isSerializable(request));
      return undefined;
    }
    const copied = findCopiedKeys(request);
    const options = copied.length > 0 ? { admission: new ValueCopies(this.#context.open, copied) } : undefined;
    return this.#propose(InternalField.Txn, call, body, nowMs, options);
  }

  /** Proposes a grant. If the request has no id, the member derives one from a request id, as etcd does. */
  #leaseGrant(call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    const { requestIds, open, principals } = this.#context;
    const request = decode('etcdserverpb.LeaseGrantRequest', payload);
    if (!open.state.applier.admitsLeaseGrant()) return EtcdErrorCode.NoSpace;
    const authError = principals.checkAuthenticated(call.principal);
    if (authError !== undefined) return authError;
    const ID = request.ID === 0n ? requestIds.nextLeaseId() : request.ID;
    // The minimum depends on this member's settings, so it is applied before the request enters the log (S9).
    const minimum = BigInt(minimumLeaseTtlSeconds(this.#context.settings));
    const body = encode('etcdserverpb.LeaseGrantRequest', { ID, TTL: request.TTL < minimum ? minimum : request.TTL });
    return this.#propose(InternalField.LeaseGrant, call, body, nowMs);
  }

  /**
   * Lists the leases. As in etcd, a user who may not read the keys of every lease gets an error, not a partial list.
   */
  #listLeases(call: OpenCall): EtcdErrorCode | undefined {
    const { principals, open } = this.#context;
    const { raft, state } = open;
    const { lessor, mvcc } = state.applier;
    const ids = lessor.list();
    const authError = principals.authorize(call.principal, (_auth, permissions, identity) => {
      if (identity.username === '') return EtcdErrorCode.UserEmpty;
      const slots = ids.flatMap(id => lessor.slotsOf(id));
      return permissions.checkReadKeys(
        identity,
        slots.map(slot => mvcc.index.table.key(slot)),
      );
    });
    if (authError !== undefined) return authError;
    const revision = BigInt(state.applier.currentRevision);
    const header = { ...this.#ids, revision, raft_term: BigInt(raft.term) };
    const leases = ids.map(ID => ({ ID }));
    call.reply(encode('etcdserverpb.LeaseLeasesResponse', { header, leases }));
    return undefined;
  }

  /** Serves the Auth service and AuthPassword, which only the host may call. */
  #auth(method: number, call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    const { open, reads } = this.#context;
    if (method === Method.AuthPassword) {
      if (call.principal !== SERVER_PRINCIPAL) return EtcdErrorCode.UnknownMethod;
      const userName = Buffer.from(payload).toString('utf8');
      reads.add(new CallRead(call, () => call.reply(encodePasswordResponse(userName, open.state.applier.auth))));
      return undefined;
    }
    const proposal = createAuthProposal(method, payload, call.principal);
    if (typeof proposal === 'number') return proposal;
    const { field, body, authRevision } = proposal;
    return this.#propose(field, call, body, nowMs, { authRevision });
  }

  #hostRequest(call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    const request = decode('kvorumpb.HostRequest', Buffer.from(payload));
    const { pass, list_held: listKeptAlive, fork, keep } = request;
    const cutStreams = new Set(request.cut_streams.map(Number));
    if (pass !== undefined) this.#context.hostRequests.advanceTime(call, pass, cutStreams);
    else if (listKeptAlive !== undefined) this.#context.hostRequests.listKeptAlive(call, cutStreams);
    else if (request.report_ended !== undefined) this.#context.hostRequests.reportEndedLeases(call, cutStreams);
    else if (request.check_serving !== undefined) this.#context.hostRequests.checkServing(call);
    else if (request.expire_tokens !== undefined) this.#context.hostRequests.expireTokens(call);
    else if (fork !== undefined) this.#context.hostRequests.fork(call, fork);
    else if (keep === undefined) return this.#propose(InternalField.Checkpoint, call, payload, nowMs);
    else return this.#proposeCheckpoint(call, request, nowMs);
    return undefined;
  }

  /** Proposes a checkpoint together with the remaining times of the leases, which only the leader knows. */
  #proposeCheckpoint(
    call: OpenCall,
    request: Message<'kvorumpb.HostRequest'>,
    nowMs: number,
  ): EtcdErrorCode | undefined {
    const { lessor } = this.#context.open.state.applier;
    if (!lessor.isPrimary) return EtcdErrorCode.NotLeader;
    const left = [...lessor.timesLeft()];
    const lease_times = { ids: left.map(([id]) => id), left_ms: left.map(([, ms]) => BigInt(Math.round(ms))) };
    return this.#propose(
      InternalField.Checkpoint,
      call,
      encode('kvorumpb.HostRequest', { ...request, lease_times }),
      nowMs,
    );
  }

  #propose(
    field: InternalField,
    call: OpenCall,
    payload: Uint8Array,
    nowMs: number,
    options?: ProposalOptions,
  ): EtcdErrorCode | undefined {
    const { principals, open, proposals, requestIds, settings } = this.#context;
    if (open.log.isBackedUp) return EtcdErrorCode.NoSpace;
    // A login needs no identity: the host has already checked the password.
    const identity = options?.authRevision === undefined ? principals.identityOf(call.principal) : undefined;
    if (typeof identity === 'number') return identity;
    const counter = requestIds.nextCounter();
    const data = encodeInternalRequest(field, payload, requestIds.prefix, counter, identity);
    const isClientRequest = field !== InternalField.Checkpoint;
    if (isClientRequest && data.length > settings.maxRequestBytes) return EtcdErrorCode.RequestTooLarge;
    proposals.add(counter, data, nowMs, call, options);
    return undefined;
  }

  #listMembers(call: OpenCall): void {
    const { raft, state } = this.#context.open;
    const header = { ...this.#ids, raft_term: BigInt(raft.term) };
    const members = state.members.list().map(memberMessage);
    call.reply(encode('etcdserverpb.MemberListResponse', { header, members }));
  }
}

/**
 * Returns whether a learner serves the call, which it does if no leader is needed. `payload` is undefined for a stream.
 */
export function isServedByLearner(method: number, payload: Uint8Array | undefined): boolean {
  if (method === Method.Status || method === Method.Snapshot) return true;
  if (method !== Method.KvRange || payload === undefined) return false;
  try {
    return decodeRangeRequest(payload).serializable;
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    return true;
  }
}

/** Whether the call belongs to the Auth service or is AuthPassword. */
function isAuthMethod(method: number): boolean {
  return (method >= Method.AuthEnable && method <= Method.RoleRevokePermission) || method === Method.AuthPassword;
}
