/**
 * Limits the records that are collected for the response to a write. A small transaction can read the whole store many
 * times. The limit never changes what is stored: as in etcd, the write takes effect and only its response fails.
 */
import { BODY_BYTES_MAX } from '../../transport/layout.js';

/** Each record is an object on the heap, so a smaller one counts as this size. */
const RECORD_BYTES_MIN = 64;

export class ResponseBudget {
  /** The size of the records that were collected. */
  bytes = 0;
  readonly #isWanted: boolean;

  /** `isWanted` is false if no client of this member waits for the response. */
  constructor(isWanted: boolean) {
    this.#isWanted = isWanted;
  }

  /** Whether the response is too large to be sent. It may then lack records. */
  get isExceeded(): boolean {
    return this.bytes > BODY_BYTES_MAX;
  }

  /** Whether further results are needed. */
  get collects(): boolean {
    return this.#isWanted && !this.isExceeded;
  }

  /** Counts a record of the response. */
  add(record: Uint8Array): void {
    this.bytes += Math.max(record.length, RECORD_BYTES_MIN);
  }
}
