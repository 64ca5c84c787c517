/**
 * The receiving end of a link.
 *
 *   ring --> record --> stale? dropped --> fragment? assembled --> [fault queue] --> handler
 *
 * A fragmented message is assembled in a dedicated buffer, which the handler may keep. For kinds whose handler copies
 * what it needs, one buffer is reused, because a megabyte of garbage per message costs more than handling the message.
 *
 * A record is stale if it comes from an older producer than the newest one, or was sent to an earlier consumer. A
 * restarted member thus gets neither its own old messages nor those for its predecessor.
 *
 * Invariants: a link has one Receiver at a time, on one thread. HEAD <= #head <= #tail <= TAIL. A record's memory is
 * released (HEAD is stored) only after its handler has returned or thrown. Sequences are contiguous per producer
 * incarnation; each lane has at most one message in assembly.
 */
import { assert } from '../base/assert.js';
import { allocateAligned, copyBytes } from '../base/bytes.js';
import { Prng } from '../base/prng.js';
import type { Doorbell } from './doorbell.js';
import { FaultQueue } from './faults.js';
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

/**
 * Handles one message. `payload` is a view of shared memory that is valid only during the call: copy what you keep, and
 * never pass the view to anything asynchronous (sockets, files, LMDB's put). `Buffer.from(payload)` copies 300 bytes in
 * 0.2 us because it uses a pool; `payload.slice()` and `new Uint8Array(payload)` take 2 us to allocate an ArrayBuffer.
 * (The view itself costs 0.05 us.) If the handler throws, the message still counts as consumed.
 */
export type MessageHandler = (kind: number, aux: number, id: number, payload: Uint8Array, flags: number) => void;

interface ReceiverOptions {
  readonly link: LinkBuffers;
  /** This thread's incarnation. Must be greater than that of any earlier Receiver on this link. */
  readonly incarnation: number;
  /** The producer's doorbell, rung when the producer is waiting for free space. */
  readonly doorbell: Doorbell;
  /** Random source for injected faults. The default is seeded with the incarnation. */
  readonly prng?: Prng;
  /** Returns true for kinds whose reassembled messages, like unfragmented ones, are valid only during the handler. */
  readonly borrows?: (kind: number) => boolean;
}

/** A partially received fragmented message. */
interface Assembly {
  readonly bytes: Uint8Array;
  filled: number;
}

/** Maximum size of the reused assembly buffer: two of the largest requests, or a large range response. */
const REUSABLE_BYTES_MAX = 4 * 1024 * 1024;
const neverBorrows = (): boolean => false;

export class Receiver {
  readonly #control: Int32Array;
  readonly #words: Int32Array;
  readonly #memory: SharedArrayBuffer;
  readonly #capacity: number;
  readonly #mask: number;
  readonly #fragmentBytes: number;
  readonly #incarnation: number;
  /** Whether this is the first consumer, which also gets records addressed to 0 (sent before any consumer attached). */
  readonly #first: boolean;
  readonly #doorbell: Doorbell;
  readonly #faults: FaultQueue;
  /** Consumed up to here. */
  #head: number;
  /** What this thread last stored in HEAD. */
  #released: number;
  /** TAIL as last read. The producer may be ahead of it. */
  #tail: number;
  /** The incarnation of the producer being read, or 0 before the first record. The newest attached may be later. */
  #producer = 0;
  #newestProducer = 0;
  #sequence = 0;
  #lossy: Assembly | undefined;
  #lossless: Assembly | undefined;
  readonly #borrows: (kind: number) => boolean;
  /** Buffer for assembling the next borrowed message; undefined while it is in use. */
  #reusable: Uint8Array | undefined = undefined;
  #more = false;
  #draining = false;
  #consumedBytes = 0;
  #staleRecords = 0;
  #abandonedMessages = 0;

