/**
 * Builds the key index and the lease attachments from records in revision order. A start reads the records from the
 * store. The receiver of a snapshot adds them as they arrive, so that no turn has to read all of them.
 */

import { RevisionGaps } from '../../base/revision-gaps.js';
import type { LeasedKeys } from './index-snapshot.js';
import { KeyIndex } from './key-index.js';
import { generationOf, recordKey } from './record.js';

/** Tracks the lease in the newest record of every existing key. */
export interface LeaseAttachments extends LeasedKeys {
  /** Called for a put, with the lease in its record (0n for none), and for a deletion, with 0n. */
  attach(slot: number, lease: bigint): void;
}

export class IndexLoader {
  readonly index = new KeyIndex();
  /** The highest revision that the index covers; 0 while it is empty. */
  revision = 0;
  /** The number of records that were added. */
  records = 0;
  readonly gaps = new RevisionGaps();
  readonly #attachments: LeaseAttachments;

  constructor(attachments: LeaseAttachments) {
    this.#attachments = attachments;
  }

  /** Adds the next record. `value` is not retained. */
  add(main: number, sub: number, tombstone: boolean, value: Uint8Array): void {
    this.gaps.add(this.revision, main, value);
    this.revision = main;
    this.records += 1;
    if (tombstone) {
      this.#attachments.attach(this.index.restoreTombstone(recordKey(value), main, sub), 0n);
    } else {
      const { key, createRevision, version, lease } = generationOf(main, value);
      this.#attachments.attach(this.index.restorePut(key, main, sub, createRevision, version), lease);
    }
  }
}
