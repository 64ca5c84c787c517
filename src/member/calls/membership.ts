/**
 * Adds, removes, updates and promotes members. Each request is validated and proposed as a configuration change, and
 * gets its response when the change is applied.
 *
 *     add, remove, update:  strict check here ─> proposal ──> applied ─> respond with the resulting member list
 *     promote:              the leader checks that the learner is in sync; other members forward it by PeerCall
 *
 * A leader accepts one configuration change at a time and silently turns a second one into an empty entry (I11). This
 * member therefore sends its changes one after the other. A change that is lost on its way to the leader is not
 * retried, because a second copy could be a second change. As in etcd, its call waits until the client cancels it.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { addedMemberId } from '../../transport/derived-ids.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { decode, encode } from '../../wire/schema.js';
import { encodeMemberRecord, encodePromotion } from '../membership/member-record.js';
import { type AppliedConfChange, memberMessage } from '../membership/members.js';
import { type ClusterView, checkAddition, checkPromotion, checkRemoval } from '../membership/strict-check.js';
import type { OpenMember } from '../open.js';
import type { PeerLinks } from '../peer-links.js';
import type { OpenCall, Waiter } from '../pending/open-calls.js';
import { type PeerCalls, PeerRequest } from '../pending/peer-calls.js';
import type { RequestIds } from '../pending/request-ids.js';
import { encodeConfChange } from '../raft/conf-change-codec.js';
import { ConfChangeType, EntryType, type MemberId, NO_MEMBER } from '../raft/types.js';

/** Fraction of the leader's log that a learner must have to be promoted. */
const IN_SYNC_RATIO = 0.9;

/** Delay before retrying after a NotLeader response. */
const RETRY_DELAY_MS = 100;

interface MembershipContext {
  readonly peers: PeerLinks;
  readonly calls: PeerCalls;
  readonly requestIds: RequestIds;
  readonly open: OpenMember;
  /** The wall clock. The id of a new member depends on it. */
  readonly unixSeconds: () => number;
}

interface Change {
  /** A client of this member, or another member that has forwarded its client's request. */
  readonly waiter: Waiter;
  readonly method: number;
  readonly nodeId: MemberId;
  readonly data: Uint8Array;
  /** The time at which Raft accepted it; undefined until then. */
  sentMs: number | undefined;
}

interface Promotion {
  readonly call: OpenCall;
  readonly id: bigint;
  readonly startedMs: number;
  isInFlight: boolean;
}

export class MembershipCalls {
  readonly #context: MembershipContext;
  /** By request id, oldest first. */
  readonly #changes = new Map<bigint, Change>();
  readonly #promotions = new Set<Promotion>();
  #nowMs = 0;
  #notBeforeMs = 0;

  constructor(context: MembershipContext) {
    this.#context = context;
  }

  /** Serves a client's request. Returns an error if it fails immediately. Throws ProtoError. */
  open(method: number, call: OpenCall, payload: Uint8Array, nowMs: number): EtcdErrorCode | undefined {
    this.#nowMs = nowMs;
    switch (method) {
      case Method.MemberAdd:
        return this.#add(call, payload);
      case Method.MemberRemove:
        return this.#remove(call, decode('etcdserverpb.MemberRemoveRequest', payload).ID);
      case Method.MemberUpdate:
        return this.#update(call, payload);
      default: {
        const { ID: id } = decode('etcdserverpb.MemberPromoteRequest', payload);
        this.#promotions.add({ call, id, startedMs: nowMs, isInFlight: false });
        return undefined;
      }
    }
  }

  /** Serves a promotion that another member has forwarded to this one as the presumed leader. */
  peerCall(request: PeerRequest, payload: Uint8Array): void {
    const { ID: id } = decode('etcdserverpb.MemberPromoteRequest', payload);
    const error = this.#promote(request, id);
    if (error !== undefined) request.end(error);
  }

