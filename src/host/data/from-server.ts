/** Downloads the snapshot of a running server, kvorum or etcd, for a new cluster. */
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import type { SnapshotChunk } from '../../client/admin/snapshot.js';
import { EtcdError } from '../../client/client.js';
import { type ConnectOptions, connect } from '../../client/connect.js';
import { nameOf } from '../config/option-names.js';
import { describeStale, openSnapshotSource } from './snapshot-source.js';

/**
 * Writes the snapshot of `server` to a new file. Rejects with StartError if the server does not provide it, or, unless
 * `allowStale` is set, cannot confirm that it has every acknowledged write.
 */
export async function downloadSnapshot(
  server: string | ConnectOptions,
  file: string,
  { allowStale, logger }: { readonly allowStale: boolean; readonly logger: Logger },
): Promise<void> {
  const options = typeof server === 'string' ? { endpoints: server.split(',') } : server;
  const problem = `cannot start from ${[options.endpoints].flat().join(',')}`;
  try {
    using source = await openSnapshotSource(options, connect);
    const onStale = (reason: string): void => {
      const stale = describeStale(reason);
      const remedy = `use a voter that has a quorum, or accept the loss with ${nameOf('allowStale')}`;
      if (!allowStale) throw new StartError('KVORUM_SNAPSHOT_INCOMPLETE', `${problem}: ${stale}; ${remedy}`);
      logger.warn(stale);
    };
    await source.download({ save: chunks => writeChunks(chunks, file), onStale });
  } catch (error) {
    // A TypeError means that the endpoints are invalid.
    if (!(error instanceof EtcdError || error instanceof TypeError)) throw error;
    throw new StartError('KVORUM_SNAPSHOT_FAILED', `${problem}: ${error.message}`);
  }
}

async function writeChunks(chunks: AsyncIterable<SnapshotChunk>, file: string): Promise<void> {
  // An earlier download may have been abandoned.
  rmSync(file, { force: true });
  const descriptor = openSync(file, 'wx', 0o600);
  try {
    for await (const { bytes } of chunks) {
      for (let done = 0; done < bytes.length; ) done += writeSync(descriptor, bytes, done);
    }
  } finally {
    closeSync(descriptor);
  }
}
