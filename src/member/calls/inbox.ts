/**
 * This folder serves client requests, with one file per service and key-reads.ts for ranges. This file is the entry
 * point: at the start of each turn it reads the host's records from the ring and dispatches them.
 *
 *     record ─┬─ Open ─> identify ─┬─> learner and leader checks ─> Streams | UnaryCalls
 *             │                    `─ state too old to authorize it ─> deferred (deferred-calls.ts)
 *             ├─ Message, HalfClose, Credit ─> the handler of the open call
 *             ├─ Cancel ─> closes the call
 *             └─ Control ─> a member's thread has exited; pause or resume the reads of a client; waiting renewals
 */

import {
  ControlNotice,
  EnvelopeKind,
  FLAG_END,
  FLAG_INTERNAL,
  FLAG_PRINCIPAL,
  FLAG_REQUIRE_LEADER,
  methodOf,
  sourceOf,
} from '../../transport/envelope.js';
import { decodePrincipal, type Principal, principalBytes, SERVER_PRINCIPAL } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { parseLoginIndex } from '../auth/simple-tokens.js';
import type { RenewalQuery } from '../background/renewal-query.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { OpenCall, OpenCalls } from '../pending/open-calls.js';
import { DeferredCalls } from './deferred-calls.js';
import type { Principals } from './principals.js';
import type { StartupBarrier } from './startup-barrier.js';
import type { Streams } from './streams.js';
import { isServedByLearner, type UnaryCalls } from './unary-calls.js';

interface HostInboxContext {
  readonly host: HostLink;
  readonly openCalls: OpenCalls;
  readonly open: OpenMember;
  readonly principals: Principals;
  readonly unaryCalls: UnaryCalls;
  readonly streams: Streams;
  readonly barrier: StartupBarrier;
  readonly renewalQuery: RenewalQuery;
  readonly requestTimeoutMs: number;
  readonly isLearner: () => boolean;
  /** Whether there is a leader, for clients that require one. */
  readonly hasLeader: () => boolean;
  /** Called when the thread of the member at this position has exited. */
  readonly peerGone: (position: number) => void;
  /** Called for every record except a request that reads or writes keys. */
  readonly onNonKeyRecord: () => void;
}

export class HostInbox {
  readonly #context: HostInboxContext;
  readonly #deferred = new DeferredCalls();
  #nowMs = 0;

  constructor(context: HostInboxContext) {
    this.#context = context;
  }

  /** Processes as many records as one turn allows. Returns true if there may be more. */
  drain(nowMs: number): boolean {
    this.#nowMs = nowMs;
    return this.#context.host.drain(this.#onRecord);
  }

  /** Opens the deferred calls whose wait is over. Returns whether there were any. */
  resumeDeferred(nowMs: number): boolean {
    if (this.#deferred.size === 0) return false;
    this.#nowMs = nowMs;
    const hasResumed = this.#deferred.resume(nowMs);
    if (hasResumed) this.#context.onNonKeyRecord();
    return hasResumed;
  }

  readonly #onRecord = (kind: number, aux: number, id: number, payload: Uint8Array, flags: number): void => {
    const { openCalls } = this.#context;
    if (kind !== EnvelopeKind.Open || !isKeyMethod(methodOf(aux))) this.#context.onNonKeyRecord();
    if (kind === EnvelopeKind.Open) this.#identify(aux, id, payload, flags);
    else if (kind === EnvelopeKind.Cancel) openCalls.cancel(id);
    else if (kind === EnvelopeKind.Control) this.#onControl(aux, id, payload);
    else this.#dispatchToHandler(openCalls.get(id), kind, payload);
  };

  #onControl(aux: number, id: number, payload: Uint8Array): void {
    const { peerGone, unaryCalls, renewalQuery } = this.#context;
    if (aux === ControlNotice.PeerGone) peerGone(id);
    else if (aux === ControlNotice.Pause) unaryCalls.keyReads.pause(id);
    else if (aux === ControlNotice.Resume) unaryCalls.keyReads.resume(id);
    else if (aux === ControlNotice.Renewals) renewalQuery.onHostResponse(payload, this.#nowMs);
  }

