/**
 * The files that a data directory keeps for its next start, apart from its data. The directory's origin (identity.ts) is
 * decided once, when it is opened, and selects the files that still apply:
 *
 *                   id      ports, lab   backups   initial keys
 *     same          kept    kept         kept      kept
 *     moved         kept    dropped      kept      kept
 *     copied        new     dropped      dropped   kept
 *     new           new     dropped      dropped   dropped
 *
 * A copy must get neither the clients nor the backups of its original.
 *
 * Invariants:
 *   - Opening changes nothing. The first write removes the dropped files, and only then records the identity.
 *   - A file is written only if its content changes, so that a restart alerts no file watcher.
 *
 * The files are not synced: without them, a start takes other ports, keeps more backups, and may warn of its initial keys.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../runtime/file-errors.js';
import { type FileContent, readJsonFile, toRealPath, writePrivateFile } from './files.js';
import {
  BACKUP_LIST_FILE,
  findOrigin,
  IDENTITY_FILE,
  type Origin,
  readIdentity,
  readLegacyIdentity,
} from './identity.js';

/** The free ports of the members. */
export const MEMBER_PORTS_FILE = '.kvorum-ports';
/** The port and token of the lab. */
export const LAB_ADDRESS_FILE = 'kvorum-lab.json';
/** The path of the file of initial keys, and the digest of its loaded content. */
export const KEYS_DIGEST_FILE = '.kvorum-keys-digest';

const FILES = [MEMBER_PORTS_FILE, LAB_ADDRESS_FILE, BACKUP_LIST_FILE, KEYS_DIGEST_FILE] as const;
export type SavedFile = (typeof FILES)[number];
export const SAVED_FILE_NAMES: readonly string[] = [IDENTITY_FILE, ...FILES];

const KEPT_FILES: Record<Origin, readonly SavedFile[]> = {
  same: FILES,
  moved: [BACKUP_LIST_FILE, KEYS_DIGEST_FILE],
  new: [],
  copied: [KEYS_DIGEST_FILE],
};

export class SavedFiles {
  readonly id: string;
  readonly #path: string;
  readonly #checkOwned: () => void;
  #dropped: readonly SavedFile[];
  #hasStoredId: boolean;
  /** Whether the identity file has the id and the current path. */
  #isRecorded: boolean;

  /** `checkOwned` throws if the directory at `path` may no longer be changed. */
  constructor(path: string, checkOwned: () => void) {
    this.#path = path;
    this.#checkOwned = checkOwned;
    const stored = attempt(() => readIdentity(path));
    const readLegacy = (file: SavedFile) => attempt(() => readLegacyIdentity(path, file));
    const identity = stored ?? readLegacy(BACKUP_LIST_FILE);
    const origin = findOrigin(path, identity);
    const originOf = (file: SavedFile): Origin => (stored === undefined ? findOrigin(path, readLegacy(file)) : origin);
    this.#dropped = FILES.filter(file => !KEPT_FILES[originOf(file)].includes(file));
    const keptId = origin === 'copied' ? undefined : identity?.id;
    this.id = keptId ?? randomUUID();
    this.#hasStoredId = keptId !== undefined;
    this.#isRecorded = this.#hasStoredId && stored?.dataDir === toRealPath(path);
  }

  /** Whether the next start has the same {@link id}. */
  get hasStoredId(): boolean {
    return this.#hasStoredId;
  }

  /** Returns the unchecked content of a file; undefined if it is missing, damaged or dropped. */
  read(file: SavedFile): FileContent | undefined {
    return this.#dropped.includes(file) ? undefined : attempt(() => readJsonFile(join(this.#path, file)));
  }

  /** Replaces the content of a file atomically. Throws the system error, or StartError if the directory is lost. */
  write(file: SavedFile, content: FileContent): void {
    this.#checkOwned();
    if (!this.#isRecorded) this.#recordIdentity();
    const isChanged = JSON.stringify(content) !== JSON.stringify(this.read(file) ?? {});
    if (isChanged) writePrivateFile(join(this.#path, file), content);
  }

  #recordIdentity(): void {
    for (const file of this.#dropped) rmSync(join(this.#path, file), { force: true });
    writePrivateFile(join(this.#path, IDENTITY_FILE), { id: this.id, dataDir: toRealPath(this.#path) });
    this.#dropped = [];
    this.#hasStoredId = true;
    this.#isRecorded = true;
  }
}

/** Makes a directory new, so that its next cluster does not take over the backups of a deleted one. */
export function forgetIdentity(path: string): void {
  // The list of an earlier release has an identity of its own.
  for (const file of [IDENTITY_FILE, BACKUP_LIST_FILE]) rmSync(join(path, file), { force: true });
}

/** Whether a value from a saved file is a port. */
export function isPort(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value > 0 && value <= 65_535;
}
