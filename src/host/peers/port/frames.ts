/**
 * The frames on a connection between two members. A frame holds one message of a ring (transport/envelope.ts).
 *
 *     crc32c u32 of the rest | length u32 | ~length u32 | kind u16 | aux u16 | id u32 | payload       (little-endian)
 *
 * The length is sent twice, because a damaged one would make the reader wait instead of reaching the checksum. The
 * checksum matters because TCP's is weak and ends at a proxy, and a damaged entry would make the members differ.
 */
import { crc32c } from '../../../base/crc32c.js';
import { EnvelopeKind } from '../../../transport/envelope.js';
import { MESSAGE_BYTES_MAX, REMOTE_MESSAGE_BYTES } from '../../../transport/layout.js';

const HEADER_BYTES = 20;
/** The kind of a frame that only shows that its sender runs. No message of a ring has it. */
export const HEARTBEAT_KIND = 0;

const { Raft, SnapshotChunk, SnapshotAck, PeerCall, PeerReply, Alive } = EnvelopeKind;
const KINDS: ReadonlySet<number> = new Set([
  HEARTBEAT_KIND,
  Raft,
  SnapshotChunk,
  SnapshotAck,
  PeerCall,
  PeerReply,
  Alive,
]);

const BUFFER_BYTES_MIN = 64 * 1024;
/** A larger buffer is released after use. */
const RETAINED_BYTES_MAX = 4 * 1024 * 1024;
/** Covers the other entries of a message, and entries that were written under a larger limit than today's. */
const PAYLOAD_MARGIN_BYTES = REMOTE_MESSAGE_BYTES;
const NO_BUFFER = Buffer.alloc(0);

/** Returns the maximum size of a frame's payload for a member with this `--max-request-bytes`. */
export function payloadBytesMax(maxRequestBytes: number): number {
  return Math.min(maxRequestBytes + PAYLOAD_MARGIN_BYTES, MESSAGE_BYTES_MAX);
}

/** Collects frames in one buffer, which it reuses. */
export class FrameEncoder {
  #buffer = NO_BUFFER;
  /** The bytes before this offset were returned by `take`. */
  #start = 0;
  #end = 0;

  get pendingBytes(): number {
    return this.#end - this.#start;
  }

