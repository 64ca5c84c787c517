/**
 * kvorum's state store on a simulated disk, with hooks for testing the layers above it.
 *
 * As with LMDB, all records are returned in one reused buffer, so a caller that keeps a view too long sees it change.
 */

import { normalize } from 'node:path';
import { Prng } from '../../src/base/prng.js';
import type { RecordVisitor, Revision } from '../../src/member/mvcc/storage.js';
import { IndexSnapshotFile, removeOtherIndexSnapshots } from '../../src/member/store/index-snapshot-file.js';
import { mapSizeFor } from '../../src/member/store/sizes.js';
import { FORMAT_VERSION } from '../../src/member/store/stamp.js';
import { StateStore } from '../../src/member/store/state-store.js';
import { SimulatedDisk } from '../../src/simulator/disk/disk.js';

const DIRECTORY = normalize('/state');
const stamp = { clusterId: 1n, memberId: 1n, formatVersion: FORMAT_VERSION };
const mapSizeBytes = mapSizeFor(-1);

export class MemoryStateStore extends StateStore {
  /** The size that quota checks see. */
  reportedSizeBytes = 0;
  /** Whether the disk reports free space for client writes. */
  hasSpace = true;
  readonly #disk: SimulatedDisk;
  #lent: Uint8Array = new Uint8Array(0);

  constructor(disk = new SimulatedDisk(new Prng(1))) {
    super(disk.open({ what: 'state', directory: DIRECTORY, mapSizeBytes }), {
      disk,
      directory: DIRECTORY,
      stamp,
      mapSizeBytes,
    });
    this.#disk = disk;
  }

  get recordCount(): number {
    let count = 0;
    this.scanRecords({ main: 0, sub: 0 }, () => ++count > 0);
    return count;
  }

  /** Returns a copy of the store as a restart would find it after a sync. This store remains usable. */
  crash(): MemoryStateStore {
    this.commitSync.sync();
    const store = new MemoryStateStore(this.#disk.fork());
    store.reportedSizeBytes = this.reportedSizeBytes;
    return store;
  }

  /** Like `crash`, but the index snapshot is lost too. */
  withoutIndexSnapshot(): MemoryStateStore {
    const store = this.crash();
    removeOtherIndexSnapshots(store.#disk.files, DIRECTORY, undefined);
    return store;
  }

  /** Writes an index snapshot, which the next commit refers to. */
  writeIndexSnapshot(revision: number, bytes: Uint8Array): void {
    removeOtherIndexSnapshots(this.#disk.files, DIRECTORY, this.indexSnapshot);
    const file = new IndexSnapshotFile(this.#disk.files, DIRECTORY);
    file.write(bytes);
    this.setIndexSnapshot(file.finish(revision));
  }

  override admits(): boolean {
    return this.hasSpace;
  }

  override sizeBytes(): number {
    return this.reportedSizeBytes;
  }

  override getRecord(main: number, sub: number): Uint8Array | undefined {
    const value = super.getRecord(main, sub);
    return value && this.#lend(value);
  }

  override scanRecords(from: Revision, visit: RecordVisitor): void {
    super.scanRecords(from, (main, sub, isTombstone, value, checksum, seed) =>
      visit(main, sub, isTombstone, this.#lend(value), checksum, seed),
    );
  }

  #lend(value: Uint8Array): Uint8Array {
    const { buffer } = this.#lent.fill(0xee);
    this.#lent =
      value.length > buffer.byteLength ? new Uint8Array(value.length) : new Uint8Array(buffer, 0, value.length);
    this.#lent.set(value);
    return this.#lent;
  }
}