  /** Passes a client's message, half-close or credit to the handler of its stream. */
  #dispatchToHandler(call: OpenCall | undefined, kind: number, payload: Uint8Array): void {
    const handler = call?.handler;
    if (call === undefined || handler === undefined) return;
    try {
      if (kind === EnvelopeKind.Message) handler.message?.(payload, this.#nowMs);
      else if (kind === EnvelopeKind.HalfClose) handler.halfClose?.();
      else if (kind === EnvelopeKind.Credit) handler.credit?.(decodeCredit(payload));
    } catch (error) {
      call.endUndecodable(error);
    }
  }

  #identify(aux: number, id: number, payload: Uint8Array, flags: number): void {
    const hasPrincipal = (flags & (FLAG_PRINCIPAL | FLAG_INTERNAL)) === FLAG_PRINCIPAL;
    const implicitPrincipal = (flags & FLAG_INTERNAL) === 0 ? undefined : SERVER_PRINCIPAL;
    const principal = hasPrincipal ? decodePrincipal(payload) : implicitPrincipal;
    const call = this.#context.openCalls.open(id, principal, sourceOf(aux), this.#nowMs);
    const request = hasPrincipal ? payload.subarray(principalBytes(payload)) : payload;
    const method = methodOf(aux);
    if (this.#mustWait(call, method, flags) && this.#deferred.hasSpace) this.#defer(call, method, request, flags);
    else this.#open(call, method, request, flags);
  }

  #defer(call: OpenCall, method: number, request: Uint8Array, flags: number): void {
    const copy = Buffer.from(request);
    const mustWait = (): boolean => this.#mustWait(call, method, flags);
    this.#deferred.add(call, copy.length, mustWait, () => this.#open(call, method, copy, flags));
  }

  #mustWait({ principal, startedMs }: OpenCall, method: number, flags: number): boolean {
    const { barrier, principals, open, requestTimeoutMs } = this.#context;
    // As in etcd, a login waits without a timeout. etcd's client would end its watches after a failed one.
    if (principal === SERVER_PRINCIPAL) return method === Method.AuthPassword && !barrier.hasJoinedQuorum;
    if (this.#nowMs - startedMs >= requestTimeoutMs) return false;
    if (!barrier.mayAuthorize) return (flags & FLAG_REQUIRE_LEADER) === 0 || this.#context.hasLeader();
    // A simple token contains the log index of its login, which a lagging member may not have applied yet.
    if (principal?.kind !== 'token' || !principals.enabled) return false;
    return (parseLoginIndex(principal.text) ?? 0) > open.state.store.appliedIndex;
  }

  #open(call: OpenCall, method: number, payload: Uint8Array, flags: number): void {
    const { unaryCalls, streams, barrier } = this.#context;
    const requiresLeader = (flags & FLAG_REQUIRE_LEADER) !== 0;
    const isUnary = (flags & FLAG_END) !== 0;
    if (this.#isRejectedByLearner(call.principal, method, isUnary ? payload : undefined)) {
      call.end(EtcdErrorCode.NotSupportedForLearner);
    } else if (requiresLeader && !this.#context.hasLeader()) call.end(EtcdErrorCode.NoLeader);
    else if (!barrier.mayAuthorize && call.principal !== SERVER_PRINCIPAL) call.end(EtcdErrorCode.Timeout);
    else if (isUnary) unaryCalls.open(method, call, payload, this.#nowMs);
    else streams.open(method, call, requiresLeader);
  }

  /**
   * Returns whether the call must be rejected because this member is a learner. `payload` is undefined for a stream.
   */
  #isRejectedByLearner(principal: Principal | undefined, method: number, payload: Uint8Array | undefined): boolean {
    // The host sends AuthPassword as the first step of a client's login.
    const isFromClient = principal !== SERVER_PRINCIPAL || method === Method.AuthPassword;
    return isFromClient && this.#context.isLearner() && !isServedByLearner(method, payload);
  }
}

function isKeyMethod(method: number): boolean {
  return (
    method === Method.KvPut ||
    method === Method.KvRange ||
    method === Method.KvRangeStream ||
    method === Method.KvTxn ||
    method === Method.KvDeleteRange
  );
}

function decodeCredit(payload: Uint8Array): number {
  return new DataView(payload.buffer, payload.byteOffset, payload.length).getUint32(0, true);
}
