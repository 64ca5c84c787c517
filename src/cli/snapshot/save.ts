/**
 * `kvorum snapshot save FILE`: atomically saves the snapshot of a running kvorum or etcd server, or of a stopped
 * cluster.
 */

import { invalidOption, StartError } from '../../base/start-error.js';
import { EtcdClient, EtcdError } from '../../client/client.js';
import type { ConnectOptions } from '../../client/connect.js';
import { checkReadable, listStores, peekDescription } from '../../host/data/description.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { openSnapshotSource, type SnapshotSource } from '../../host/data/snapshot-source.js';
import { checkSnapshotPath } from '../../host/output/snapshot-path.js';
import { findErrorCode } from '../../runtime/file-errors.js';
import { SnapshotError } from '../../snapshot/buckets.js';
import { AtomicFile, SnapshotFile } from '../../snapshot/file.js';
import { ETCDCTL_GLOBAL_FLAGS } from '../args/etcdctl-flags.js';
import type { FlagTable } from '../args/flag.js';
import { parseArguments } from '../args/parse.js';
import { ETCDCTL_DEFAULTS, etcdctlConnectionFlags, findEtcdctlServer } from '../connect/etcdctl-server.js';
import { ReportingChannel } from '../connect/reporting-channel.js';
import { findRunningCluster, hasEndpoints, targetFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import { megabytes, type Printer } from '../terminal/printer.js';
import { trackBytes } from '../terminal/progress.js';
import { reportWait } from '../terminal/waiting.js';
import { requireOneFile } from './file-argument.js';

export const saveFlags = {
  ...targetFlags,
  'data-dir': {
    kind: 'text',
    isRepeatable: true,
    placeholder: 'DIR',
    help: 'use the running or stopped cluster in DIR; repeat it for stopped kvorum-etcd processes',
  },
} as const satisfies FlagTable;

/** Runs `snapshot save` and returns its exit code. */
export async function saveCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values: given, words } = parseArguments(args, {
    ...(ETCDCTL_GLOBAL_FLAGS as object),
    ...saveFlags,
    ...accessFlags,
    ...etcdctlConnectionFlags,
    // The timeout limits the whole download, so a variable that is meant for short requests must not set it.
    'command-timeout': { kind: 'duration' },
  });
  const path = requireOneFile('save', words);
  const dataDirs = given['data-dir'];
  const isRemote =
    hasEndpoints({ ...given, 'data-dir': dataDirs.at(-1) }, process.env) || Boolean(given['discovery-srv']);
  const hasFiles = !isRemote && !dataDirs.includes('') && dataDirs.some(hasClusterFiles);
  const serving = hasFiles ? await findServing(dataDirs) : undefined;
  if (hasFiles && serving === undefined && (await saveFromFiles(dataDirs, path, print))) return 0;
  const values = { ...given, 'data-dir': serving ?? dataDirs.at(-1) };
  const server = await findEtcdctlServer(values, ETCDCTL_DEFAULTS.endpoints);
  // ETCDCTL_ENDPOINTS is shared by all commands and may list a whole cluster; a member with a quorum is preferred.
  if (values.endpoints !== undefined && server.endpoints.length !== 1) {
    const named = server.endpoints.join(' ');
    throw invalidOption(
      `snapshot must be requested to one selected node, not multiple [${named}]; name one with --endpoints`,
    );
  }
  await checkSnapshotPath(path);
  const timeoutMs = values['command-timeout'];
  const source = await openSource(path, { ...server, ...(timeoutMs && { timeoutMs }) });
  using _client = source.client;
  // The other directories may have writes that the running member lacks.
  const prefersFiles = source.warning !== undefined && hasFiles && dataDirs.length > 1;
  if (prefersFiles && (await saveFromFiles(dataDirs, path, print))) return 0;
  const version = await download(path, source, print);
  print.out(`Snapshot saved at ${path}\n${version === '' ? '' : `Server version ${version}\n`}`);
  return 0;
}

/** Throws StartError if the directory may have such files, but they cannot be read. */
function hasClusterFiles(dataDir: string): boolean {
  if (peekDescription(dataDir) !== undefined || listStores(dataDir).length > 0) return true;
  checkReadable(dataDir);
  return false;
}