  /** Proposes the next change, if Raft can accept one, and sends promotions to the leader. */
  offer(nowMs: number): void {
    this.#nowMs = nowMs;
    const { raft, state } = this.#context.open;
    this.#dropClosed();
    if (this.#promotions.size > 0 && raft.leader !== NO_MEMBER && nowMs >= this.#notBeforeMs) {
      for (const promotion of this.#promotions) if (!promotion.isInFlight) this.#sendPromotion(promotion);
    }
    if (this.#changes.size === 0) return;
    const changes = [...this.#changes.values()];
    const next = changes.find(({ sentMs }) => sentMs === undefined);
    if (next === undefined || changes.some(change => this.#isInFlight(change))) return;
    if (raft.isLeader && raft.confChangePending) return;
    // On a slow link a promotion arrives several times. An entry for a copy would displace the caller's next change.
    if (next.method === Method.MemberPromote && state.members.get(next.nodeId)?.isLearner === false) {
      next.waiter.end(EtcdErrorCode.MemberNotLearner);
      return;
    }
    if (raft.propose([{ type: EntryType.ConfChange, data: next.data }]) !== 'dropped') next.sentMs = nowMs;
  }

  /** Responds to the call, if there is one on this member, whose configuration change was applied. */
  applied({ requestId, error }: AppliedConfChange): void {
    const change = this.#changes.get(requestId);
    if (change === undefined) return;
    this.#changes.delete(requestId);
    if (error !== undefined) change.waiter.end(error);
    else this.#respond(change);
  }

  /**
   * Fails the promotions that have been pending for `timeoutMs`. Called each tick. The changes of local clients have no
   * timeout. Timed-out changes from another member are dropped, because that member has retried or given up.
   */
  tick(nowMs: number, timeoutMs: number): void {
    const error = this.#context.open.raft.leader === NO_MEMBER ? EtcdErrorCode.NoLeader : EtcdErrorCode.Timeout;
    for (const { call, startedMs } of this.#promotions) if (nowMs - startedMs >= timeoutMs) call.end(error);
    for (const [id, { waiter, sentMs }] of this.#changes) {
      const isTimedOut = sentMs !== undefined && nowMs - sentMs >= timeoutMs;
      if (isTimedOut && waiter instanceof PeerRequest) this.#changes.delete(id);
    }
  }

  /** Drops the requests of closed calls. A change that Raft has not accepted yet is then never proposed. */
  #dropClosed(): void {
    for (const promotion of this.#promotions) if (promotion.call.closed) this.#promotions.delete(promotion);
    for (const [id, { waiter }] of this.#changes) if (waiter.closed) this.#changes.delete(id);
  }

  #add(waiter: Waiter, payload: Uint8Array): EtcdErrorCode | undefined {
    const { peerURLs, isLearner } = decode('etcdserverpb.MemberAddRequest', payload);
    const peerUrls = canonicalPeerUrls(peerURLs);
    if (peerUrls === undefined) return EtcdErrorCode.MemberBadUrls;
    const error = this.#strictCheck(view => checkAddition(view, isLearner));
    if (error !== undefined) return error;
    const id = addedMemberId(peerUrls, this.#context.unixSeconds());
    const type = isLearner ? ConfChangeType.AddLearnerNode : ConfChangeType.AddNode;
    // The entry carries the limit, so that members with different settings decide alike (S9).
    const maxLearners = isLearner ? this.#context.open.boot.settings.maxLearners : undefined;
    const record = encodeMemberRecord({ id, name: '', peerUrls, clientUrls: [], isLearner }, maxLearners);
    this.#propose(waiter, Method.MemberAdd, type, id, record);
    return undefined;
  }

  #remove(waiter: Waiter, id: bigint): EtcdErrorCode | undefined {
    const error = this.#strictCheck(view => checkRemoval(view, id));
    if (error === undefined) this.#propose(waiter, Method.MemberRemove, ConfChangeType.RemoveNode, id, EMPTY_BYTES);
    return error;
  }

  /**
   * Proposes an update. etcd accepts any text as a URL here and crashes when it connects to an invalid one. kvorum
   * validates the URLs as for MemberAdd.
   */
  #update(waiter: Waiter, payload: Uint8Array): EtcdErrorCode | undefined {
    const { ID: id, peerURLs: peerUrls } = decode('etcdserverpb.MemberUpdateRequest', payload);
    if (canonicalPeerUrls(peerUrls) === undefined) {
      // etcd does not check these URLs, so its error for an unknown member comes first.
      return this.#context.open.state.members.get(id) === undefined
        ? EtcdErrorCode.MemberNotFound
        : EtcdErrorCode.MemberBadUrls;
    }
    const record = { id, name: '', peerUrls, clientUrls: [], isLearner: false };
    this.#propose(waiter, Method.MemberUpdate, ConfChangeType.UpdateNode, id, encodeMemberRecord(record));
    return undefined;
  }

  #sendPromotion(promotion: Promotion): void {
    const { calls, open } = this.#context;
    const { call, id } = promotion;
    promotion.isInFlight = true;
    if (open.raft.isLeader) {
      this.#promotions.delete(promotion);
      const error = this.#promote(call, id);
      if (error !== undefined) call.end(error);
      return;
    }
    const onLost = (): void => {
      promotion.isInFlight = false;
    };
    const onError = (error: EtcdErrorCode): void => {
      if (error === EtcdErrorCode.NotLeader) {
        this.#notBeforeMs = this.#nowMs + RETRY_DELAY_MS;
        onLost();
      } else call.end(error);
    };
    const onResponse = (payload: Uint8Array): void => {
      const { members } = decode('etcdserverpb.MemberPromoteResponse', payload);
      call.reply(encode('etcdserverpb.MemberPromoteResponse', { header: this.#header(), members }));
    };
    const request = encode('etcdserverpb.MemberPromoteRequest', { ID: id });
    const caller = { onResponse, onError, onLost, isWaiting: () => !call.closed };
    calls.call(open.raft.leader, Method.MemberPromote, request, caller, this.#nowMs);
  }

  /** Validates and proposes a promotion. Only the leader knows how much of the log a learner has. */
  #promote(waiter: Waiter, id: MemberId): EtcdErrorCode | undefined {
    const { raft } = this.#context.open;
    if (!raft.isLeader) return EtcdErrorCode.NotLeader;
    const { progress } = raft.status;
    const learner = progress.find(other => other.id === id);
    if (learner === undefined) return EtcdErrorCode.MemberNotFound;
    const leader = progress.find(other => other.id === raft.id);
    if (learner.match < (leader?.match ?? 0) * IN_SYNC_RATIO) return EtcdErrorCode.LearnerNotReady;
    const error = this.#strictCheck(checkPromotion);
    if (error === undefined)
      this.#propose(waiter, Method.MemberPromote, ConfChangeType.AddNode, id, encodePromotion(id));
    return error;
  }

  #strictCheck(check: (view: ClusterView) => EtcdErrorCode | undefined): EtcdErrorCode | undefined {
    const { open, peers } = this.#context;
    if (!open.boot.settings.strictReconfigCheck) return undefined;
    return check({
      self: open.identity.id,
      members: open.state.members.list(),
      connectedForMs: id => {
        const sinceMs = peers.connectedSinceMs(id);
        return sinceMs === undefined ? undefined : this.#nowMs - sinceMs;
      },
    });
  }

  #propose(waiter: Waiter, method: number, type: ConfChangeType, nodeId: MemberId, context: Uint8Array): void {
    const id = this.#context.requestIds.next();
    const data = encodeConfChange({ id, type, nodeId, context });
    this.#changes.set(id, { waiter, method, nodeId, data, sentMs: undefined });
  }

  /** Returns whether a change is in flight. After an election timeout it may be lost, so the next one may be sent. */
  #isInFlight({ sentMs }: Change): boolean {
    return sentMs !== undefined && this.#nowMs - sentMs < this.#context.open.boot.settings.electionTimeoutMs;
  }

  #respond({ waiter, method, nodeId }: Change): void {
    const { members } = this.#context.open.state;
    const response = { header: this.#header(), members: members.list().map(memberMessage) };
    if (method === Method.MemberAdd) {
      const added = members.get(nodeId);
      const member = added === undefined ? {} : { member: memberMessage(added) };
      waiter.reply(encode('etcdserverpb.MemberAddResponse', { ...response, ...member }));
    } else if (method === Method.MemberRemove) {
      waiter.reply(encode('etcdserverpb.MemberRemoveResponse', response));
    } else if (method === Method.MemberUpdate) {
      waiter.reply(encode('etcdserverpb.MemberUpdateResponse', response));
    } else {
      waiter.reply(encode('etcdserverpb.MemberPromoteResponse', response));
    }
  }

  /** Returns the response header. As in etcd, membership responses have no revision. */
  #header() {
    const { boot, identity, raft } = this.#context.open;
    return { cluster_id: boot.clusterId, member_id: identity.id, raft_term: BigInt(raft.term) };
  }
}