  /** Attaches to the link. The first consumer gets all earlier messages; a later consumer gets none of them. */
  constructor({ link, incarnation, doorbell, prng = new Prng(incarnation), borrows = neverBorrows }: ReceiverOptions) {
    this.#borrows = borrows;
    this.#control = new Int32Array(link.memory, 0, CONTROL_BYTES / 4);
    this.#words = new Int32Array(link.memory, CONTROL_BYTES);
    this.#memory = link.memory;
    this.#capacity = ringBytes(link);
    this.#mask = this.#capacity - 1;
    this.#fragmentBytes = fragmentBytesMax(this.#capacity);
    this.#incarnation = incarnation;
    this.#doorbell = doorbell;
    this.#faults = new FaultQueue(link, prng);
    // Atomic: a predecessor on another thread wrote this cell and HEAD.
    const previous = Atomics.load(this.#control, CELL_CONSUMER_INCARNATION);
    assertIncarnation(incarnation, previous);
    this.#first = previous === 0;
    this.#released = Atomics.load(this.#control, CELL_HEAD);
    // Atomic: the records before this tail are complete. A successor skips them: they are its predecessor's.
    this.#tail = Atomics.load(this.#control, CELL_TAIL);
    this.#head = this.#first ? this.#released : this.#tail;
    // Atomic, and before the skipped space is released: from now on the producer addresses this incarnation.
    Atomics.store(this.#control, CELL_CONSUMER_INCARNATION, incarnation);
    this.#release();
  }

  /** Bytes consumed from the ring, counted as the sender counts them. */
  get consumedBytes(): number {
    return this.#consumedBytes;
  }

  /** Records dropped because their producer or their intended consumer was replaced. */
  get staleRecords(): number {
    return this.#staleRecords;
  }

  /** Fragmented messages that were discarded because their producer was replaced. */
  get abandonedMessages(): number {
    return this.#abandonedMessages;
  }

  /** Messages dropped by injected faults. */
  get faultDroppedMessages(): number {
    return this.#faults.droppedMessages;
  }

  /** When to drain again even without a ring: the due time of the first delayed message, or Infinity. */
  get dueMs(): number {
    return this.#faults.dueMs;
  }

  /** Whether the last drain stopped before the ring was empty. No bell rings for the rest, so drain before waiting. */
  get more(): boolean {
    return this.#more;
  }

  /** Whether a drain would find nothing to do. Much cheaper than draining. */
  get isIdle(): boolean {
    // Atomic, as in #readTail.
    return Atomics.load(this.#control, CELL_TAIL) === this.#head && this.#faults.dueMs === Number.POSITIVE_INFINITY;
  }

  /**
   * Passes messages to `handler` until the ring is empty, or `recordsMax` records or at least `bytesMax` bytes were
   * consumed. A fragmented message is delivered with its last record. Releases the space and rings the producer if it
   * is waiting. Returns the number of records and delayed messages consumed. `nowMs` is any monotonic time, needed only
   * if faults may be set on this link.
   */
  drain(handler: MessageHandler, recordsMax: number, nowMs = 0, bytesMax = Number.POSITIVE_INFINITY): number {
    assert(!this.#draining, 'receiver: a handler must not drain its own link');
    this.#draining = true;
    const head = this.#head;
    try {
      return this.#consume(handler, recordsMax, nowMs, bytesMax);
    } finally {
      this.#draining = false;
      if (this.#head !== head) this.#release();
    }
  }

  #consume(handler: MessageHandler, recordsMax: number, nowMs: number, bytesMax: number): number {
    // Atomic: another thread wrote it when it attached; records of older producers are dropped from here on.
    this.#newestProducer = Atomics.load(this.#control, CELL_PRODUCER_INCARNATION);
    const faulty = this.#faults.active;
    assert(!faulty || nowMs > 0, 'receiver: injected faults require a clock');
    const words = this.#words;
    const from = this.#head;
    let count = 0;
    this.#more = true;
    while (count < recordsMax && ((this.#head - from) | 0) < bytesMax) {
      if (this.#head === this.#tail && !this.#readTail()) {
        this.#more = false;
        break;
      }
      const position = this.#head & this.#mask;
      const word = position >> 2;
      const kindWord = words[word + 1]!;
      if ((kindWord & 0xff) === 0) {
        this.#skip(position, words[word]!);
        continue;
      }
      const length = words[word]! & 0xfffffff;
      const start = HEADER_BYTES + (words[word]! >>> 28);
      const size = (start + length + 7) & ~7;
      const inBounds = length <= this.#fragmentBytes && position + size <= this.#capacity;
      assert(inBounds && size <= ((this.#tail - this.#head) | 0), 'receiver: record is out of bounds', { length });
      this.#head = (this.#head + size) | 0;
      count += 1;
      if (this.#isStale(word)) continue;
      const id = words[word + 2]! >>> 0;
      let payload: Uint8Array | undefined = new Uint8Array(this.#memory, CONTROL_BYTES + position + start, length);
      const isFragment = words[word + 5] !== length;
      if (isFragment) payload = this.#assemble(kindWord, words[word + 5]!, words[word + 6]!, payload);
      if (payload === undefined) continue;
      if (faulty) this.#faults.offer(kindWord, id, payload, nowMs);
      else handler(kindWord & 0xff, kindWord >>> 16, id, payload, (kindWord >>> 8) & 0x3f);
      if (isFragment && this.#borrows(kindWord & 0xff)) this.#recycle(payload);
      // Release space during a long drain, so that the producer does not stall until it ends.
      if (((this.#head - this.#released) | 0) > this.#capacity >> 2) this.#storeHead();
    }
    return faulty ? count + this.#faults.release(handler, nowMs) : count;
  }

  #readTail(): boolean {
    // Atomic: everything the producer wrote before it published this tail is visible after this load.
    this.#tail = Atomics.load(this.#control, CELL_TAIL);
    const used = (this.#tail - this.#head) | 0;
    assert(used >= 0 && used <= this.#capacity, 'receiver: 0 <= tail - head <= capacity', { used });
    return used > 0;
  }

  #skip(position: number, bytes: number): void {
    const toEnd = this.#capacity - position;
    const inBounds = bytes === toEnd && bytes < ((this.#tail - this.#head) | 0);
    assert(inBounds, 'receiver: a skip marker must reach the end of the ring and precede a record', { bytes, toEnd });
    this.#head = (this.#head + bytes) | 0;
  }

  /** Checks the sequence and detects a new producer. Returns whether the record belongs to a past incarnation. */
  #isStale(word: number): boolean {
    const producer = this.#words[word + 3]!;
    const sequence = this.#words[word + 4]!;
    if (producer === this.#producer) {
      assert(sequence === this.#sequence, 'receiver: gap in the sequence', { sequence, expected: this.#sequence });
    } else {
      // Before the first record we do not know how many records our predecessor consumed.
      const hasProducer = this.#producer !== 0;
      assert(producer > this.#producer, 'receiver: the producer incarnation must increase', { producer });
      assert(!hasProducer || sequence === 0, 'receiver: a new producer must start at sequence 0', { sequence });
      this.#producer = producer;
      this.#abandon();
      if (producer > this.#newestProducer) this.#newestProducer = producer;
    }
    this.#sequence = (sequence + 1) | 0;
    const recipient = this.#words[word + 7]!;
    const isForUs = recipient === this.#incarnation || (recipient === 0 && this.#first);
    if (isForUs && producer === this.#newestProducer) return false;
    if (producer !== this.#newestProducer) this.#abandon();
    this.#staleRecords += 1;
    return true;
  }

  /** Adds a fragment to its lane's message. Returns the message once it is complete. */
  #assemble(kindWord: number, bytesTotal: number, offset: number, part: Uint8Array): Uint8Array | undefined {
    assert(bytesTotal > part.length && bytesTotal <= MESSAGE_BYTES_MAX, 'receiver: invalid message length', {
      bytesTotal,
    });
    const lossless = (kindWord & (FLAG_LOSSLESS << 8)) !== 0;
    let assembly = lossless ? this.#lossless : this.#lossy;
    if (offset === 0) {
      assert(assembly === undefined, 'receiver: a message started before the previous one in its lane was complete');
      assembly = { bytes: this.#bufferFor(kindWord & 0xff, bytesTotal), filled: 0 };
    }
    assert(assembly !== undefined && offset === assembly.filled, 'receiver: gap between fragments', { offset });
    assert(offset + part.length <= bytesTotal, 'receiver: fragment exceeds its message', { offset, bytesTotal });
    copyBytes(part, assembly.bytes, offset);
    assembly.filled += part.length;
    const isComplete = assembly.filled === bytesTotal;
    if (lossless) this.#lossless = isComplete ? undefined : assembly;
    else this.#lossy = isComplete ? undefined : assembly;
    return isComplete ? assembly.bytes : undefined;
  }

  /** Returns a buffer for a message. The reusable buffer is unavailable until that message's handler has returned. */
  #bufferFor(kind: number, bytesTotal: number): Uint8Array {
    const reusable = this.#reusable;
    if (!this.#borrows(kind) || reusable === undefined || reusable.length < bytesTotal) {
      return allocateAligned(0, bytesTotal);
    }
    this.#reusable = undefined;
    return reusable.subarray(0, bytesTotal);
  }

  /** Keeps the buffer of a handled borrowed message for reuse. */
  #recycle({ buffer, byteLength }: Uint8Array): void {
    if (byteLength > REUSABLE_BYTES_MAX || buffer.byteLength <= (this.#reusable?.length ?? 0)) return;
    this.#reusable = new Uint8Array(buffer);
  }

  #abandon(): void {
    if (this.#lossless !== undefined) this.#abandonedMessages += 1;
    if (this.#lossy !== undefined) this.#abandonedMessages += 1;
    this.#lossless = undefined;
    this.#lossy = undefined;
  }

  #release(): void {
    this.#storeHead();
    // Atomic, and after storing HEAD: either the producer sees the free space, or we see that it is waiting.
    if (Atomics.load(this.#control, CELL_PRODUCER_WAITING) === 0) return;
    // Atomic: clear the flag before ringing. The producer sets it again if there is still too little space.
    Atomics.store(this.#control, CELL_PRODUCER_WAITING, 0);
    this.#doorbell.ring();
  }

  #storeHead(): void {
    // Atomic: all reads of the records before it are done, so the producer may write over them.
    Atomics.store(this.#control, CELL_HEAD, this.#head);
    this.#consumedBytes += (this.#head - this.#released) | 0;
    this.#released = this.#head;
  }
}
