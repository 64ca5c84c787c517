/**
 * A call that cannot be opened yet, because its token is being verified, the member is not ready, an election is in
 * progress, or an incident keeps the clients out. The client's messages are buffered until then.
 */
import { type ErrorStatus, EtcdErrorCode } from '../../wire/errors.js';
import { type Call, type CallListener, type CancelReason, failCall } from './call.js';

/**
 * Limit on the buffered bytes of all deferred calls, equal to a member's backlog limit. Calls beyond it are rejected.
 */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
let waitingBytes = 0;

/**
 * Opens a call when its principal is known. `principal` must not reject. A call that is canceled before is never
 * opened.
 */
export function openDeferred<Principal>(
  call: Call,
  principal: Promise<Principal>,
  open: (principal: Principal) => CallListener,
): CallListener {
  return new DeferredCall(call, principal, open);
}

class DeferredCall<Principal> implements CallListener {
  readonly #call: Call;
  #listener: CallListener | undefined;
  #messages: Uint8Array[] = [];
  #bytes = 0;
  #halfClosed = false;
  #finished = false;

  constructor(call: Call, principal: Promise<Principal>, open: (principal: Principal) => CallListener) {
    this.#call = call;
    void principal.then(known => {
      if (!this.#finished) this.#begin(open(known));
    });
  }

  message(bytes: Uint8Array): void {
    if (this.#listener !== undefined) return this.#listener.message(bytes);
    if (this.#finished) return;
    if (waitingBytes + bytes.length > WAITING_BYTES_MAX) return this.#end(EtcdErrorCode.RequestTooManyRequests);
    this.#messages.push(new Uint8Array(bytes));
    this.#bytes += bytes.length;
    waitingBytes += bytes.length;
  }

  halfClose(): void {
    if (this.#listener !== undefined) this.#listener.halfClose();
    else this.#halfClosed = true;
  }

  cancel(reason: CancelReason, status?: ErrorStatus): void {
    if (this.#listener !== undefined) return this.#listener.cancel(reason, status);
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.#end(EtcdErrorCode.ContextCanceled);
  }

  drain(): void {
    this.#listener?.drain?.();
  }

  #begin(listener: CallListener): void {
    this.#listener = listener;
    for (const message of this.#takeMessages()) listener.message(message);
    if (this.#halfClosed) listener.halfClose();
  }

  #end(error: EtcdErrorCode): void {
    this.#finished = true;
    this.#takeMessages();
    failCall(this.#call, error);
  }

  /** Removes and returns the messages that have waited. */
  #takeMessages(): Uint8Array[] {
    const messages = this.#messages;
    this.#messages = [];
    waitingBytes -= this.#bytes;
    this.#bytes = 0;
    return messages;
  }
}
