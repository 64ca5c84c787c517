/** Copies a member's state, including its index snapshot, for another member. Only the stamp differs. */
import { constants, copyFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { syncDirectory, syncFile } from '../../runtime/file-sync.js';
import type { Disk } from './disk.js';
import { encodeStamp, type Stamp } from './stamp.js';
import { STAMP_KEY } from './tables.js';

interface CopyStateOptions {
  /** The state's directory. Its last commit must be durable, and nothing may be written to it meanwhile. */
  readonly from: string;
  /** The directory to create. */
  readonly to: string;
  readonly stamp: Stamp;
  readonly mapSizeBytes: number;
  readonly disk: Disk;
}

/** On return the copy is on disk. Throws StorageError `io`, and errors of the operating system. */
export function copyState({ from, to, stamp, mapSizeBytes, disk }: CopyStateOptions): void {
  const { durable, files } = disk;
  files.makeDirectory(to);
  for (const name of readdirSync(from)) {
    if (name === 'lock.mdb') continue;
    const target = join(to, name);
    copyFileSync(join(from, name), target, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    if (durable) syncFile(target);
  }
  const environment = disk.open({ what: 'state', directory: to, mapSizeBytes });
  try {
    environment.commit(0, writer => writer.put(STAMP_KEY, encodeStamp(stamp)));
    environment.commitSync.sync();
  } finally {
    void environment.close();
  }
  if (durable) syncDirectory(to);
}
