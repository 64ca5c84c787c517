/**
 * Intercepts a LeaseKeepAlive stream. With `when: 'before'` a rule acts on the renewal, so the lease can expire; with
 * `'after'` it acts on the response. The member responds in the order of the requests, and both keep that order.
 * It notes the responses in the table of leases, and for a third-party client also the renewals and the stream's end.
 */
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { decode, encode, type MessageInput } from '../../wire/schema.js';
import { type Call, type CancelReason, isThirdParty, type Peer, requiresLeader } from '../grpc/call.js';
import { readLeaseId } from '../member/waiting-renewals.js';
import { injectedStatus } from './failures.js';
import { ALL_LANES } from './ordered-queue.js';
import type { Origin, Passage, Registry } from './registry.js';
import { type OpenRenewals, Renewer } from './renewer.js';
import { createSummary, summarizeRequest, summarizeResponse } from './request.js';
import type { InjectedRule } from './rule.js';
import { InterceptedStream } from './stream.js';

interface Renewal {
  readonly passage: Passage;
  /** The rule that waits for the response. */
  claimed: InjectedRule | undefined;
}

export class InterceptedKeepAlives extends InterceptedStream implements OpenRenewals {
  /** The intercepted renewals whose responses have not reached the client. */
  readonly #unrecorded = new Set<Renewal>();
  /** Those of them that wait for the member's response, in order. */
  readonly #unanswered = new Set<Renewal>();
  /** Undefined for kvorum's client. */
  readonly #renewer: Renewer | undefined;
  readonly #requiresLeader: boolean;
  readonly #peer: Peer;
  #hasRenewed = false;
  /** The header of the last response to a third-party client. */
  #header: MessageInput<'etcdserverpb.ResponseHeader'> | undefined;

