/**
 * Buffers a request body until a listener is attached. The listener receives every event once, and none after the end.
 */
import type { CancelReason } from '../grpc/call.js';
import type { BodyListener } from './exchange.js';

export class BodyBuffer {
  #listener: BodyListener | undefined = undefined;
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  #ended = false;
  #gone: CancelReason | undefined = undefined;
  #closed = false;

  /** Whether the body is complete or has ended early. */
  get complete(): boolean {
    return this.#ended || this.#gone !== undefined || this.#closed;
  }

  /** The bytes that are held or that the listener has not used yet. */
  get heldBytes(): number {
    if (this.complete) return 0;
    return this.#listener === undefined ? this.#heldBytes : this.#listener.heldBytes;
  }

  /** Attaches `listener` and replays the buffered events to it. */
  read(listener: BodyListener): void {
    this.#listener = listener;
    const held = this.#held;
    this.#held = [];
    for (const bytes of held) if (!this.#closed) listener.onData(bytes);
    if (this.#ended && !this.#closed) listener.onEnd();
    if (this.#gone !== undefined && !this.#closed) listener.onGone(this.#gone);
  }

  /** The bytes are only valid during the call. */
  data(bytes: Uint8Array) {
    if (this.complete) return;
    if (this.#listener !== undefined) return this.#listener.onData(bytes);
    this.#held.push(bytes.slice());
    this.#heldBytes += bytes.length;
  }

  end(): void {
    if (this.complete) return;
    this.#ended = true;
    this.#listener?.onEnd();
  }

  gone(reason: CancelReason): void {
    if (this.#closed || this.#gone !== undefined) return;
    this.#gone = reason;
    this.#listener?.onGone(reason);
  }

  drain(): void {
    if (!this.#closed && this.#gone === undefined) this.#listener?.onDrain();
  }

  /** Discards all later events. */
  close(): void {
    this.#closed = true;
  }
}
