/**
 * The stamp is the identity header of a member's files: it records their cluster and member (base/format.ts). The log
 * environment and every state environment get one in their first transaction; these are authoritative. The WAL file
 * headers contain it too. The file `stamp` is a copy with which the host can reject a directory without opening an
 * environment.
 *
 * Invariant: if the file `stamp` exists, the log of that directory was created completely.
 */
import { join } from 'node:path';
import { decodeStamp as decode, STAMP_FILE, type Stamp, type StampFault, stampFault } from '../../base/format.js';
import type { Files } from './files.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

export { encodeStamp, FORMAT_VERSION, STAMP_BYTES, STAMP_FILE, type Stamp } from '../../base/format.js';

/**
 * Reads the stamp of a member's data directory without opening anything else. Undefined if the directory is new, or its
 * first creation did not finish. Throws StorageError `corrupt` if the file is damaged.
 */
export function inspectStamp(files: Files, directory: string): Stamp | undefined {
  const file = join(directory, STAMP_FILE);
  const bytes = files.read(file);
  return bytes === undefined ? undefined : decodeStamp(bytes, file);
}

/** `where` names the file in the error's text. Throws StorageError `corrupt`. */
export function decodeStamp(bytes: Uint8Array, where: string): Stamp {
  const stamp = decode(bytes, where);
  if ('fault' in stamp) throw asError(stamp);
  return stamp;
}

/**
 * Throws StorageError unless `found` belongs to the expected member and its format is not newer than the expected one.
 */
export function checkOwner(expected: Stamp, found: Stamp, where: string): void {
  const fault = stampFault(expected, found, where);
  if (fault !== undefined) throw asError(fault);
}

/** Throws StorageError unless `found` belongs to the expected member and has the expected format. */
export function checkStamp(expected: Stamp, found: Stamp, where: string): void {
  checkOwner(expected, found, where);
  if (found.formatVersion === expected.formatVersion) return;
  throw new StorageError(
    StorageErrorKind.Format,
    `${where} was written in format ${found.formatVersion} and belongs to a directory in format ` +
      `${expected.formatVersion}: a part of it comes from an older copy`,
  );
}

function asError({ fault, text }: StampFault): StorageError {
  return new StorageError(fault, text);
}
