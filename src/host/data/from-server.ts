/**
 * Starts a new cluster from a running server, kvorum or etcd. The server's snapshot is kept in a file beside the new
 * data directory until it is restored.
 */
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { EtcdError } from '../../client/client.js';
import { type ConnectOptions, connect } from '../../client/connect.js';
import { StartError } from '../start-error.js';
import { makeDirectories } from './files.js';

/** Restores the snapshot of `server`. Rejects with StartError if the server does not provide it, and like `restore`. */
export async function restoreFromServer(
  server: string | ConnectOptions,
  dataDir: string,
  restore: (file: string) => Promise<void>,
): Promise<void> {
  const options = typeof server === 'string' ? { endpoints: server.split(',') } : server;
  const file = `${dataDir}.from-server`;
  try {
    await download(options, file);
    await restore(file);
  } catch (error) {
    // A TypeError is about the given endpoints.
    if (!(error instanceof EtcdError || error instanceof TypeError)) throw error;
    throw new StartError(
      'KVORUM_SNAPSHOT_FAILED',
      `cannot begin from ${[options.endpoints].flat().join(',')}: ${error.message}`,
    );
  } finally {
    rmSync(file, { force: true });
  }
}

async function download(options: ConnectOptions, file: string): Promise<void> {
  const client = connect(options);
  try {
    makeDirectories(dirname(file));
    const descriptor = openSync(file, 'w', 0o600);
    try {
      for await (const { bytes } of client.snapshot()) {
        for (let done = 0; done < bytes.length; ) done += writeSync(descriptor, bytes, done);
      }
    } finally {
      closeSync(descriptor);
    }
  } finally {
    client.close();
  }
}
