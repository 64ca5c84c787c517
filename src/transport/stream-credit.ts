/**
 * Credit-based flow control for a response stream, tracked on both sides of the ring.
 *
 *     member: credit starts at STREAM_CREDIT_BYTES; every message subtracts its size plus an overhead
 *     host:   returns credit in steps of CREDIT_STEP_BYTES as the client's connection accepts data
 *
 * A message is sent in full while any credit is left, so the last one may overdraw it.
 */

/** Initial credit: how many bytes a stream may send ahead of its client. */
export const STREAM_CREDIT_BYTES = 256 * 1024;

/** Fixed cost per message, for frames and objects. */
export const MESSAGE_OVERHEAD_BYTES = 64;

/** Credit is returned in batches, because each return costs a record. */
const CREDIT_STEP_BYTES = STREAM_CREDIT_BYTES / 4;

/** The host's side of one stream: decides when to return credit, and how much. */
export class CreditReturn {
  #owedBytes = 0;
  #blocked = false;

  /** Records a sent message. `accepted` is false under backpressure. Returns the credit to return now, or 0. */
  sent(messageBytes: number, accepted: boolean): number {
    this.#owedBytes += messageBytes + MESSAGE_OVERHEAD_BYTES;
    if (!accepted) this.#blocked = true;
    return this.#due(CREDIT_STEP_BYTES);
  }

  /** Records that backpressure has ended. Returns the credit to return now. */
  drained(): number {
    this.#blocked = false;
    return this.#due(1);
  }

  #due(bytesMin: number): number {
    if (this.#blocked || this.#owedBytes < bytesMin) return 0;
    const bytes = this.#owedBytes;
    this.#owedBytes = 0;
    return bytes;
  }
}
