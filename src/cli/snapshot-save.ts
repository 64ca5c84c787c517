/**
 * `kvorum snapshot save FILE`: the snapshot of a running server, kvorum or etcd, as a file that is whole or not there.
 */
import { EtcdError } from '../client/client.js';
import { type ConnectOptions, connect } from '../client/connect.js';
import { checkSnapshotPath } from '../host/output/snapshot-path.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { SnapshotError } from '../snapshot/buckets.js';
import { AtomicFile, SnapshotFile } from '../snapshot/file.js';
import { megabytes, oneFile, type Printer, ProgressLine, readArgs } from './arguments.js';
import { serverFlags, serverOf } from './server.js';

const endpointDefault = '127.0.0.1:2379';

/** Runs the verb; the exit code. */
export async function saveCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, serverFlags);
  const path = oneFile('save', positionals);
  const server = await serverOf(values, process.env, endpointDefault);
  // Those of the variable are one cluster's, for every verb: whoever answers first is asked.
  if (values.endpoints !== undefined && server.endpoints.length !== 1) {
    const named = server.endpoints.join(' ');
    throw invalidOption(
      `snapshot must be requested to one selected node, not multiple [${named}]; name one with --endpoints`,
    );
  }
  await checkSnapshotPath(path);
  const version = await saveSnapshot(path, server, print);
  print.out(`Snapshot saved at ${path}\n${version === '' ? '' : `Server version ${version}\n`}`);
  return 0;
}

/**
 * Saves the server's snapshot at `path`, which the caller has checked, and returns its storage version. `check` may
 * reject the file before it gets its name. Rejects with StartError; then `path` is unchanged.
 */
export async function saveSnapshot(
  path: string,
  server: ConnectOptions,
  print: Printer,
  check?: (partPath: string) => void,
): Promise<string> {
  const file = newFile(path);
  try {
    const client = connect(server);
    let version = '';
    let position = 0;
    const progress = new ProgressLine(print, `saving ${path}`);
    try {
      for await (const piece of client.snapshot()) {
        file.write(piece.bytes, position);
        position += piece.bytes.length;
        version = piece.version;
        progress.tell(position, position + piece.remainingBytes);
      }
    } finally {
      client.close();
    }
    checkWhole(file.partPath);
    check?.(file.partPath);
    file.commit();
    return version;
  } catch (error) {
    file.abandon();
    const isExpected = error instanceof EtcdError || error instanceof SnapshotError || error instanceof TypeError;
    if (isExpected || isSystemError(error))
      throw new StartError('KVORUM_SNAPSHOT_FAILED', `cannot save ${path}: ${(error as Error).message}`);
    throw error;
  }
}

/** A stream that ended early, or was changed on its way, is no snapshot. */
function checkWhole(path: string): void {
  const file = SnapshotFile.open(path);
  try {
    if (!file.verifyDigest()) throw new SnapshotError(`what the server sent (${megabytes(file.length)}) has no digest`);
  } finally {
    file.close();
  }
}

function newFile(path: string): AtomicFile {
  try {
    return new AtomicFile(path);
  } catch (error) {
    throw new StartError('KVORUM_FILE_ACCESS', `cannot write ${path}: ${(error as NodeJS.ErrnoException).code}`);
  }
}

function isSystemError(error: unknown): boolean {
  return typeof (error as NodeJS.ErrnoException).syscall === 'string';
}
