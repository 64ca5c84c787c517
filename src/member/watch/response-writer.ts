/**
 * Writes the responses of watch streams and tracks the credit of each stream.
 *
 *   credit of a stream = initial credit - bytes sent (plus an overhead for each message) + bytes that its client has read
 *
 * A stream without credit gets no events. Its watchers then fall behind in the store, which costs no memory (V9).
 * Responses to requests are always sent, because the client waits for each of them.
 *
 * etcd sends one response for each live revision. A watcher that starts in the past or has fallen behind gets responses
 * of any size. Most gRPC clients reject a message above 4 MiB. To be accepted or rejected as with etcd, live revisions
 * are combined into small batches, and those of a watcher that catches up into large ones. A stream's
 * credit ends much earlier than etcd's buffer, so the first revisions that a watcher has missed still count as live.
 *
 * Bytes sent beyond a credit stay in memory until the client reads them, so batches are large only as long as all
 * streams together have not overdrawn much. One revision can be far larger than a batch. The unread bytes of those
 * oversized responses are limited for all streams together.
 */

import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { MESSAGE_OVERHEAD_BYTES, STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import type { ResponseHeaderTemplate } from '../../wire/header.js';
import { encodeWatchResponse, eventSize, totalEventSize, type WatchNotice, watchIdSize } from '../../wire/watch.js';
import type { Stream, Watcher } from './watcher.js';

/** Receives the responses. */
interface WatchSink {
  /** Sends a complete WatchResponse to one stream. The sink copies the bytes. */
  message(streamId: number, response: Uint8Array): void;
  /**
   * Sends one WatchResponse to many watchers. `body` lacks the watch_id (field 2): streamIds[i] gets it with
   * watchIds[i]. The sink copies everything.
   */
  fanOut(streamIds: readonly number[], watchIds: readonly bigint[], body: Uint8Array): void;
}

/** Kind of response: events, the response to a create or cancel request, or a progress notification. */
export type WatchSend = 'events' | 'control' | 'progress';

/** Measures the time that the sink takes. */
export interface SendTimes {
  sending(): void;
  /** Reports that `responses` responses were sent together, with `events` events each. */
  sent(kind: WatchSend, responses: number, events: number): void;
}

export interface WatchResponseWriterOptions {
  readonly header: ResponseHeaderTemplate;
  readonly raftTerm: () => number;
  readonly sink: WatchSink;
  readonly times?: SendTimes;
  /** Responses of this size or larger are split into fragments if the watcher requested fragments. */
  readonly responseBytesMax: number;
  /** The size up to which the events of an unsynced watcher are combined into one response; 12 MiB by default. */
  readonly batchBytesMax?: number;
}

/** Large enough for ten 1 MiB values, and small enough to handle in one turn. */
const BATCH_BYTES_MAX_DEFAULT = Math.min(12 * 1024 * 1024, BODY_BYTES_MAX / 4);
const SMALL_BATCH_BYTES_MAX = 1024 * 1024;
/** Total overdraft of all streams at which all batches are small. */
const OVERDRAWN_BYTES_MAX = 64 * 1024 * 1024;
/** Total size of the unread oversized responses at which further ones wait. */
const OVERSIZED_BYTES_MAX = 2 * BODY_BYTES_MAX;

/** Maximum number of revisions in one response, as in etcd. */
export const REVISIONS_MAX = 1000;

export class WatchResponseWriter {
  readonly #options: WatchResponseWriterOptions;
  /** The watchers that get the next body. */
  readonly #streamIds: number[] = [];
  readonly #watchIds: bigint[] = [];
  /** Events sent, counted once for each watcher. */
  eventsSent = 0;
  /** The bytes sent beyond the credit of their streams. */
  #overdrawnBytes = 0;
  /** The sum of `oversizedBytes` of all streams. */
  #oversizedBytes = 0;

  constructor(options: WatchResponseWriterOptions) {
    this.#options = { ...options, responseBytesMax: Math.min(options.responseBytesMax, BODY_BYTES_MAX) };
  }

  /** The target size of a response to a synced watcher: only one with a single revision is larger. */
  get liveBytes(): number {
    return Math.min(this.#options.responseBytesMax / 2, SMALL_BATCH_BYTES_MAX);
  }

  /** Returns the target size of the next response to an unsynced watcher: only one with a single revision is larger. */
  catchUpBytes({ next, bufferedEnd }: Watcher): number {
    const { batchBytesMax = BATCH_BYTES_MAX_DEFAULT } = this.#options;
    const isLarge = next >= bufferedEnd && this.#overdrawnBytes < OVERDRAWN_BYTES_MAX;
    return isLarge ? Math.max(this.liveBytes, batchBytesMax) : this.liveBytes;
  }

  /** Whether oversized responses have to wait until clients have read earlier ones. */
  get isFull(): boolean {
    return this.#oversizedBytes >= OVERSIZED_BYTES_MAX;
  }

  /** Returns whether a response with events of this size has to wait until `isFull` is false. */
  mustWait(bytes: number): boolean {
    return bytes > BATCH_BYTES_MAX_DEFAULT && this.isFull;
  }

  /** Returns credit for `bytes` that the client has read. The credit never exceeds its initial value. */
  addCredit(stream: Stream, bytes: number): void {
    this.#setCredit(stream, Math.min(stream.credit + bytes, STREAM_CREDIT_BYTES));
  }

  /** Clears the overdraft of a closed stream, whose unread responses have been freed. */
  releaseStream(stream: Stream): void {
    this.#setCredit(stream, 0);
  }

  /** Sends a response without events. */
  sendNotice(stream: Stream, revision: number, notice: WatchNotice): void {
    const isControl = notice.created === true || notice.canceled === true;
    this.#send(stream, this.#encode(revision, notice), isControl ? 'control' : 'progress');
  }

  /** Encodes events [from, to) as a response for many watchers. */
  encodeBody(revision: number, events: readonly Uint8Array[], from: number, to: number): Uint8Array {
    return this.#encode(revision, {}, events, from, to);
  }

  /** Adds a watcher to those that get the next body. `bodyBytes` is the size of that body. */
  collect({ stream, id }: Watcher, bodyBytes: number): void {
    this.#streamIds.push(stream.id);
    this.#watchIds.push(id);
    this.#setCredit(stream, stream.credit - bodyBytes - watchIdSize(id) - MESSAGE_OVERHEAD_BYTES);
  }

  /** Sends the body, which has `events` events, to the collected watchers. */
  fanOut(body: Uint8Array, events: number): void {
    const responses = this.#streamIds.length;
    if (responses === 0) return;
    const { sink, times } = this.#options;
    times?.sending();
    sink.fanOut(this.#streamIds, this.#watchIds, body);
    times?.sent(events === 0 ? 'progress' : 'events', responses, events);
    this.#streamIds.length = 0;
    this.#watchIds.length = 0;
  }

  /**
   * Sends the encoded events [from, to) to one watcher, in fragments if they are large and the watcher requested that.
   */
  sendEvents(watcher: Watcher, revision: number, events: readonly Uint8Array[], from: number, to: number): void {
    const { stream, id: watchId, fragment } = watcher;
    this.eventsSent += to - from;
    const bytes = totalEventSize(events, from, to);
    const canSplit = fragment && to - from >= 2;
    if (!canSplit || this.#encode(revision, { watchId }).length + bytes < this.#options.responseBytesMax) {
      this.#send(stream, this.#encode(revision, { watchId }, events, from, to), 'events', to - from);
    } else this.#sendFragments(watcher, revision, events, from, to);
    if (bytes <= BATCH_BYTES_MAX_DEFAULT) return;
    stream.oversizedBytes += bytes;
    this.#oversizedBytes += bytes;
  }

  #sendFragments(watcher: Watcher, revision: number, events: readonly Uint8Array[], from: number, to: number): void {
    const { stream, id: watchId, fragment } = watcher;
    const headerBytes = this.#encode(revision, { watchId, fragment }).length;
    let first = from;
    while (first < to) {
      const end = this.#fragmentEnd(headerBytes, events, first, to);
      const response = this.#encode(revision, { watchId, fragment: end < to }, events, first, end);
      this.#send(stream, response, 'events', end - first);
      first = end;
    }
  }

  /**
   * Finds the end of the fragment that begins at `first`. It stays below the limit unless one event alone exceeds it.
   */
  #fragmentEnd(headerBytes: number, events: readonly Uint8Array[], first: number, to: number): number {
    let bytes = headerBytes + eventSize(events[first]!);
    let end = first + 1;
    while (end < to) {
      bytes += eventSize(events[end]!);
      if (bytes >= this.#options.responseBytesMax) break;
      end += 1;
    }
    return end;
  }

  /**
   * Finds the end of the response that begins at `from`. A response ends between two revisions, when it is large or has
   * many revisions. mains[i] is the revision of events[i].
   */
  responseEnd(mains: readonly number[], events: readonly Uint8Array[], from: number, targetBytes: number): number {
    let bytes = 0;
    let end = from;
    for (let revisions = 0; revisions < REVISIONS_MAX && end < events.length; revisions += 1) {
      let next = end;
      for (; next < events.length && mains[next] === mains[end]; next += 1) bytes += eventSize(events[next]!);
      if (revisions > 0 && bytes > targetBytes) break;
      end = next;
    }
    return end;
  }

  #send(stream: Stream, response: Uint8Array, kind: WatchSend, events = 0): void {
    this.#setCredit(stream, stream.credit - response.length - MESSAGE_OVERHEAD_BYTES);
    const { sink, times } = this.#options;
    times?.sending();
    sink.message(stream.id, response);
    times?.sent(kind, 1, events);
  }

  #setCredit(stream: Stream, credit: number): void {
    this.#overdrawnBytes += Math.max(0, -credit) - Math.max(0, -stream.credit);
    stream.credit = credit;
    if (credit < 0) return;
    this.#oversizedBytes -= stream.oversizedBytes;
    stream.oversizedBytes = 0;
  }

  #encode(
    revision: number,
    notice: WatchNotice,
    events?: readonly Uint8Array[],
    from?: number,
    to?: number,
  ): Uint8Array {
    const { header, raftTerm } = this.#options;
    return encodeWatchResponse(header, revision, raftTerm(), notice, events, from, to);
  }
}
