/** Downloads the snapshot of a running server, kvorum or etcd, for a new cluster. */
import { closeSync, openSync, writeSync } from 'node:fs';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/client.js';
import { type ConnectOptions, connect } from '../../client/connect.js';
import { openSnapshotSource } from './snapshot-source.js';

/** Writes the snapshot of `server` to a new file. Rejects with StartError if the server does not provide it. */
export async function downloadSnapshot(server: string | ConnectOptions, file: string, logger: Logger): Promise<void> {
  const options = typeof server === 'string' ? { endpoints: server.split(',') } : server;
  try {
    await download(options, file, logger);
  } catch (error) {
    // A TypeError means that the endpoints are invalid.
    if (!(error instanceof EtcdError || error instanceof TypeError)) throw error;
    throw new StartError(
      'KVORUM_SNAPSHOT_FAILED',
      `cannot start from ${[options.endpoints].flat().join(',')}: ${error.message}`,
    );
  }
}

async function download(options: ConnectOptions, file: string, logger: Logger): Promise<void> {
  const { client, warning } = await openSnapshotSource(options, connect);
  try {
    const descriptor = openSync(file, 'wx', 0o600);
    try {
      for await (const { bytes } of client.snapshot()) {
        for (let done = 0; done < bytes.length; ) done += writeSync(descriptor, bytes, done);
      }
    } finally {
      closeSync(descriptor);
    }
    if (warning !== undefined) logger.warn(warning);
  } finally {
    client.close();
  }
}
