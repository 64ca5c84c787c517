/**
 * This folder answers what clients ask of a member: one file for each service, and key-reads.ts for ranges. This file
 * is its entry: at the start of each turn it takes the host's records from the ring and passes them to the other files.
 *
 *     record ─┬─ Open ─> who calls ─┬─> may it be answered here ─> Streams | UnaryCalls
 *             │                     `─ a login that is not applied here yet ─> waits (late-calls.ts)
 *             ├─ Message, HalfClose, Credit ─> the handler of the open call
 *             ├─ Cancel ─> the open call is over
 *             └─ Control ─> a member's thread has ended; a client does not take its answers, or takes them again
 */

import {
  ControlNotice,
  EnvelopeKind,
  FLAG_END,
  FLAG_OF_SERVER,
  FLAG_PRINCIPAL,
  FLAG_REQUIRE_LEADER,
  methodOf,
  sourceOf,
} from '../../transport/envelope.js';
import { decodePrincipal, type Principal, principalBytes, SERVER_PRINCIPAL } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { OpenCall, OpenCalls } from '../pending/open-calls.js';
import { LateCalls } from './late-calls.js';
import type { Principals } from './principals.js';
import type { Streams } from './streams.js';
import { servedByLearner, type UnaryCalls } from './unary-calls.js';

interface HostInboxContext {
  readonly host: HostLink;
  readonly openCalls: OpenCalls;
  readonly open: OpenMember;
  readonly principals: Principals;
  readonly unaryCalls: UnaryCalls;
  readonly streams: Streams;
  readonly isLearner: () => boolean;
  /** Whether there is a leader, for clients that require one. */
  readonly hasLeader: () => boolean;
  /** Called when the thread of the member at this position has ended. */
  readonly peerGone: (position: number) => void;
  /** Called for every record but a request that reads or writes keys. */
  readonly unusual: () => void;
}

export class HostInbox {
  readonly #context: HostInboxContext;
  readonly #late = new LateCalls();
  #nowMs = 0;

  constructor(context: HostInboxContext) {
    this.#context = context;
  }

  /** Takes as many records as one turn may. Returns true if there may be more. */
  drain(nowMs: number): boolean {
    this.#nowMs = nowMs;
    return this.#context.host.drain(this.#take);
  }

  /**
   * Called after entries were applied. Opens the calls that waited for a login, and those that have waited for
   * `timeoutMs`.
   */
  applied(timeoutMs: number): void {
    if (this.#late.size === 0) return;
    this.#late.applied(this.#context.open.state.store.appliedIndex, this.#nowMs, timeoutMs);
  }

  readonly #take = (kind: number, aux: number, id: number, payload: Uint8Array, flags: number): void => {
    const { openCalls } = this.#context;
    if (kind !== EnvelopeKind.Open || !isOfKeys(methodOf(aux))) this.#context.unusual();
    if (kind === EnvelopeKind.Open) this.#identify(aux, id, payload, flags);
    else if (kind === EnvelopeKind.Cancel) openCalls.cancel(id);
    else if (kind === EnvelopeKind.Control) this.#notice(aux, id);
    else this.#tell(openCalls.get(id), kind, payload);
  };

  #notice(aux: number, id: number): void {
    const { peerGone, unaryCalls } = this.#context;
    if (aux === ControlNotice.PeerGone) peerGone(id);
    else if (aux === ControlNotice.Pause) unaryCalls.keyReads.pause(id);
    else if (aux === ControlNotice.Resume) unaryCalls.keyReads.resume(id);
  }

  /** Passes a client's message, half-close or credit to the handler of its stream. */
  #tell(call: OpenCall | undefined, kind: number, payload: Uint8Array): void {
    const handler = call?.handler;
    if (call === undefined || handler === undefined) return;
    try {
      if (kind === EnvelopeKind.Message) handler.message?.(payload, this.#nowMs);
      else if (kind === EnvelopeKind.HalfClose) handler.halfClose?.();
      else if (kind === EnvelopeKind.Credit) handler.credit?.(creditOf(payload));
    } catch (error) {
      call.endUndecodable(error);
    }
  }

  #identify(aux: number, id: number, payload: Uint8Array, flags: number): void {
    const { principals, open, openCalls } = this.#context;
    const source = sourceOf(aux);
    if ((flags & FLAG_PRINCIPAL) === 0 || (flags & FLAG_OF_SERVER) !== 0) {
      const principal = (flags & FLAG_OF_SERVER) === 0 ? undefined : SERVER_PRINCIPAL;
      this.#open(openCalls.open(id, principal, source, this.#nowMs), methodOf(aux), payload, flags);
      return;
    }
    const principal = decodePrincipal(payload);
    const call = openCalls.open(id, principal, source, this.#nowMs);
    const request = payload.subarray(principalBytes(payload));
    if (principals.enabled && this.#late.mustWait(principal, open.state.store.appliedIndex)) {
      const kept = Buffer.from(request);
      this.#late.add(call, kept.length, this.#nowMs, () => this.#open(call, methodOf(aux), kept, flags));
    } else {
      this.#open(call, methodOf(aux), request, flags);
    }
  }

  #open(call: OpenCall, method: number, payload: Uint8Array, flags: number): void {
    const { unaryCalls, streams } = this.#context;
    const requiresLeader = (flags & FLAG_REQUIRE_LEADER) !== 0;
    const isUnary = (flags & FLAG_END) !== 0;
    if (this.#isForVoters(call.principal, method, isUnary ? payload : undefined)) {
      call.end(EtcdErrorCode.NotSupportedForLearner);
    } else if (requiresLeader && !this.#context.hasLeader()) call.end(EtcdErrorCode.NoLeader);
    else if (isUnary) unaryCalls.open(method, call, payload, this.#nowMs);
    else streams.open(method, call, requiresLeader);
  }

  /** Whether this member is a learner and refuses the call for that reason. `payload` is undefined for a stream. */
  #isForVoters(principal: Principal | undefined, method: number, payload: Uint8Array | undefined): boolean {
    return principal !== SERVER_PRINCIPAL && this.#context.isLearner() && !servedByLearner(method, payload);
  }
}

function isOfKeys(method: number): boolean {
  return (
    method === Method.KvPut || method === Method.KvRange || method === Method.KvTxn || method === Method.KvDeleteRange
  );
}

function creditOf(payload: Uint8Array): number {
  return new DataView(payload.buffer, payload.byteOffset, payload.length).getUint32(0, true);
}
