/**
 * Limits the writes of a run, so that the cluster stays below its storage quota. Every put adds a revision, also if it
 * overwrites a key. The size is estimated in advance, because the size that a member reports lags behind its log.
 */
import { StartError } from '../../base/start-error.js';
import { megabytes } from '../terminal/printer.js';

const USABLE_QUOTA_FRACTION = 0.8;
/** The revision, the record's other fields, and the tombstone with which the run deletes the key. */
const RECORD_OVERHEAD_BYTES = 160;
const SMALL_RECORD_BYTES = 1_024;
const PAGE_BYTES = 16_384;

/** Returns an upper estimate of how much a put of `bytes` (key and value) adds to a kvorum or etcd store. */
export function estimatePutBytes(bytes: number): number {
  // Small records share pages. A larger one may leave half of its pages empty, but not more than two pages.
  const unused = bytes <= SMALL_RECORD_BYTES ? bytes / 4 : Math.min(bytes + SMALL_RECORD_BYTES, 2 * PAGE_BYTES);
  return bytes + unused + RECORD_OVERHEAD_BYTES;
}

export class SpaceBudget {
  readonly #sizeBytes: number;
  readonly #quotaBytes: number;
  #leftBytes: number;

  /** There is no limit without a quota (a negative one), or if the cluster is full, because it rejects writes itself. */
  constructor(sizeBytes: number, quotaBytes: number, isFull: boolean) {
    this.#sizeBytes = sizeBytes;
    this.#quotaBytes = quotaBytes;
    const hasLimit = !isFull && sizeBytes < quotaBytes;
    this.#leftBytes = hasLimit ? Math.max(0, quotaBytes * USABLE_QUOTA_FRACTION - sizeBytes) : Infinity;
  }

  /**
   * Returns the maximum number of requests of a phase. One whose number is not `planned`, or which must leave
   * `reservedBytes`, gets half of the space, which leaves some for later phases. Throws StartError if not even one
   * request fits.
   */
  allow(requestBytes: number, planned: number | undefined, reservedBytes = 0): number {
    if (requestBytes === 0) return Infinity;
    this.require(requestBytes);
    const share = planned === undefined || reservedBytes > 0 ? 0.5 : 1;
    return Math.max(1, Math.floor(((this.#leftBytes - reservedBytes) * share) / requestBytes));
  }

  /** Throws StartError unless `bytes` more fit. */
  require(bytes: number): void {
    if (bytes <= this.#leftBytes) return;
    throw new StartError(
      'KVORUM_NO_SPACE',
      `the run could fill the cluster, which used ${megabytes(this.#sizeBytes)} of its quota of ` +
        `${megabytes(this.#quotaBytes)}; add --compact to discard its history, write less, ` +
        'or measure a cluster that has a higher --quota-backend-bytes',
    );
  }

  use(bytes: number): void {
    this.#leftBytes -= bytes;
  }
}
