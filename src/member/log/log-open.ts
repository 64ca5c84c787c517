/**
 * Creates and opens the log's files. A data directory has these parts, completed in this order:
 *
 *   wal-0, wal-1   WAL files                       1. synced, with the stamp's content and all names
 *   log/           LMDB environment                2. its first commit carries the stamp and the initial entries
 *   stamp          cluster and member identity     3. renamed into place last: if it exists, 1 and 2 are complete
 *   state-<n>/     LMDB environment of the state   (owned by the state store; the log records the current n)
 *
 * The member has promised nothing before the open returns, so a crash only has to leave a directory that the next open
 * can complete. Each file and directory is synced once, and only two steps need full syncs, which are slow on macOS:
 *
 *   - Step 2 syncs its file before the commit counts (store/commit-sync.ts), which completes the batched syncs of step 1.
 *     Without a commit the next open starts over and reads none of the files. With one, they are all durable.
 *   - The sync after step 3 makes the stamp durable, because the host then treats a missing stamp as lost data.
 */
import { dirname, join } from 'node:path';
import type { ConfState, Entry, HardState } from '../raft/types.js';
import { type Disk, dataFileIn } from '../store/disk.js';
import { writeTemporaryFile } from '../store/files.js';
import { checkStamp, encodeStamp, inspectStamp, STAMP_FILE, type Stamp } from '../store/stamp.js';
import { removeOtherStateDirectories } from '../store/state-directory.js';
import { asStorageError, StorageError, StorageErrorKind } from '../store/storage-error.js';
import { emptyMeta, LogEnvironment, type LogMeta } from './log-environment.js';
import type { WalHeader, WalObserver, WalRecord } from './wal-file.js';
import { type Compaction, compactionIn } from './wal-record.js';
import {
  createWriteAheadLog,
  type Recovered,
  recoverWriteAheadLog,
  removeWriteAheadLog,
  WriteAheadLog,
  type WriteAheadLogOptions,
} from './write-ahead-log.js';

/** The first content of the log of a new cluster's member. */
interface InitialLog {
  /** Consecutive from index 1. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  readonly confState: ConfState;
}

export interface RaftLogOptions {
  readonly disk: Disk;
  /** The member's data directory, which is created if missing. */
  readonly directory: string;
  readonly stamp: Stamp;
  /** Bootstraps the log if this open creates it, which saves a commit. Ignored otherwise. */
  readonly initial?: InitialLog | undefined;
  /** How many bytes of entries stay in memory after they were moved to LMDB. Default 16 MiB. */
  readonly cacheBytesMax?: number;
  /** The size to which each of the two WAL files grows under load. Default 16 MiB. */
  readonly walFileBytes?: number;
  /**
   * Maximum number of entries moved to LMDB in one transaction. With the default, 1024, this takes less than 10 ms at
   * p99.
   */
  readonly moveEntriesMax?: number;
  /** The size to which the map of the log's environment may grow. Default 64 GiB. */
  readonly mapSizeBytes?: number;
  /** If true, the log may only be read, and the release that wrote it can still open it afterward. */
  readonly isReadOnly?: boolean;
  /** Called for every record written to a WAL file. */
  readonly wrote?: WalObserver;
}

/** The state with which RaftLog starts. */
export interface OpenedLog {
  readonly environment: LogEnvironment;
  readonly meta: LogMeta;
  readonly wal: WriteAheadLog;
  readonly recovered: Recovered;
  /** Whether this open has made the first commit. */
  readonly isNew: boolean;
  /** The header of the newer WAL file, if this open has created it. */
  readonly createdWal: WalHeader | undefined;
}

export const LOG_DIRECTORY = 'log';
const WAL_FILE_BYTES_DEFAULT = 16 << 20;
const MAP_SIZE_BYTES_DEFAULT = 64 * 2 ** 30;

