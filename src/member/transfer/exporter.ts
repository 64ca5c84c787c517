/**
 * The sending side of a state transfer: reads a consistent view of the state store, frame by frame.
 *
 * The store is committed first, so that the view includes everything applied; later commits do not change the view. The
 * view holds a read transaction, which keeps LMDB from reusing pages. It must be closed as soon as the transfer ends.
 */
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import type { View } from '../store/disk.js';
import type { StateStore } from '../store/state-store.js';
import { END_KEY, FIRST_KEY, STAMP_KEY } from '../store/tables.js';
import { encodeEnd, FRAME_HEADER_BYTES, FrameKind, sealFrame, streamChecksum, TUPLE_HEADER_BYTES } from './frame.js';

export const FRAME_BYTES_MAX = 256 << 10;
const PAYLOAD_BYTES_MAX = FRAME_BYTES_MAX - FRAME_HEADER_BYTES;
const NO_BYTES = new Uint8Array(0);

export class StateExporter {
  /** Index of the last entry applied to the exported state. */
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly #view: View;
  readonly #frameBytes: number;
  #state: 'data' | 'end' | 'over' = 'data';
  #sequence = 0;
  #tuples = 0;
  #checksum = 0;
  /** The scan continues after this key. */
  #lastKey: Uint8Array = FIRST_KEY;
  /** The part of the last tuple that did not fit into the previous frame. */
  #rest: Uint8Array = NO_BYTES;
  #closed = false;

  private constructor(store: StateStore, frameBytes: number) {
    this.#frameBytes = frameBytes;
    this.appliedIndex = store.appliedIndex;
    this.appliedTerm = store.appliedTerm;
    this.#view = store.holdView();
  }

  /** Commits the store and opens a view of it. Throws StorageError as commit() does. */
  static start(store: StateStore, frameBytes = FRAME_BYTES_MAX): StateExporter {
    store.commit();
    return new StateExporter(store, frameBytes);
  }

  /**
   * Returns the next frame, or undefined after the last one. Reads at most one frame of data. The frame may be a view of
   * `buffer`, which must have FRAME_BYTES_MAX bytes.
   */
  next(buffer?: Uint8Array): Uint8Array | undefined {
    assert(!this.#closed, 'state exporter used after close');
    if (this.#state === 'over') return undefined;
    if (this.#state === 'data') {
      const payload = this.#fill(buffer?.subarray(0, this.#frameBytes) ?? new Uint8Array(this.#frameBytes));
      if (payload !== undefined) return payload;
    }
    this.#state = 'over';
    const { appliedIndex, appliedTerm } = this;
    return encodeEnd({ tuples: this.#tuples, checksum: this.#checksum, appliedIndex, appliedTerm }, this.#sequence);
  }

  /** Releases the view. Idempotent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#view.done();
  }

  /** Returns the next data frame; undefined at the end of the stream. */
  #fill(frame: Uint8Array): Uint8Array | undefined {
    let used = this.#take(frame, FRAME_HEADER_BYTES, this.#rest);
    // The scan includes the last key of the previous frame, which is skipped. Keys ascend.
    let previous = this.#lastKey;
    if (used < frame.length) {
      this.#view.scan(previous, END_KEY, (key, value) => {
        if (previous.length > 0 && compareBytes(key, previous) <= 0) return true;
        previous = NO_BYTES;
        if (key.length === STAMP_KEY.length && key[0] === STAMP_KEY[0]) return true;
        this.#lastKey = key;
        this.#tuples += 1;
        const end = used + TUPLE_HEADER_BYTES + key.length + value.length;
        if (end <= frame.length) {
          writeTuple(frame, used, key, value);
          used = end;
        } else {
          const tuple = new Uint8Array(end - used);
          writeTuple(tuple, 0, key, value);
          used = this.#take(frame, used, tuple);
        }
        return used < frame.length;
      });
    }
    if (used === FRAME_HEADER_BYTES) return undefined;
    const payload = frame.subarray(FRAME_HEADER_BYTES, used);
    assert(payload.length <= PAYLOAD_BYTES_MAX, 'frame is too long');
    const whole = used === frame.length ? frame : frame.slice(0, used);
    sealFrame(whole, this.#sequence, FrameKind.Data);
    this.#checksum = streamChecksum(whole, this.#checksum);
    this.#sequence += 1;
    return whole;
  }

  /** Copies what fits and keeps the rest for the next frame. Returns the new end of the frame. */
  #take(frame: Uint8Array, used: number, bytes: Uint8Array): number {
    const fitting = Math.min(bytes.length, frame.length - used);
    frame.set(bytes.subarray(0, fitting), used);
    this.#rest = bytes.subarray(fitting);
    return used + fitting;
  }
}

function writeTuple(target: Uint8Array, at: number, key: Uint8Array, value: Uint8Array): void {
  const { length } = value;
  target[at] = key.length;
  target[at + 1] = key.length >>> 8;
  target[at + 2] = length;
  target[at + 3] = length >>> 8;
  target[at + 4] = length >>> 16;
  target[at + 5] = length >>> 24;
  target.set(key, at + TUPLE_HEADER_BYTES);
  target.set(value, at + TUPLE_HEADER_BYTES + key.length);
}
