/** A unary call that waits for the member's response. */
import { sharedClockMs } from '../../transport/clock.js';
import { SOURCES_HASHED } from '../../transport/envelope.js';
import type { SlowApply } from '../../transport/slow-apply.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import type { Method } from '../../wire/methods.js';
import type { EncodedPrincipal } from '../auth/principals.js';
import { type Call, type CancelReason, failCall, type Peer, replyInParts, requiresLeader } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';
import type { Origin } from '../intercept/registry.js';
import type { MemberPort, Waiter } from '../member/port.js';
import { type Requester, TimedRequest } from '../slow-log/timed-request.js';
import { findOrigin, type RouterContext } from './router-context.js';

export class UnaryCall extends OneRequest implements Waiter, Requester {
  readonly #method: Method;
  readonly #port: MemberPort;
  readonly #principal: EncodedPrincipal;
  readonly #context: RouterContext;
  #timed: TimedRequest | undefined = undefined;
  #requestId = -1;
  #ended = false;

  constructor(call: Call, method: Method, port: MemberPort, principal: EncodedPrincipal, context: RouterContext) {
    super(call);
    this.#method = method;
    this.#port = port;
    this.#principal = principal;
    this.#context = context;
  }

  get source(): number {
    return sourceOf(this.call.peer);
  }

  findOrigin(): Origin {
    return findOrigin(this.call, this.#port, this.#principal, this.#context);
  }

  protected override request(bytes: Uint8Array): void {
    const { call } = this;
    const isInternal = call.peer.local?.isInternal;
    call.setAtMember?.(true);
    this.#requestId = this.#port.open(this.#method, bytes, requiresLeader(call), this, this.#principal, isInternal);
    const log = this.#context.interception?.slowLog;
    if (log === undefined || this.#ended) return;
    this.#timed = new TimedRequest(log, this, call, this.#method, bytes, this.#port.sendingMs);
  }

  protected override abandon(): void {
    this.#ended = true;
    if (this.#requestId >= 0) this.#port.cancel(this.#requestId);
  }

  override cancel(reason: CancelReason): void {
    this.#logFailure(reason === 'deadline' ? EtcdErrorCode.ContextDeadlineExceeded : EtcdErrorCode.ContextCanceled);
    this.abandon();
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.call.end(GrpcCode.Canceled, '');
  }

  onSlowApply(notice: SlowApply): void {
    if (this.#timed !== undefined) this.#timed.slowApply = notice;
  }

  reply(message: Uint8Array): void {
    const { receivingMs } = this.#port;
    if (this.#timed?.isSlow(receivingMs) === true) this.#timed.log(receivingMs, [message]);
    this.#ended = true;
    this.call.setAtMember?.(false);
    this.call.reply(message);
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    this.#timed?.log(this.#port.receivingMs, parts);
    this.#ended = true;
    this.call.setAtMember?.(false);
    replyInParts(this.call, parts);
  }

  end(code: EtcdErrorCode, detail: string): void {
    if (this.#ended) return;
    this.#logFailure(code, detail);
    this.#ended = true;
    failCall(this.call, code, detail);
  }

  #logFailure(code: EtcdErrorCode, detail = ''): void {
    if (!this.#ended) this.#timed?.log(sharedClockMs(), etcdError(code, detail).message);
  }
}

/** Returns the connection's source number, or a hash of the client's port if it has none. */
export function sourceOf({ source, port }: Peer): number {
  return source ?? (port >> 1) % SOURCES_HASHED;
}
