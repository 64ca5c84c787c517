import { Defragmenter, type DefragmenterOptions } from '../../../src/member/store/defragmenter.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { stateDirectory } from '../../../src/member/store/state-directory.js';
import { StateStore, type Table } from '../../../src/member/store/state-store.js';
import { STAMP } from '../log/support.js';

const MAP_SIZE_BYTES = 1 << 30;
const TABLES: readonly Table[] = ['meta', 'lease', 'alarm', 'members'];

export function openStore(directory: string, generation = 1): StateStore {
  return StateStore.open({
    disk: lmdbDiskUnsynced,
    directory: stateDirectory(directory, generation),
    stamp: STAMP,
    mapSizeBytes: MAP_SIZE_BYTES,
  });
}

export function createDefragmenter(store: StateStore, directory: string, options: Partial<DefragmenterOptions> = {}) {
  const generation = 2;
  return new Defragmenter(store, {
    disk: lmdbDiskUnsynced,
    directory,
    generation,
    stamp: STAMP,
    mapSizeBytes: MAP_SIZE_BYTES,
    ...options,
  });
}

export function contentOf(store: StateStore): unknown {
  const records: string[] = [];
  store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, value) => {
    records.push(`${main}_${sub}_${tombstone}_${Buffer.from(value).toString('base64')}`);
    return true;
  });
  const tables = TABLES.map(table =>
    store.list(table).map(pair => pair.map(part => Buffer.from(part).toString('hex'))),
  );
  return { records, tables, applied: [store.appliedIndex, store.appliedTerm] };
}

/** Creates a store with a few megabytes of records and deletes four in five, which leaves pages nearly empty. */
export function createFragmentedStore(directory: string, records: number, valueBytes = 400): StateStore {
  const store = openStore(directory);
  for (let main = 1; main <= records; main += 1) {
    store.putRecord(main, 0, main % 9 === 0, new Uint8Array(valueBytes).fill(main));
    store.setApplied(main, 1);
    if (main % 500 === 0) store.commit();
  }
  for (let at = 0; at < 300; at += 1) store.put('lease', Buffer.from(`lease ${at}`), new Uint8Array(at));
  store.put('meta', new Uint8Array(3_000).fill(7), new Uint8Array([1]));
  store.commit();
  for (let main = 1; main <= records; main += 1) {
    if (main % 5 !== 0) store.deleteRecord(main, 0, main % 9 === 0);
  }
  store.commit();
  return store;
}
