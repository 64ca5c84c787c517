/**
 * Intercepts a call with one request: a unary call or a server stream.
 *
 *     request -> rule 'before' -> service -> response -> rule 'after' -> client
 *
 * The service is opened only when the request is executed, so a request that is failed or canceled before that has no
 * effect. Invariant: a request is recorded once, when its outcome for the client is known.
 */

import { EMPTY_BYTES } from '../../base/bytes.js';
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { LOCK_NAME_METADATA } from '../../wire/request-hints.js';
import {
  type Call,
  type CallListener,
  type CancelReason,
  isThirdParty,
  replyInParts,
  type Service,
} from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';
import { CANCEL_STATUSES, findConnectionLoss } from './client-status.js';
import { injectedStatus } from './failures.js';
import { failCall, InnerCall, type Responder } from './inner-call.js';
import { countKeys, sumLengths } from './key-counts.js';
import type { Origin, Passage, Registry } from './registry.js';
import { summarizeFirstChunk, summarizeRequest, summarizeResponse } from './request.js';
import type { InjectedRule } from './rule.js';
import type { RequestMethod } from './types.js';

export class InterceptedRequest extends OneRequest implements Responder {
  readonly #registry: Registry;
  readonly #method: RequestMethod;
  readonly #origin: Origin;
  readonly #service: Service;
  readonly #proxyResets: number | undefined;
  /** Set from the request's arrival until it is recorded. */
  #passage: Passage | undefined;
  /** Set while the service works on the request. */
  #inner: CallListener | undefined;
  /** The rule that waits for the response. */
  #claimed: InjectedRule | undefined;
  #cancelWait: (() => void) | undefined;

  constructor(call: Call, service: Service, registry: Registry, method: RequestMethod, origin: Origin) {
    super(call);
    this.#service = service;
    this.#registry = registry;
    this.#method = method;
    this.#origin = origin;
    this.#proxyResets = call.peer.proxy?.resets;
  }

  // Client side (CallListener).

  protected override request(bytes: Uint8Array): void {
    const summary = summarizeRequest(this.#method, bytes);
    const lockName = this.call.metadata.getBytes(LOCK_NAME_METADATA);
    if (lockName !== undefined) summary.name = new Uint8Array(lockName);
    if (this.#method === 'LeaseRevoke') this.#registry.noteRevocation(summary.lease, this.call.peer);
    const passage = this.#registry.begin(summary, this.#origin, bytes.length);
    this.#passage = passage;
    this.#registry.inFlight.add(passage);
    const rule = this.#registry.claim(passage);
    if (rule?.options.when === 'before') {
      const request = new Uint8Array(bytes);
      this.#fire(rule, passage, () => this.#execute(request));
    } else {
      this.#claimed = rule;
      this.#execute(bytes);
    }
  }

  protected override abandon(): void {
    this.cancel('protocol');
  }

  override cancel(reason: CancelReason, status?: ErrorStatus): void {
    const inner = this.#inner;
    this.#cancelWait?.();
    this.#finish(status ?? CANCEL_STATUSES[reason]);
    // The call ends when the service has stopped its work.
    if (inner === undefined) this.call.end(GrpcCode.Canceled, '');
    else inner.cancel(reason);
  }

  drain(): void {
    this.#inner?.drain?.();
  }

  // Service side (Responder).

  reply(message: Uint8Array): void {
    // The view is no longer valid when a rule releases the response.
    const response = this.#claimed === undefined ? message : new Uint8Array(message);
    this.#measure([message]);
    const { leases } = this.#registry;
    if (this.#method === 'LeaseRevoke') leases.entries.delete(this.#passage?.request.lease ?? 0n);
    if (this.#method === 'LeaseGrant')
      leases.noteResponse('grant', message, this.#origin, isThirdParty(this.call) ? this.call.peer : undefined);
    this.#onResponse(response, () => this.call.reply(response));
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    // The fields of a summary precede the keys, so the first chunk has them.
    const first = parts.find(part => part.length > 0) ?? EMPTY_BYTES;
    this.#measure(parts);
    this.#onResponse(first, () => replyInParts(this.call, parts));
  }

  sendMessage(message: Uint8Array, given?: boolean, head?: Uint8Array): boolean {
    if (this.#method === 'RangeStream' && this.#passage) this.#passage.response ??= summarizeFirstChunk(message);
    this.#measure(head === undefined ? [message] : [head, message]);
    return this.call.sendMessage(message, given, head);
  }

  end(code: number, text: string): void {
    this.#finish(code === GrpcCode.Ok ? undefined : { grpcCode: code as GrpcCode, message: text });
    this.call.end(code, text);
  }

  #execute(request: Uint8Array): void {
    this.#inner = this.#service(new InnerCall(this.call, this));
    if (this.#passage !== undefined) this.#inner.message(request);
    if (this.#passage !== undefined) this.#inner?.halfClose();
  }

  /** Adds one message of the response to the sizes of the record. */
  #measure(parts: readonly Uint8Array[]): void {
    const passage = this.#passage;
    if (passage === undefined) return;
    passage.responseBytes = (passage.responseBytes ?? 0) + sumLengths(parts);
    passage.counts = countKeys(this.#method, parts, passage.counts);
  }

  /** `start` is the beginning of the response, and `send` passes all of it to the client. */
  #onResponse(start: Uint8Array, send: () => void): void {
    const passage = this.#passage;
    const rule = this.#claimed;
    const respond = (): void => {
      this.#finish(undefined);
      send();
    };
    this.#inner = undefined;
    if (passage !== undefined) passage.response = summarizeResponse(this.#method, start);
    if (passage === undefined || rule?.active !== true) return respond();
    this.#claimed = undefined;
    this.#fire(rule, passage, respond);
  }

  #fire(rule: InjectedRule, passage: Passage, next: () => void): void {
    const { error } = rule.options;
    passage.rule = rule;
    this.#cancelWait = rule.fire({
      isAwaited: this.#origin.client === undefined,
      describe: () => this.#registry.describe(passage),
      proceed: () => (error === undefined ? next() : this.#fail(injectedStatus(error, this.#method))),
      abort: () => this.#fail(etcdError(EtcdErrorCode.Stopped)),
    });
  }

  #fail(status: ErrorStatus): void {
    this.#finish(status);
    failCall(this.call, status, this.#registry.clock);
  }

  #finish(failure: ErrorStatus | undefined): void {
    const passage = this.#passage;
    this.#passage = undefined;
    this.#inner = undefined;
    this.#claimed?.unclaim();
    this.#claimed = undefined;
    if (passage === undefined) return;
    this.#registry.inFlight.delete(passage);
    this.#registry.record(passage, findConnectionLoss(this.call.peer, this.#proxyResets) ?? failure);
  }
}