  constructor(call: Call, registry: Registry, origin: Origin) {
    super(call, registry, origin);
    this.#requiresLeader = requiresLeader(call);
    this.#peer = call.peer;
    if (!isThirdParty(call)) return;
    this.#renewer = new Renewer(registry.clock, call, origin.member, this, () => registry.leases.onLongLived?.());
    registry.leases.renewers.add(this.#renewer);
  }

  get awaitsFirstResponse(): boolean {
    return this.#hasRenewed && this.#header === undefined;
  }

  /** Returns whether renewals are blocked, or would be from now on. `advance` then lets their leases expire. */
  isStalled(): boolean {
    if (!this.registry.streams.has(this)) return true;
    const waiting = [...this.#unrecorded].filter(renewal => !this.#unanswered.has(renewal));
    if (waiting.some(({ passage }) => passage.rule?.options.hold && passage.response === undefined)) return true;
    const blocker = this.registry.findRenewalBlocker(this.origin.proxy);
    // The rule has its effect without a renewal on which it could fire.
    blocker?.waive();
    return blocker !== undefined;
  }

  /** Sends a response without a request. No rule acts on it. */
  respond(ID: bigint, TTL: number): void {
    super.send(encode('etcdserverpb.LeaseKeepAliveResponse', { header: this.#header ?? {}, ID, TTL }), false);
  }

  /** Ends a stream that requires a leader, as its member does after three election timeouts without a leader. */
  failOver(): void {
    if (this.#requiresLeader) this.fail(etcdError(EtcdErrorCode.NoLeader));
  }

  override halfClose(): void {
    this.#closeRenewer('client');
    super.halfClose();
  }

  override cancel(reason: CancelReason, status?: ErrorStatus): void {
    super.cancel(reason, status);
    if (reason === 'client' || reason === 'connection') this.#closeRenewer(reason);
  }

  override abandon(): void {
    super.abandon();
    this.#closeRenewer('silenced');
  }

  override disconnect(): void {
    super.disconnect();
    this.#closeRenewer('error');
  }

  protected override onRequest(bytes: Uint8Array): void {
    const id = this.#renewer && readLeaseId(bytes);
    if (this.#renewer && id !== undefined) this.registry.leases.noteRenewal(id, this.origin, this.#renewer);
    this.#hasRenewed = true;
    if (!this.registry.isActive && this.requests.isEmpty) return this.inner.message(bytes);
    // kvorum's client takes a lease off the stream with a request that has a field, but no ID.
    if (!this.#renewer && bytes.length > 0 && readLeaseId(bytes) === 0n) return this.#passRelease(bytes);
    const passage = this.registry.begin(summarizeRequest('LeaseKeepAlive', bytes), this.origin);
    const rule = this.registry.claim(passage);
    const isBefore = rule?.options.when === 'before';
    const renewal = { passage, claimed: isBefore ? undefined : rule };
    const request = new Uint8Array(bytes);
    const deliver = (): void => {
      if (this.#failIfInjected(passage)) return;
      this.#unanswered.add(renewal);
      this.inner.message(request);
    };
    this.#unrecorded.add(renewal);
    this.registry.renewalsInFlight.set(passage, this.#peer);
    this.requests.push(ALL_LANES, request.length, deliver, isBefore ? this.waitFor(rule, passage) : undefined);
  }

  protected override onResponse(message: Uint8Array, given: boolean): void {
    if (this.#unanswered.size === 0 && this.responses.isEmpty) return this.send(message, given);
    const response = new Uint8Array(message);
    const [renewal] = this.#unanswered;
    const summary = summarizeResponse('LeaseKeepAlive', response);
    // Other responses belong to renewals from before the first rule, or report an expiry after `advance`.
    if (renewal === undefined || renewal.passage.request.lease !== summary.lease) {
      return this.responses.push(ALL_LANES, response.length, () => this.send(response, true));
    }
    const { passage, claimed } = renewal;
    this.#unanswered.delete(renewal);
    renewal.claimed = undefined;
    passage.response = summary;
    const deliver = (): void => {
      if (this.#failIfInjected(passage)) return;
      this.#unrecorded.delete(renewal);
      this.registry.renewalsInFlight.delete(passage);
      this.registry.record(passage);
      this.send(response, true);
    };
    const wait = claimed?.active === true ? this.waitFor(claimed, passage) : undefined;
    this.responses.push(ALL_LANES, response.length, deliver, wait);
  }

  protected override send(response: Uint8Array, given: boolean): void {
    this.registry.leases.noteResponse('renewal', response, this.origin, this.#renewer?.peer);
    if (this.#renewer?.stream !== undefined) {
      const { header, ID } = decode('etcdserverpb.LeaseKeepAliveResponse', response);
      this.#header = header ?? {};
      this.#renewer.endProbe(ID);
    }
    super.send(response, given);
  }

  protected override onEnd(status: ErrorStatus): void {
    if (status.grpcCode !== GrpcCode.Ok) this.#closeRenewer('error');
    for (const { passage, claimed } of this.#unrecorded) {
      claimed?.unclaim();
      this.registry.renewalsInFlight.delete(passage);
      this.registry.record(passage, status);
    }
    if (this.#unrecorded.size > 0) return;
    this.registry.recordStreamEnd(createSummary('keep-alive', 'LeaseKeepAlive'), this.origin, status);
  }

  #closeRenewer(end: Renewer['end']): void {
    this.#renewer?.close(end);
    if (this.#renewer) this.registry.leases.renewers.delete(this.#renewer);
  }

  /** A release is not a renewal, so no rule acts on it. It is repeated after waiting renewals, which would undo it. */
  #passRelease(bytes: Uint8Array): void {
    const request = new Uint8Array(bytes);
    const deliver = (): void => this.inner.message(request);
    deliver();
    if (!this.requests.isEmpty) this.requests.push(ALL_LANES, request.length, deliver);
  }

  #failIfInjected({ rule }: Passage): boolean {
    const error = rule?.options.error;
    if (error !== undefined) this.fail(injectedStatus(error, 'LeaseKeepAlive'));
    return error !== undefined;
  }
}