/** Saves the snapshot from the members' files. Returns false if they have changed while they were read. */
async function saveFromFiles(dataDirs: readonly string[], path: string, print: Printer): Promise<boolean> {
  await checkSnapshotPath(path);
  const { saveOfflineSnapshot } = await import('../../host/data/offline-snapshot.js');
  const saved = await reportWait("the members' files to be read", saveOfflineSnapshot(dataDirs, path)).catch(
    (error: StartError) => {
      if (error.code !== 'KVORUM_DATA_DIR_IN_USE') throw error;
    },
  );
  if (saved === undefined) return false;
  for (const warning of saved.warnings) print.error(`warning: ${warning}\n`);
  if (saved.omission !== undefined) {
    const message = `saved ${path} only up to revision ${saved.revision}, because ${saved.omission}`;
    const remedy = 'the file can be restored, but keep the data directory, which may have more';
    throw new StartError('KVORUM_SNAPSHOT_INCOMPLETE', `${message}; ${remedy}`);
  }
  print.out(`Snapshot saved at ${path}\n`);
  return true;
}

/** Returns the last directory that a process uses, unless all members of that process are down. */
async function findServing(dataDirs: readonly string[]): Promise<string | undefined> {
  for (const dataDir of dataDirs.filter(each => DirectoryLock.findHolder(each)).reverse()) {
    if ((await findRunningCluster(dataDir))?.members.some(({ isListening }) => isListening) ?? true) return dataDir;
  }
  return undefined;
}

/**
 * Saves the server's snapshot at `path`, which the caller has checked. `check` may reject the file before it gets its
 * name. Rejects with StartError; then `path` is unchanged.
 */
export async function saveSnapshot(
  path: string,
  server: ConnectOptions,
  print: Printer,
  check?: (partPath: string) => void,
): Promise<void> {
  const source = await openSource(path, server);
  using _client = source.client;
  await download(path, source, print, check);
}

/** A member to download from, and the timeout of the download. */
type Source = SnapshotSource & { readonly timeoutMs: number | undefined };

async function openSource(path: string, server: ConnectOptions): Promise<Source> {
  try {
    const source = await openSnapshotSource(server, options => new EtcdClient(new ReportingChannel(options)));
    return { ...source, timeoutMs: server.timeoutMs };
  } catch (error) {
    throw explainFailure(path, error);
  }
}

/** Saves the snapshot like `saveSnapshot`, and returns its storage version. */
async function download(
  path: string,
  { client, warning, timeoutMs }: Source,
  print: Printer,
  check?: (partPath: string) => void,
): Promise<string> {
  const file = newFile(path);
  try {
    let version = '';
    let position = 0;
    const report = trackBytes('saving the snapshot', print);
    for await (const chunk of client.snapshot(timeoutMs === undefined ? {} : { timeoutMs })) {
      file.write(chunk.bytes, position);
      position += chunk.bytes.length;
      version = chunk.version;
      report(position, position + chunk.remainingBytes);
    }

    verifyDownload(file.partPath);
    check?.(file.partPath);
    file.commit();
    if (warning !== undefined) print.error(`warning: ${warning}\n`);
    return version;
  } catch (error) {
    file.abandon();
    throw explainFailure(path, error);
  }
}

/** Returns a StartError for a failure of the server, the endpoints or the disk, and any other error unchanged. */
function explainFailure(path: string, error: unknown): unknown {
  const isExpected = error instanceof EtcdError || error instanceof SnapshotError || error instanceof TypeError;
  if (!isExpected && !isSystemError(error)) return error;
  return new StartError('KVORUM_SNAPSHOT_FAILED', `cannot save ${path}: ${(error as Error).message}`);
}

/** Throws SnapshotError if the download was truncated or corrupted. */
function verifyDownload(path: string): void {
  const file = SnapshotFile.open(path);
  try {
    if (!file.verifyDigest())
      throw new SnapshotError(`the received snapshot (${megabytes(file.length)}) has no digest`);
  } finally {
    file.close();
  }
}

function newFile(path: string): AtomicFile {
  try {
    return new AtomicFile(path);
  } catch (error) {
    throw new StartError('KVORUM_FILE_ACCESS', `cannot write ${path}: ${findErrorCode(error)}`);
  }
}

function isSystemError(error: unknown): boolean {
  return typeof (error as NodeJS.ErrnoException).syscall === 'string';
}
