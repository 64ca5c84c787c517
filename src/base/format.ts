/**
 * The format of a member's directory, as far as the host reads it too: in which version its files are written, whose they
 * are, and where they lie. The member writes all of it (member/migration.ts).
 *
 *     m1/               a member's directory, in the format in which it was created
 *     m1/format-3/      there is one once that was migrated: a whole directory of the newer format
 *     m1/unfinished/    there is one while it is migrated
 *
 * The file `stamp` in the directory that counts says whose data it is. Every later format keeps its beginning:
 *
 *     0  u32  magic 'kvst'      8  u64 cluster id     24  u32 crc32c of bytes 0..24
 *     4  u32  format version   16  u64 member id
 */
import { crc32c } from './crc32c.js';

export interface Stamp {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly formatVersion: number;
}

/** What is wrong with a stamp, and a line about it for the operator. */
export interface StampFault {
  readonly fault: 'corrupt' | 'format' | 'otherCluster' | 'otherMember';
  readonly text: string;
}

/** The format this version writes, and the newest it reads. */
export const FORMAT_VERSION = 3;
export const STAMP_FILE = 'stamp';
export const STAMP_BYTES = 28;
export const UNFINISHED_FOLDER = 'unfinished';
const MAGIC = 0x7473766b;

/** The folder for a directory that was migrated to a format. */
export function formatFolder(formatVersion: number): string {
  return `format-${formatVersion}`;
}

/** The folder that counts, of the names in a member's directory; empty: the directory itself. */
export function currentFolder(names: readonly string[]): string {
  const versions = names.map(name => Number(/^format-(\d+)$/.exec(name)?.[1] ?? 0));
  const newest = Math.max(0, ...versions);
  return newest === 0 ? '' : formatFolder(newest);
}

/** Returns whether a name among a member's files is that of a generation of its state. */
export function isStateFolder(name: string): boolean {
  return /^state-\d+$/.test(name);
}

export function encodeStamp(stamp: Stamp): Uint8Array {
  const bytes = new Uint8Array(STAMP_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, stamp.formatVersion, true);
  view.setBigUint64(8, stamp.clusterId, true);
  view.setBigUint64(16, stamp.memberId, true);
  view.setUint32(24, crc32c(bytes.subarray(0, 24)), true);
  return bytes;
}

/** `where` names the place in the fault's text. */
export function decodeStamp(bytes: Uint8Array, where: string): Stamp | StampFault {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length !== STAMP_BYTES || view.getUint32(0, true) !== MAGIC) {
    return { fault: 'corrupt', text: `${where} is not a kvorum member's stamp` };
  }
  if (view.getUint32(24, true) !== crc32c(bytes.subarray(0, 24))) {
    return { fault: 'corrupt', text: `the stamp in ${where} fails its checksum` };
  }
  return {
    formatVersion: view.getUint32(4, true),
    clusterId: view.getBigUint64(8, true),
    memberId: view.getBigUint64(16, true),
  };
}

/** Why `found` is not the data of the expected member, in its format or an older one; undefined: it is. */
export function stampFault(expected: Stamp, found: Stamp, where: string): StampFault | undefined {
  if (found.formatVersion > expected.formatVersion) {
    const text =
      `${where} was written in format ${found.formatVersion}, newer than format ${expected.formatVersion} of this ` +
      'version: use the version that wrote it, or a newer one';
    return { fault: 'format', text };
  }
  if (found.clusterId !== expected.clusterId) {
    const text = `${where} belongs to cluster ${hex(found.clusterId)}, not to cluster ${hex(expected.clusterId)}`;
    return { fault: 'otherCluster', text };
  }
  if (found.memberId !== expected.memberId) {
    const text =
      `${where} belongs to member ${hex(found.memberId)}, not to member ${hex(expected.memberId)}: were the ` +
      'directories of two members swapped?';
    return { fault: 'otherMember', text };
  }
  return undefined;
}

function hex(id: bigint): string {
  return id.toString(16);
}
