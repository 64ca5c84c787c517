/**
 * The producing end of a link.
 *
 *   trySend --(fits?)--> ring        lossy lane: all of the message or nothing, and it may overtake the backlog
 *   send ----(fits?)---> ring        lossless lane: in order, and never lost while the consumer is alive
 *      \--(else)--> backlog --flush--> ring
 *   flush: backlog to ring, ONE store of the tail, at most one ring of the consumer's doorbell
 *
 * The lossless lane leaves a quarter of the ring to the lossy one, so that a long snapshot does not starve heartbeats.
 * Messages longer than a fragment become several records; those of the two lanes may interleave, those of one may not.
 *
 * Invariants: a link has one Sender at a time, on one thread. #head <= HEAD <= TAIL <= #tail <= #head + capacity. While
 * the backlog is not empty, the lossless lane writes only the backlog's first message.
 */
import { assert } from '../base/assert.js';
import { copyBytes } from '../base/bytes.js';
import { type Doorbell, Wakeup } from './doorbell.js';
import { FLAGS_MAX } from './envelope.js';
import {
  assertIncarnation,
  CELL_CONSUMER_INCARNATION,
  CELL_HEAD,
  CELL_PRODUCER_INCARNATION,
  CELL_PRODUCER_WAITING,
  CELL_TAIL,
  CONTROL_BYTES,
  FLAG_LOSSLESS,
  fragmentBytesMax,
  HEADER_BYTES,
  type LinkBuffers,
  MESSAGE_BYTES_MAX,
  ringBytes,
} from './layout.js';

interface SenderOptions {
  readonly link: LinkBuffers;
  /** This thread's incarnation. Must be greater than that of any earlier Sender on this link. */
  readonly incarnation: number;
  /** The consumer's doorbell. */
  readonly doorbell: Doorbell;
}

/** A lossless message in the backlog. `offset` is the number of its bytes that are already in the ring. */
interface BacklogEntry {
  readonly kindWord: number;
  readonly id: number;
  readonly recipient: number;
  readonly bytes: Uint8Array;
  offset: number;
}

const EMPTY = new Uint8Array(0);

export class Sender {
  readonly #control: Int32Array;
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #capacity: number;
  readonly #mask: number;
  readonly #fragmentBytes: number;
  /** Maximum ring usage for the lossless lane. */
  readonly #losslessBytes: number;
  readonly #incarnation: number;
  readonly #doorbell: Doorbell;
  /** Written up to here. */
  #tail: number;
  /** Published up to here: what this thread last stored in TAIL. */
  #published: number;
  /** HEAD as last read. The consumer may be ahead of it. */
  #head: number;
  #sequence = 0;
  #backlog: BacklogEntry[] = [];
  /** The first message of #backlog that is not in the ring. */
  #backlogFront = 0;
  #backlogBytes = 0;
  #publishedBytes = 0;
  #unannouncedBytes = 0;
  #droppedMessages = 0;
  #abandonedMessages = 0;

