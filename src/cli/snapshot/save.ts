/**
 * `kvorum snapshot save FILE`: atomically saves the snapshot of a running kvorum or etcd server, or of a stopped
 * cluster. The file appears only if it has every acknowledged write, or with `--allow-stale`.
 */

import { invalidOption, StartError } from '../../base/start-error.js';
import type { SnapshotChunk } from '../../client/admin/snapshot.js';
import { EtcdClient, EtcdError } from '../../client/client.js';
import type { ConnectOptions } from '../../client/connect.js';
import { checkReadable, listStores, peekDescription } from '../../host/data/description.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { describeStale, openSnapshotSource, type SnapshotSource } from '../../host/data/snapshot-source.js';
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

export const allowStaleFlag = {
  'allow-stale': { kind: 'boolean', help: 'accept a snapshot that may lack the latest writes' },
} as const satisfies FlagTable;

export const saveFlags = {
  ...targetFlags,
  'data-dir': {
    kind: 'text',
    isRepeatable: true,
    placeholder: 'DIR',
    help: 'use the running or stopped cluster in DIR; repeat it for stopped kvorum-etcd processes',
  },
  ...allowStaleFlag,
} as const satisfies FlagTable;

/** Where a snapshot is saved, and on which conditions. */
interface Output {
  readonly path: string;
  readonly allowStale: boolean;
  readonly print: Printer;
  /** May reject the file before it gets its name. */
  readonly check?: (partPath: string) => void;
}

const QUORUM_REMEDY =
  'use a voter that has a quorum, or stop all members and run kvorum snapshot save with the --data-dir of each';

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
  const output = { path, allowStale: given['allow-stale'] === true, print };
  const dataDirs = given['data-dir'];
  const isRemote =
    hasEndpoints({ ...given, 'data-dir': dataDirs.at(-1) }, process.env) || Boolean(given['discovery-srv']);
  const hasFiles = !isRemote && !dataDirs.includes('') && dataDirs.some(hasClusterFiles);
  const serving = hasFiles ? await findServing(dataDirs) : undefined;
  if (hasFiles && serving === undefined && (await saveFromFiles(dataDirs, output))) return 0;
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
  // An unwritable path is reported without waiting for the server.
  newFile(path).abandon();
  const timeoutMs = values['command-timeout'];
  using source = await openSource(path, { ...server, ...(timeoutMs && { timeoutMs }) });
  // The other directories may have writes that the running member lacks.
  const prefersFiles = !source.hasQuorum && hasFiles && dataDirs.length > 1;
  if (prefersFiles && (await saveFromFiles(dataDirs, output))) return 0;
  const version = await download(source, output);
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
async function saveFromFiles(dataDirs: readonly string[], output: Output): Promise<boolean> {
  const { path, print } = output;
  await checkSnapshotPath(path);
  const { writeOfflineSnapshot } = await import('../../host/data/offline-snapshot.js');
  const file = newFile(path);
  try {
    const writing = writeOfflineSnapshot(dataDirs, { path, partPath: file.partPath });
    const { revision, warnings, staleReason } = await reportWait("the members' files to be read", writing);
    for (const warning of warnings) print.error(`warning: ${warning}\n`);
    const remedy = `it would end at revision ${revision}; add the --data-dir of any other member`;
    checkStale(staleReason, remedy, output);
    file.commit();
  } catch (error) {
    file.abandon();
    if (error instanceof StartError && error.code === 'KVORUM_DATA_DIR_IN_USE') return false;
    throw explainFailure(path, error);
  }
  print.out(`Snapshot saved at ${path}\n`);
  return true;
}

/** Throws StartError if there is a `reason` why the snapshot may be stale. With `allowStale`, prints a warning. */
function checkStale(reason: string | undefined, remedy: string, { path, allowStale, print }: Output): void {
  if (reason === undefined) return;
  if (allowStale) return print.error(`warning: ${describeStale(reason)}\n`);
  const message = `cannot save ${path}: ${describeStale(reason)}; ${remedy}, or accept the loss with --allow-stale`;
  throw new StartError('KVORUM_SNAPSHOT_INCOMPLETE', message);
}

/** Returns the last directory that a process uses, unless all members of that process are down. */
async function findServing(dataDirs: readonly string[]): Promise<string | undefined> {
  for (const dataDir of dataDirs.filter(each => DirectoryLock.findHolder(each)).reverse()) {
    if ((await findRunningCluster(dataDir))?.members.some(({ isListening }) => isListening) ?? true) return dataDir;
  }
  return undefined;
}

/** Saves the server's snapshot at a path that the caller has checked. Rejects with StartError; then it is unchanged. */
export async function saveSnapshot(server: ConnectOptions, output: Output): Promise<void> {
  using source = await openSource(output.path, server);
  await download(source, output);
}

async function openSource(path: string, server: ConnectOptions): Promise<SnapshotSource> {
  try {
    return await openSnapshotSource(server, options => new EtcdClient(new ReportingChannel(options)));
  } catch (error) {
    throw explainFailure(path, error);
  }
}

/** Saves the snapshot like `saveSnapshot`, and returns its storage version. */
function download(source: SnapshotSource, output: Output): Promise<string> {
  return source.download({
    save: chunks => writeChunks(chunks, output),
    onStale: reason => checkStale(reason, QUORUM_REMEDY, output),
  });
}

async function writeChunks(chunks: AsyncIterable<SnapshotChunk>, { path, print, check }: Output): Promise<string> {
  const file = newFile(path);
  try {
    let version = '';
    let position = 0;
    const report = trackBytes('saving the snapshot', print);
    for await (const chunk of chunks) {
      file.write(chunk.bytes, position);
      position += chunk.bytes.length;
      version = chunk.version;
      report(position, position + chunk.remainingBytes);
    }

    verifyDownload(file.partPath);
    check?.(file.partPath);
    file.commit();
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
