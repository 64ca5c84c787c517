/**
 * Manages the receive windows of a connection's streams. This provides backpressure for incomplete messages.
 *
 *     narrow    The window is not replenished for buffered bytes of an incomplete message, so the receiver buffers
 *       |  ^    at most `streamWindowBytes`.
 *       v  |
 *     waiting   The message needs a larger window and is queued until other streams release capacity.
 *       |  ^
 *       v  |    There is capacity: fewer than `wideStreamsMax` streams are wide and together they will buffer at
 *     wide      most `wideBytesMax`, or no other stream is wide.
 *
 * A wide stream's window is opened for the entire rest of its message. When the receiver releases the message, or the
 * handler or the stream finishes, the capacity goes to the next queued stream. A large request among hundreds of others
 * is therefore delayed, not rejected. A connection buffers at most `wideBytesMax` (or one larger request) plus a narrow
 * window per stream. A receiver that does not know the remaining size gets one narrow window at a time.
 *
 * Invariants: a stream that is not wide buffers at most `streamWindowBytes`. If no stream is wide, none is waiting.
 * Streams become wide in FIFO order, so a very large message cannot starve. All operations are O(1).
 */
import { assert } from '../base/assert.js';
import { sendWindowUpdate, WINDOW_BYTES_LARGEST } from './frames.js';
import type { Http2Limits } from './limits.js';
import type { OutputBuffer } from './output.js';
import { type Stream, StreamState, Width } from './stream.js';

export class ReceiveWindows {
  readonly #limits: Http2Limits;
  readonly #output: OutputBuffer;
  #firstWaiting: Stream | undefined = undefined;
  #lastWaiting: Stream | undefined = undefined;
  #wideStreams = 0;
  /** The sum of the `messageBytes` of all wide streams. */
  #wideBytes = 0;

  constructor(limits: Http2Limits, output: OutputBuffer) {
    this.#limits = limits;
    this.#output = output;
  }

  /** Updates the window after the receiver of an open stream was given `bytes` of data. */
  received(stream: Stream, bytes: number) {
    const { heldBytes, missingBytes } = stream.receiver!;
    // If not, the receiver has released a message, even if the next one has already started.
    const isSameMessage = heldBytes === stream.heldBytes + bytes;
    stream.heldBytes = heldBytes;
    if (!isSameMessage) this.leave(stream);
    const messageBytes = heldBytes + missingBytes;
    const narrowBytes = this.#limits.streamWindowBytes;
    if (stream.width === Width.Wide) {
      this.#wideBytes += messageBytes - stream.messageBytes;
      stream.messageBytes = messageBytes;
      if (stream.receiveWindow < Math.min(missingBytes, narrowBytes / 2)) this.#openWide(stream);
      return;
    }
    assert(heldBytes <= narrowBytes, 'a narrow stream holds more than its window', { stream: stream.id, heldBytes });
    if (messageBytes > narrowBytes) return this.#wait(stream, messageBytes);
    const moreBytes = narrowBytes - heldBytes - stream.receiveWindow;
    if (moreBytes * 2 >= narrowBytes || stream.receiveWindow < missingBytes) this.#open(stream, moreBytes);
  }

  /** Releases the stream's capacity or queue entry, so that the next queued stream may become wide. */
  leave(stream: Stream): void {
    if (stream.width === Width.Narrow) return;
    if (stream.width === Width.Waiting) {
      this.#unlink(stream);
    } else {
      this.#wideStreams -= 1;
      this.#wideBytes -= stream.messageBytes;
    }
    stream.width = Width.Narrow;
    this.#widenNext();
  }

  /** Empties the queue. Call when the connection has closed. */
  close(): void {
    let waiting = this.#firstWaiting;
    for (; waiting !== undefined; waiting = this.#firstWaiting) {
      this.#unlink(waiting);
      waiting.width = Width.Narrow;
    }
  }

  #wait(stream: Stream, messageBytes: number): void {
    stream.messageBytes = messageBytes;
    if (stream.width === Width.Waiting) return;
    stream.width = Width.Waiting;
    stream.previousWaiting = this.#lastWaiting;
    if (this.#lastWaiting === undefined) this.#firstWaiting = stream;
    else this.#lastWaiting.nextWaiting = stream;
    this.#lastWaiting = stream;
    this.#widenNext();
  }

  #unlink(stream: Stream): void {
    const { previousWaiting, nextWaiting } = stream;
    if (previousWaiting === undefined) this.#firstWaiting = nextWaiting;
    else previousWaiting.nextWaiting = nextWaiting;
    if (nextWaiting === undefined) this.#lastWaiting = previousWaiting;
    else nextWaiting.previousWaiting = previousWaiting;
    stream.previousWaiting = undefined;
    stream.nextWaiting = undefined;
  }

  /** Makes queued streams wide, in order, while there is capacity. */
  #widenNext(): void {
    let next = this.#firstWaiting;
    for (; next !== undefined && this.#hasCapacity(next.messageBytes); next = this.#firstWaiting) {
      this.#unlink(next);
      next.width = Width.Wide;
      this.#wideStreams += 1;
      this.#wideBytes += next.messageBytes;
      this.#openWide(next);
    }
    assert(next === undefined || this.#wideStreams > 0, 'streams are waiting although none is wide', {
      wideBytes: this.#wideBytes,
    });
  }

  #hasCapacity(bytes: number): boolean {
    if (this.#wideStreams === 0) return true;
    const { wideStreamsMax, wideBytesMax } = this.#limits;
    return this.#wideStreams < wideStreamsMax && this.#wideBytes + bytes <= wideBytesMax;
  }

  #openWide(stream: Stream): void {
    const missingBytes = Math.min(stream.receiver!.missingBytes, WINDOW_BYTES_LARGEST);
    const windowBytes = Math.max(missingBytes, this.#limits.streamWindowBytes);
    if (stream.state === StreamState.Open) this.#open(stream, windowBytes - stream.receiveWindow);
  }

  #open(stream: Stream, bytes: number): void {
    assert(bytes > 0, 'a window may only grow', { stream: stream.id, bytes });
    sendWindowUpdate(this.#output, stream.id, bytes);
    stream.receiveWindow += bytes;
  }
}
