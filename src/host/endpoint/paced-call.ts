/**
 * Passes a burst of watch responses to the client's connection no faster than the client reads them.
 *
 * A member sends the events of a revision at once, whatever their size. The connection would take the next message, such
 * as a fragment or the response to a request, for the sign of a slow reader, and reset the stream.
 *
 * The queue is bounded: the member gets no credit until it is empty, and limits the large responses that are unread.
 */
import { concatBytes, EMPTY_BYTES } from '../../base/bytes.js';
import { type ErrorStatus, GrpcCode } from '../../wire/errors.js';
import { type Call, type CallListener, type CancelReason, NOOP_LISTENER, type Service } from '../grpc/call.js';
import { InnerCall, type Responder } from '../intercept/inner-call.js';

/** Messages are queued while the call has more unsent bytes than this. It lies well below the limit for slow readers. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
/** Responses to requests need no credit. Beyond this many, the connection decides about a client that does not read. */
export const QUEUED_MESSAGES_MAX = 10_000;

export class PacedCall implements CallListener, Responder {
  readonly #call: Call;
  readonly #queue: Uint8Array[] = [];
  #inner = NOOP_LISTENER;

  constructor(call: Call) {
    this.#call = call;
  }

  open(service: Service): this {
    this.#inner = service(new InnerCall(this.#call, this));
    return this;
  }

  // Client side (CallListener).

  message(bytes: Uint8Array): void {
    this.#inner.message(bytes);
  }

  halfClose(): void {
    this.#inner.halfClose();
  }

  cancel(reason: CancelReason, status?: ErrorStatus): void {
    this.#queue.length = 0;
    this.#inner.cancel(reason, status);
  }

  drain(): void {
    while (this.#queue.length > 0) if (!this.#sendOldest()) return;
    this.#inner.drain?.();
  }

  // Service side (Responder).

  sendMessage(message: Uint8Array, given = false, head?: Uint8Array): boolean {
    if (this.#queue.length === 0 && this.#call.unsentBytes <= UNSENT_BYTES_MAX) {
      return this.#call.sendMessage(message, given, head);
    }
    this.#queue.push(given && head === undefined ? message : concatBytes(head ?? EMPTY_BYTES, message));
    if (this.#queue.length > QUEUED_MESSAGES_MAX) this.#sendOldest();
    return false;
  }

  reply(message: Uint8Array): void {
    this.sendMessage(message);
    this.end(GrpcCode.Ok, '');
  }

  end(code: number, text: string): void {
    while (code === GrpcCode.Ok && this.#queue.length > 0) this.#sendOldest();
    this.#queue.length = 0;
    this.#call.end(code, text);
  }

  #sendOldest(): boolean {
    return this.#call.sendMessage(this.#queue.shift() as Uint8Array, true);
  }
}
