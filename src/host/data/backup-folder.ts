/**
 * The files of scheduled backups, in a directory that other clusters and the user may write to as well.
 *
 *     kvorum-<cluster id>-20261121T233301.123Z.db                   a backup
 *     kvorum-<cluster id>-20261121T233301.123Z.db.part              reserves that name until the backup exists
 *     kvorum-<cluster id>-20261121T233301.123Z.db.kvorum-<id>.part  the backup while it is written (snapshot/file.ts)
 */
import { closeSync, lstatSync, openSync, readdirSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { attempt } from '../../runtime/file-errors.js';
import { DIGEST_BYTES } from '../output/snapshot-digest.js';
import { makeDirectories } from './files.js';

const TIME_AND_EXTENSION = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{3})Z\.db$/;
const PART_SUFFIX = /(\.kvorum-[0-9a-f]{12})?\.part$/;

export class BackupFolder {
  readonly path: string;
  readonly #prefix: string;

  /** One of several processes passes its `memberId`, which becomes part of the names. */
  constructor(path: string, clusterId: string, memberId?: string) {
    this.path = resolve(path);
    this.#prefix = `kvorum-${clusterId}-${memberId === undefined ? '' : `${memberId}-`}`;
  }

  /** Returns the start time in the name of a backup; undefined if no backup of this cluster can have that name. */
  parseTime(name: string): number | undefined {
    const match = name.startsWith(this.#prefix) ? TIME_AND_EXTENSION.exec(name.slice(this.#prefix.length)) : null;
    if (match === null) return undefined;
    const [, year, month, day, hour, minute, second] = match;
    const wallMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    return Number.isNaN(wallMs) ? undefined : wallMs;
  }

  /** Returns the names of all backups with this cluster's id, oldest first; none if the directory cannot be read. */
  list(): string[] {
    return this.#listNames()
      .filter(name => this.parseTime(name) !== undefined)
      .sort();
  }

  /**
   * Reserves the first free name from `wallMs` on, and returns it. A cluster with the same id may begin a backup in the
   * same millisecond. Creates the directory if it was deleted. Throws the system error.
   */
  reserve(wallMs: number): string {
    makeDirectories(this.path);
    for (let timeMs = wallMs; ; timeMs += 1) {
      const name = `${this.#prefix}${new Date(timeMs).toISOString().replace(/[-:]/g, '')}.db`;
      const path = join(this.path, name);
      if (!tryCreate(`${path}.part`)) continue;
      // A test's stub of `existsSync` could report every name as taken, and the loop would never end.
      if (!readdirSync(this.path).includes(name)) return name;
      rmSync(`${path}.part`);
    }
  }

  /** Removes the reservation of a name and its unfinished files, as far as possible. */
  release(name: string): void {
    const parts = this.#listNames().filter(each => each !== name && each.replace(PART_SUFFIX, '') === name);
    for (const part of parts) attempt(() => rmSync(join(this.path, part)));
  }

  /** Returns the SHA-256 digest with which a backup ends; undefined unless it is a readable, regular file. */
  readDigest(name: string): string | undefined {
    return attempt(() => {
      const path = join(this.path, name);
      const stats = lstatSync(path);
      if (!stats.isFile() || stats.size < DIGEST_BYTES) return undefined;
      const digest = Buffer.alloc(DIGEST_BYTES);
      const descriptor = openSync(path, 'r');
      try {
        readSync(descriptor, digest, 0, DIGEST_BYTES, stats.size - DIGEST_BYTES);
      } finally {
        closeSync(descriptor);
      }
      return digest.toString('hex');
    });
  }

  /** Returns the size of a backup in bytes; 0 if it is gone. */
  readSize(name: string): number {
    return attempt(() => lstatSync(join(this.path, name)).size) ?? 0;
  }

  #listNames(): string[] {
    return attempt(() => readdirSync(this.path)) ?? [];
  }
}

/** Creates an empty file. Returns false if the path exists. */
function tryCreate(path: string): boolean {
  try {
    writeFileSync(path, '', { flag: 'wx', mode: 0o600 });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}
