/** A unary call that waits for the member's response. */
import { SOURCES_HASHED } from '../../transport/envelope.js';
import { type EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import type { Method } from '../../wire/methods.js';
import type { EncodedPrincipal } from '../auth/principals.js';
import { type Call, failCall, type Peer, replyInParts, requiresLeader } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';
import type { MemberPort, Waiter } from '../member/port.js';

export class UnaryCall extends OneRequest implements Waiter {
  readonly #method: Method;
  readonly #port: MemberPort;
  readonly #principal: EncodedPrincipal;
  #requestId = -1;
  #ended = false;

  constructor(call: Call, method: Method, port: MemberPort, principal: EncodedPrincipal) {
    super(call);
    this.#method = method;
    this.#port = port;
    this.#principal = principal;
  }

  get source(): number {
    return sourceOf(this.call.peer);
  }

  protected override request(bytes: Uint8Array): void {
    const { call } = this;
    const isInternal = call.peer.local?.isInternal;
    call.setAtMember?.(true);
    this.#requestId = this.#port.open(this.#method, bytes, requiresLeader(call), this, this.#principal, isInternal);
  }

  protected override abandon(): void {
    this.#ended = true;
    if (this.#requestId >= 0) this.#port.cancel(this.#requestId);
  }

  override cancel(): void {
    this.abandon();
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.call.end(GrpcCode.Canceled, '');
  }

  reply(message: Uint8Array): void {
    this.#ended = true;
    this.call.setAtMember?.(false);
    this.call.reply(message);
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    this.#ended = true;
    this.call.setAtMember?.(false);
    replyInParts(this.call, parts);
  }

  end(code: EtcdErrorCode, detail: string): void {
    if (this.#ended) return;
    this.#ended = true;
    failCall(this.call, code, detail);
  }
}

/** Returns the connection's source number, or a hash of the client's port if it has none. */
export function sourceOf({ source, port }: Peer): number {
  return source ?? (port >> 1) % SOURCES_HASHED;
}