  add(kind: number, aux: number, id: number, payload: Uint8Array): void {
    const frameBytes = HEADER_BYTES + payload.length;
    if (this.#end + frameBytes > this.#buffer.length) this.#grow(frameBytes);
    const buffer = this.#buffer;
    const at = this.#end;
    this.#end += frameBytes;
    buffer.writeUInt32LE(payload.length, at + 4);
    buffer.writeInt32LE(~payload.length, at + 8);
    buffer.writeUInt16LE(kind, at + 12);
    buffer.writeUInt16LE(aux, at + 14);
    buffer.writeUInt32LE(id >>> 0, at + 16);
    buffer.set(payload, at + HEADER_BYTES);
    buffer.writeUInt32LE(crc32c(view(buffer, at + 4, this.#end)), at);
  }

  /** Returns the frames that were added since the last call. They stay unchanged until `recycle`. */
  take(): Buffer {
    const frames = this.#buffer.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return frames;
  }

  /** Declares that no result of `take` is in use any more. */
  recycle(): void {
    if (this.pendingBytes > 0) return;
    this.#start = 0;
    this.#end = 0;
    if (this.#buffer.length > RETAINED_BYTES_MAX) this.#buffer = NO_BUFFER;
  }

  #grow(frameBytes: number): void {
    const { pendingBytes } = this;
    const grown = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES_MIN, 2 * pendingBytes + frameBytes));
    this.#buffer.copy(grown, 0, this.#start, this.#end);
    this.#buffer = grown;
    this.#start = 0;
    this.#end = pendingBytes;
  }
}

/** Handles a frame. `payload` is valid only during the call. */
type FrameHandler = (kind: number, aux: number, id: number, payload: Uint8Array) => void;

/** Splits a byte stream into frames. It copies only a frame that spans several chunks. */
export class FrameDecoder {
  readonly #payloadBytesMax: number;
  readonly #onFrame: FrameHandler;
  /** The beginning of an incomplete frame. */
  #partial = NO_BUFFER;
  #partialBytes = 0;
  #error: string | undefined;

  constructor(maxPayloadBytes: number, onFrame: FrameHandler) {
    this.#payloadBytesMax = maxPayloadBytes;
    this.#onFrame = onFrame;
  }

  /** Handles the frames that `chunk` completes. Returns what is wrong with the stream, after which it accepts nothing. */
  push(chunk: Buffer): string | undefined {
    let at = 0;
    while (at < chunk.length && this.#error === undefined) {
      const isWhole = this.#partialBytes === 0 && frameBytesAt(chunk, at, chunk.length) <= chunk.length - at;
      if (!isWhole) at += this.#assemble(chunk, at);
      else if (this.#checkHeader(chunk, at)) at += this.#deliver(chunk, at);
    }
    return this.#error;
  }

  /** Copies bytes up to the end of the incomplete frame's header or payload. Returns their number. */
  #assemble(chunk: Buffer, at: number): number {
    const wantedBytes = frameBytesAt(this.#partial, 0, this.#partialBytes);
    if (wantedBytes > this.#partial.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES_MIN, wantedBytes));
      this.#partial.copy(grown, 0, 0, this.#partialBytes);
      this.#partial = grown;
    }
    const end = Math.min(chunk.length, at + wantedBytes - this.#partialBytes);
    this.#partialBytes += chunk.copy(this.#partial, this.#partialBytes, at, end);
    if (this.#partialBytes === HEADER_BYTES && !this.#checkHeader(this.#partial, 0)) return end - at;
    if (this.#partialBytes === frameBytesAt(this.#partial, 0, this.#partialBytes)) {
      this.#partialBytes = 0;
      this.#deliver(this.#partial, 0);
      if (this.#partial.length > RETAINED_BYTES_MAX) this.#partial = NO_BUFFER;
    }
    return end - at;
  }

  #checkHeader(bytes: Buffer, at: number): boolean {
    const length = bytes.readUInt32LE(at + 4);
    const kind = bytes.readUInt16LE(at + 12);
    if (~length !== bytes.readInt32LE(at + 8)) this.#error = 'the bytes are not a frame';
    else if (!KINDS.has(kind)) this.#error = `a frame has the unknown kind ${kind}`;
    else if (length > this.#payloadBytesMax) {
      this.#error = `a frame of ${length} bytes is too large; give all members the same --max-request-bytes`;
    }
    return this.#error === undefined;
  }

  /** Handles the complete frame at `at`. Returns its size. */
  #deliver(bytes: Buffer, at: number): number {
    const end = at + HEADER_BYTES + bytes.readUInt32LE(at + 4);
    const kind = bytes.readUInt16LE(at + 12);
    if (crc32c(view(bytes, at + 4, end)) !== bytes.readUInt32LE(at)) this.#error = 'a frame has a wrong checksum';
    else if (kind !== HEARTBEAT_KIND) {
      this.#onFrame(
        kind,
        bytes.readUInt16LE(at + 14),
        bytes.readUInt32LE(at + 16),
        view(bytes, at + HEADER_BYTES, end),
      );
    }
    return end - at;
  }
}

/** Returns the size that the frame at `at` claims, or the size of a header if that is incomplete before `end`. */
function frameBytesAt(bytes: Buffer, at: number, end: number): number {
  return end - at < HEADER_BYTES ? HEADER_BYTES : HEADER_BYTES + bytes.readUInt32LE(at + 4);
}

/** Like `subarray`, which is several times slower for a Buffer. */
function view(bytes: Buffer, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from);
}
