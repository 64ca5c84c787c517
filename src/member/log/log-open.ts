/**
 * Creates and opens the log's files. A data directory has these parts, created in this order:
 *
 *   log/           LMDB environment                1. created, first commit carries the stamp
 *   wal-0, wal-1   WAL files                       2. each is complete before it is renamed
 *   stamp          cluster and member identity     3. written last: if it exists, 1 and 2 are complete
 *   state-<n>/     LMDB environment of the state   (owned by the state store; the log records the current n)
 *
 * After a crash between these steps, the next open completes the directory.
 */
import { dirname, join } from 'node:path';
import { type Disk, dataFileIn } from '../store/disk.js';
import { writeFileDurably } from '../store/files.js';
import { checkStamp, encodeStamp, inspectStamp, STAMP_FILE, type Stamp } from '../store/stamp.js';
import { removeOtherStateDirectories } from '../store/state-directory.js';
import { asStorageError, StorageError, StorageErrorKind } from '../store/storage-error.js';
import { emptyMeta, LogEnvironment, type LogMeta } from './log-environment.js';
import type { WalObserver, WalRecord } from './wal-file.js';
import { type Compaction, compactionIn } from './wal-record.js';
import {
  createWriteAheadLog,
  type Recovered,
  recoverWriteAheadLog,
  removeWriteAheadLog,
  WriteAheadLog,
  type WriteAheadLogOptions,
} from './write-ahead-log.js';

export interface RaftLogOptions {
  readonly disk: Disk;
  /** The member's data directory, which is created if missing. */
  readonly directory: string;
  readonly stamp: Stamp;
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
  /** Called for every record written to a WAL file. */
  readonly wrote?: WalObserver;
}

/** The state with which RaftLog starts. */
export interface OpenedLog {
  readonly environment: LogEnvironment;
  readonly meta: LogMeta;
  readonly wal: WriteAheadLog;
  readonly recovered: Recovered;
}

const LOG_DIRECTORY = 'log';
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
    const walOptions = { files, directory, stamp, fileBytesMax, wrote: options.wrote };
    if (stampCopy === undefined) completeCreation(environment, found, walOptions);
    else if (found === undefined) throw lostLogError(directory);
    const meta = found ?? emptyMeta(stamp);
    removeOtherStateDirectories(files, directory, meta.stateGeneration);
    const recovered = recoverWriteAheadLog(walOptions, meta.flushedSequence);
    return { environment, meta, recovered, wal: new WriteAheadLog(walOptions, recovered, meta.flushedSequence) };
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

function openEnvironment({ disk, directory, mapSizeBytes }: RaftLogOptions, mustExist: boolean): LogEnvironment {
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

function completeCreation(environment: LogEnvironment, found: LogMeta | undefined, wal: WriteAheadLogOptions): void {
  if (found === undefined) {
    environment.commit(emptyMeta(wal.stamp), { remove: [], append: [] });
    wal.files.syncDirectory(join(wal.directory, LOG_DIRECTORY));
    wal.files.syncDirectory(dirname(wal.directory));
  }
  const names = wal.files.list(wal.directory);
  const walIsComplete = names.includes('wal-0') && names.includes('wal-1');
  if (found === undefined || (!walIsComplete && !found.bootstrapped)) {
    removeWriteAheadLog(wal.files, wal.directory);
    createWriteAheadLog(wal);
  }
  writeFileDurably(wal.files, join(wal.directory, STAMP_FILE), encodeStamp(wal.stamp));
}

function lostLogError(directory: string): StorageError {
  return new StorageError(
    StorageErrorKind.Inconsistent,
    `${dataFileIn(join(directory, LOG_DIRECTORY))} is missing or empty, and a member without its log must not vote again`,
  );
}