  /** Attaches to the link after the last published record. A predecessor's unpublished records are discarded. */
  constructor({ link, incarnation, doorbell }: SenderOptions) {
    this.#control = new Int32Array(link.memory, 0, CONTROL_BYTES / 4);
    this.#words = new Int32Array(link.memory, CONTROL_BYTES);
    this.#bytes = new Uint8Array(link.memory, CONTROL_BYTES);
    this.#capacity = ringBytes(link);
    this.#mask = this.#capacity - 1;
    this.#fragmentBytes = fragmentBytesMax(this.#capacity);
    this.#losslessBytes = this.#capacity - this.#capacity / 4;
    this.#incarnation = incarnation;
    this.#doorbell = doorbell;
    // Atomic: a predecessor on another thread wrote these cells.
    assertIncarnation(incarnation, Atomics.load(this.#control, CELL_PRODUCER_INCARNATION));
    this.#tail = Atomics.load(this.#control, CELL_TAIL);
    this.#published = this.#tail;
    this.#head = Atomics.load(this.#control, CELL_HEAD);
    this.#assertUsed();
    // Atomic: clear the predecessor's waiting flag, which the consumer may be reading.
    Atomics.store(this.#control, CELL_PRODUCER_WAITING, 0);
    // Atomic: from here on the consumer drops what is left of older incarnations.
    Atomics.store(this.#control, CELL_PRODUCER_INCARNATION, incarnation);
  }

  /** Bytes queued in memory because the ring is full. Callers should apply backpressure when it grows. */
  get backlogBytes(): number {
    return this.#backlogBytes;
  }

  /** Bytes that the consumer has not consumed yet, in the ring and in the backlog. */
  get unconsumedBytes(): number {
    this.#readHead();
    return ((this.#tail - this.#head) | 0) + this.#backlogBytes;
  }

  /** Asks the consumer to ring this thread's doorbell once it has consumed something. It sees only flushed records. */
  ringWhenConsumed(): void {
    // Atomic, and before the caller rechecks `unconsumedBytes`: either that has shrunk, or the consumer sees the flag.
    Atomics.store(this.#control, CELL_PRODUCER_WAITING, 1);
  }

  /** Bytes published to the ring, including record headers and padding. */
  get publishedBytes(): number {
    return this.#publishedBytes;
  }

  /** Bytes that were published since the consumer's doorbell was last rung. */
  get unannouncedBytes(): number {
    return this.#unannouncedBytes;
  }

  /** Rings the consumer's doorbell if records were published without that. */
  announce(): void {
    if (this.#unannouncedBytes === 0) return;
    this.#unannouncedBytes = 0;
    this.#doorbell.ring();
  }

  /** Messages that trySend rejected. */
  get droppedMessages(): number {
    return this.#droppedMessages;
  }

  /** Backlog messages that were dropped because their consumer was replaced. */
  get abandonedMessages(): number {
    return this.#abandonedMessages;
  }

  /**
   * Writes a message if all of it fits into the ring now; otherwise writes nothing and returns false. It becomes
   * visible with the next flush. `prefix` goes before `payload`; both are copied before this returns. `aux` is a
   * uint16, `id` a uint32. A message longer than half the ring, which even an empty ring might not hold, goes to the
   * backlog instead if the backlog is empty. Only such a message can be overtaken by later lossy ones.
   */
  trySend(kind: number, aux: number, id: number, payload: Uint8Array, prefix: Uint8Array = EMPTY, flags = 0): boolean {
    const bytes = prefix.length + payload.length;
    if (bytes <= this.#fragmentBytes) {
      const kindWord = pack(kind, flags, aux);
      if (this.#writeRecord(kindWord, id, prefix, payload, 0, bytes, this.#currentConsumer(), this.#capacity))
        return true;
      this.#publish(); // The consumer can free space only by consuming published records.
      this.#droppedMessages += 1;
      return false;
    }
    return this.#trySendLarge(kind, aux, id, payload, prefix, flags);
  }

  /**
   * Sends a message reliably: what does not fit is queued in the backlog, in order, and moved on each flush. Both parts
   * are copied before this returns. The message is dropped only if its consumer dies; the next consumer never sees it.
   */
  send(kind: number, aux: number, id: number, payload: Uint8Array, prefix: Uint8Array = EMPTY, flags = 0): void {
    const bytes = prefix.length + payload.length;
    assert(bytes <= MESSAGE_BYTES_MAX, 'sender: the message is too long', { bytes });
    const kindWord = pack(kind, flags | FLAG_LOSSLESS, aux);
    const recipient = this.#currentConsumer();
    let offset = 0;
    if (this.#backlogFront === this.#backlog.length) {
      do {
        const end = Math.min(bytes, offset + this.#fragmentBytes);
        if (!this.#writeRecord(kindWord, id, prefix, payload, offset, end, recipient, this.#losslessBytes)) break;
        if (end === bytes) return;
        offset = end;
      } while (offset < bytes);
    }
    this.#enqueue(kindWord, id, prefix, payload, recipient, offset);
    this.#moveBacklog();
    this.#publish();
  }

  /**
   * Moves as much of the backlog as fits, publishes all written records, and rings the consumer if there are new ones.
   * `wakeup` applies only without a backlog.
   */
  flush(wakeup: Wakeup = Wakeup.always): void {
    if (this.#backlogFront === this.#backlog.length) {
      this.#publish(wakeup);
      return;
    }
    this.#moveBacklog();
    this.#publish();
    if (this.#backlogFront === this.#backlog.length) return;
    // Atomic, and before HEAD is read again: either we see what the consumer freed, or it sees that we wait.
    Atomics.store(this.#control, CELL_PRODUCER_WAITING, 1);
    this.#moveBacklog();
    this.#publish();
  }

  #trySendLarge(
    kind: number,
    aux: number,
    id: number,
    payload: Uint8Array,
    prefix: Uint8Array,
    flags: number,
  ): boolean {
    const bytes = prefix.length + payload.length;
    if (bytes > this.#capacity / 2) {
      if (this.#backlogFront !== this.#backlog.length) {
        this.#droppedMessages += 1;
        return false;
      }
      this.send(kind, aux, id, payload, prefix, flags);
      return true;
    }
    if (!this.#fits(prefix, payload)) {
      this.#publish();
      this.#droppedMessages += 1;
      return false;
    }
    const kindWord = pack(kind, flags, aux);
    const recipient = this.#currentConsumer();
    for (let offset = 0; offset < bytes; offset += this.#fragmentBytes) {
      const end = Math.min(bytes, offset + this.#fragmentBytes);
      const written = this.#writeRecord(kindWord, id, prefix, payload, offset, end, recipient, this.#capacity);
      assert(written, 'sender: a fragment did not fit although its message did', { offset, bytes });
    }
    return true;
  }

  /** Returns whether all records of a message fit into the ring now. */
  #fits(prefix: Uint8Array, payload: Uint8Array): boolean {
    const bytes = prefix.length + payload.length;
    let tail = this.#tail;
    for (let offset = 0; offset < bytes; offset += this.#fragmentBytes) {
      const length = Math.min(bytes - offset, this.#fragmentBytes);
      const size = recordBytes(length, paddingBefore(prefix, payload, offset));
      const toEnd = this.#capacity - (tail & this.#mask);
      tail = (tail + (size <= toEnd ? size : toEnd + size)) | 0;
    }
    if (((tail - this.#head) | 0) <= this.#capacity) return true;
    this.#readHead();
    return ((tail - this.#head) | 0) <= this.#capacity;
  }

  /**
   * Writes bytes [from, to) of the message prefix + payload as one record, if the ring then holds at most `limit`
   * bytes.
   */
  #writeRecord(
    kindWord: number,
    id: number,
    prefix: Uint8Array,
    payload: Uint8Array,
    from: number,
    to: number,
    recipient: number,
    limit: number,
  ): boolean {
    const padding = paddingBefore(prefix, payload, from);
    const size = recordBytes(to - from, padding);
    let position = this.#tail & this.#mask;
    const toEnd = this.#capacity - position;
    const need = size <= toEnd ? size : toEnd + size;
    if (((this.#tail - this.#head + need) | 0) > limit) {
      this.#readHead();
      if (((this.#tail - this.#head + need) | 0) > limit) return false;
    }
    const words = this.#words;
    if (size > toEnd) {
      words[position >> 2] = toEnd;
      words[(position >> 2) + 1] = 0;
      position = 0;
    }
    const word = position >> 2;
    words[word] = (to - from) | (padding << 28);
    words[word + 1] = kindWord;
    words[word + 2] = id;
    words[word + 3] = this.#incarnation;
    words[word + 4] = this.#sequence;
    words[word + 5] = prefix.length + payload.length;
    words[word + 6] = from;
    words[word + 7] = recipient;
    this.#sequence = (this.#sequence + 1) | 0;
    this.#copy(prefix, payload, from, to, position + HEADER_BYTES + padding);
    this.#tail = (this.#tail + need) | 0;
    return true;
  }

  #copy(prefix: Uint8Array, payload: Uint8Array, from: number, to: number, target: number): void {
    const bytes = this.#bytes;
    const prefixBytes = prefix.length;
    let position = target;
    if (from < prefixBytes) {
      const part = from === 0 && to >= prefixBytes ? prefix : prefix.subarray(from, to);
      bytes.set(part, position);
      position += part.length;
    }
    if (to > prefixBytes) {
      const start = Math.max(0, from - prefixBytes);
      const isEntirePayload = start === 0 && to === prefixBytes + payload.length;
      copyBytes(isEntirePayload ? payload : payload.subarray(start, to - prefixBytes), bytes, position);
    }
  }

  /** Copies a message whose first `offset` bytes are in the ring already to the end of the backlog. */
  #enqueue(
    kindWord: number,
    id: number,
    prefix: Uint8Array,
    payload: Uint8Array,
    recipient: number,
    offset: number,
  ): void {
    const length = prefix.length + payload.length;
    // Buffer's pool is ten times faster for small messages, and adjacent allocations leave the backlog together.
    const bytes = Buffer.allocUnsafe(length);
    bytes.set(prefix);
    bytes.set(payload, prefix.length);
    this.#backlog.push({ kindWord, id, recipient, bytes, offset });
    this.#backlogBytes += HEADER_BYTES + length;
  }

  /** Moves records from the backlog into the ring until it is empty or the ring is full. */
  #moveBacklog(): void {
    const consumer = this.#currentConsumer();
    while (this.#backlogFront < this.#backlog.length) {
      const front = this.#backlog[this.#backlogFront]!;
      if (front.recipient !== consumer && front.recipient !== 0) this.#abandonedMessages += 1;
      else if (!this.#moveMessage(front)) break;
      this.#backlogFront += 1;
      this.#backlogBytes -= HEADER_BYTES + front.bytes.length;
    }
    // Compact only when half of the array is sent, which keeps the amortized cost per message constant.
    if (this.#backlogFront * 2 >= this.#backlog.length) {
      this.#backlog.splice(0, this.#backlogFront);
      this.#backlogFront = 0;
    }
    assert(this.#backlog.length > 0 || this.#backlogBytes === 0, 'sender: an empty backlog must have zero bytes');
  }

  /** Returns whether all of the message is in the ring now. An empty message is one record, too. */
  #moveMessage(message: BacklogEntry): boolean {
    const { kindWord, id, bytes, recipient } = message;
    do {
      const end = Math.min(bytes.length, message.offset + this.#fragmentBytes);
      if (!this.#writeRecord(kindWord, id, EMPTY, bytes, message.offset, end, recipient, this.#losslessBytes))
        return false;
      message.offset = end;
    } while (message.offset < bytes.length);
    return true;
  }

  #publish(wakeup: Wakeup = Wakeup.always): void {
    const bytes = (this.#tail - this.#published) | 0;
    if (bytes === 0) return;
    // Atomic: all earlier writes, headers and payloads, are visible to the thread that reads this tail.
    Atomics.store(this.#control, CELL_TAIL, this.#tail);
    this.#publishedBytes += bytes;
    this.#unannouncedBytes += bytes;
    this.#published = this.#tail;
    const canWait = wakeup === Wakeup.never || (wakeup === Wakeup.unlessOnStandby && this.#doorbell.isOnStandby);
    if (!canWait) this.announce();
  }

  #readHead(): void {
    // Atomic: the consumer has read everything before this head, so its bytes may be written again.
    this.#head = Atomics.load(this.#control, CELL_HEAD);
    this.#assertUsed();
  }

  #assertUsed(): void {
    const used = (this.#tail - this.#head) | 0;
    assert(used >= 0 && used <= this.#capacity, 'sender: 0 <= tail - head <= capacity', { used });
  }

  /** Returns the current consumer's incarnation, or 0 if none has attached. Its cache line is rarely written. */
  #currentConsumer(): number {
    // Atomic: once we have learned of a new incarnation by any means, messages are addressed to it.
    return Atomics.load(this.#control, CELL_CONSUMER_INCARNATION);
  }
}

/** Returns the size of header, padding and payload, rounded up to a multiple of 8. */
function recordBytes(length: number, padding: number): number {
  return (HEADER_BYTES + padding + length + 7) & ~7;
}

/**
 * Returns the padding that gives the payload the same alignment in the ring as in its source. V8 copies between shared
 * and other memory word by word if the alignments match, and otherwise byte by byte: 43 versus 180 ns for 300 bytes, 24
 * versus 112 us for 256 KiB.
 */
function paddingBefore(prefix: Uint8Array, payload: Uint8Array, from: number): number {
  return (payload.byteOffset - prefix.length + from) & 7;
}

function pack(kind: number, flags: number, aux: number): number {
  assert(kind >= 1 && kind <= 0xff && aux >= 0 && aux <= 0xffff, 'sender: kind or aux out of range');
  assert((flags & ~FLAG_LOSSLESS) <= FLAGS_MAX, 'sender: flags out of range');
  return kind | (flags << 8) | (aux << 16);
}