/** Throws StorageError: `otherCluster`, `otherMember`, `format`, `inconsistent`, `corrupt`, `io`. */
export function openLog(options: RaftLogOptions): OpenedLog {
  const { disk, directory, stamp } = options;
  const { files } = disk;
  files.makeDirectory(directory);
  const stampCopy = inspectStamp(files, directory);
  if (stampCopy !== undefined) checkStamp(stamp, stampCopy, directory);
  const environment = openEnvironment(options, stampCopy !== undefined);
  try {
    const read = environment.readMeta();
    // If an older version did not finish creating the directory, nothing was acknowledged. Start over in the current
    // format.
    const isBeginning = stampCopy === undefined && read?.bootstrapped === false;
    const found = isBeginning && read.stamp.formatVersion < stamp.formatVersion ? undefined : read;
    if (found !== undefined) checkStamp(stamp, found.stamp, directory);
    const fileBytesMax = options.walFileBytes ?? WAL_FILE_BYTES_DEFAULT;
    const walOptions = { files, space: disk.space, directory, stamp, fileBytesMax, wrote: options.wrote };
    if (stampCopy !== undefined && found === undefined) throw lostLogError(directory);
    const meta = found ?? initialMeta(options);
    const commitFirst = (): void => {
      environment.commit(meta, { remove: [], append: options.initial?.entries ?? [] });
      environment.commitSync.sync();
    };
    const createdWal = stampCopy === undefined ? completeCreation(found, walOptions, commitFirst) : undefined;
    removeOtherStateDirectories(files, directory, meta.stateGeneration);
    const recovered = recoverWriteAheadLog(walOptions, meta.flushedSequence);
    const wal = new WriteAheadLog(walOptions, recovered, meta.flushedSequence);
    return { environment, meta, recovered, wal, isNew: found === undefined, createdWal };
  } catch (error) {
    void environment.close();
    throw asStorageError(error, `cannot open the log in ${directory}`);
  }
}

/** Returns the latest compaction, which is either in LMDB or in a recovered WAL record. */
export function latestCompaction(meta: LogMeta, records: readonly WalRecord[]): Compaction {
  let latest: Compaction = { index: meta.compactedIndex, term: meta.compactedTerm };
  for (const compaction of records.map(compactionIn)) {
    if (compaction !== undefined && compaction.index > latest.index) latest = compaction;
  }
  return latest;
}

/** Returns the error for WAL records that do not continue the entries in LMDB. */
export function logGapError(directory: string, last: number, next: number): StorageError {
  const file = dataFileIn(join(directory, LOG_DIRECTORY));
  const detail = `its entries end at index ${last}, and theirs begin at ${next}`;
  const text = `${file} is older than the write-ahead files: ${detail}`;
  return new StorageError(StorageErrorKind.Inconsistent, text);
}

/** Returns the error for a log whose last entries are missing. */
export function lostEntriesError(directory: string, commit: number, last: number): StorageError {
  const text = `the log in ${directory} ends at index ${last}, but index ${commit} was committed: a part of it is gone`;
  return new StorageError(StorageErrorKind.Inconsistent, text);
}

/** Opens the log's LMDB environment. Throws StorageError. */
export function openEnvironment(
  { disk, directory, mapSizeBytes }: Omit<RaftLogOptions, 'stamp'>,
  mustExist: boolean,
): LogEnvironment {
  try {
    return LogEnvironment.open(disk, {
      what: 'log',
      directory: join(directory, LOG_DIRECTORY),
      mustExist,
      mapSizeBytes: mapSizeBytes ?? MAP_SIZE_BYTES_DEFAULT,
    });
  } catch (error) {
    throw error instanceof StorageError && error.kind === StorageErrorKind.Inconsistent
      ? lostLogError(directory)
      : error;
  }
}

function initialMeta({ stamp, initial }: RaftLogOptions): LogMeta {
  if (initial === undefined) return emptyMeta(stamp);
  const { entries, hardState, confState } = initial;
  const confStates = [{ index: 0, confState }];
  return { ...emptyMeta(stamp), lastIndex: entries.length, bootstrapped: true, hardState, confStates };
}

/** Performs the steps that are missing. Returns the header of the newer WAL file if it has created the files. */
function completeCreation(
  found: LogMeta | undefined,
  wal: WriteAheadLogOptions,
  commitFirst: () => void,
): WalHeader | undefined {
  const { files, directory } = wal;
  const mode = found === undefined ? 'batched' : 'full';
  const names = files.list(directory);
  // Older releases made the first commit before they created the WAL files.
  const needsWal = found === undefined || !(found.bootstrapped || (names.includes('wal-0') && names.includes('wal-1')));
  if (needsWal) removeWriteAheadLog(files, directory);
  const createdWal = needsWal ? createWriteAheadLog(wal, mode) : undefined;
  const stampFile = join(directory, STAMP_FILE);
  const temporary = writeTemporaryFile(files, stampFile, encodeStamp(wal.stamp), mode);
  for (const path of [join(directory, LOG_DIRECTORY), directory, dirname(directory)]) files.syncDirectory(path, mode);
  if (found === undefined) commitFirst();
  files.rename(temporary, stampFile);
  files.syncDirectory(directory);
  return createdWal;
}

function lostLogError(directory: string): StorageError {
  return new StorageError(
    StorageErrorKind.Inconsistent,
    `${dataFileIn(join(directory, LOG_DIRECTORY))} is missing or empty, and a member without its log must not vote again`,
  );
}
