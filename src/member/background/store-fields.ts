/** The fields with which etcd's log describes the store's file. */
import { sep } from 'node:path';
import { humanSize } from '../../base/go-format.js';
import type { OpenMember } from '../open.js';
import { dataFileIn } from '../store/disk.js';
import { stateDirectory } from '../store/state-directory.js';

/** Returns the sizes of the file as of the last commit. */
export function describeStoreSize({ state: { store } }: OpenMember) {
  return {
    'current-db-size-bytes': store.sizeBytes(),
    'current-db-size': humanSize(store.sizeBytes()),
    'current-db-size-in-use-bytes': store.sizeInUseBytes(),
    'current-db-size-in-use': humanSize(store.sizeInUseBytes()),
  };
}

/** Returns the path and the sizes. The path has forward slashes, so that a simulation is the same on every system. */
export function describeStoreFile(open: OpenMember) {
  const path = dataFileIn(stateDirectory(open.boot.directory, open.log.stateGeneration));
  return { path: path.replaceAll(sep, '/'), ...describeStoreSize(open) };
}
