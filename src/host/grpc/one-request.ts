/**
 * Base class for calls with a single request message: those served by a member, password calls, locks and elections.
 * Rejects clients that send no message or more than one.
 */
import { type ErrorStatus, GrpcCode } from '../../wire/errors.js';
import type { Call, CallListener, CancelReason } from './call.js';

export abstract class OneRequest implements CallListener {
  protected readonly call: Call;
  #received = false;

  constructor(call: Call) {
    this.call = call;
  }

  protected get hasReceived(): boolean {
    return this.#received;
  }

  message(bytes: Uint8Array): void {
    if (this.#received) {
      this.#reject('more than one request message for a unary call');
      return;
    }
    this.#received = true;
    this.request(bytes);
  }

  halfClose(): void {
    if (!this.#received) this.#reject('a unary call without a request message');
  }

  #reject(text: string): void {
    this.call.end(GrpcCode.Internal, `kvorum: ${text}`);
    this.abandon();
  }

  abstract cancel(reason: CancelReason, status?: ErrorStatus): void;

  /** Serves the request. The bytes are a view and only valid during the call. */
  protected abstract request(bytes: Uint8Array): void;

  /** Stops the work for a call that ended without a response. */
  protected abstract abandon(): void;
}
