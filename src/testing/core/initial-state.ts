/** The state that tests start with, in a form that outlives the cluster that produced it. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster } from 'kvorum';
import type { EtcdState } from '../../real-etcd/index.js';

export interface InitialState {
  /** The snapshot that a new cluster starts from. Without one, a new cluster runs `setup`. */
  snapshot?: Uint8Array | EtcdState;
  /** Whether a hook added or removed members, which a snapshot does not reproduce. */
  hasCustomMembership?: boolean;
}

/** Returns a snapshot of `cluster`. It is held in memory, so that a killed process leaves no file behind. */
export function takeSnapshot(cluster: Cluster): Promise<Uint8Array> {
  return withTemporaryFile(async path => {
    await cluster.snapshot(path);
    return await readFile(path);
  });
}

/** Calls `use` with the path of a file that contains the initial state's snapshot, if it has one of kvorum. */
export function withSnapshotFile<T>({ snapshot }: InitialState, use: (path?: string) => Promise<T>): Promise<T> {
  if (!ArrayBuffer.isView(snapshot)) return use();
  return withTemporaryFile(async path => {
    await writeFile(path, snapshot);
    return await use(path);
  });
}

async function withTemporaryFile<T>(use: (path: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'kvorum-snapshot-'));
  try {
    return await use(join(directory, 'snapshot.db'));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
