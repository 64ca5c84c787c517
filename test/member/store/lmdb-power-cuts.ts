/**
 * Cuts the power under a real LMDB file. The test keeps every version of the file since its last sync, and a power cut
 * takes each sector from a random one. This is not a test file, because the tests of mutants load it too.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { Prng } from '../../../src/base/prng.js';
import { dataFileIn, type Environment } from '../../../src/member/store/disk.js';
import { type Files, nodeFiles } from '../../../src/member/store/files.js';
import { lmdbDisk } from '../../../src/member/store/lmdb-disk.js';
import { META_PAGES } from '../../../src/member/store/lmdb-meta.js';
import { EventCounts } from '../../support/required-events.js';

export const POWER_CUT_EVENTS = [
  'commits lost',
  'commits kept before their sync was reported',
  'cuts in a blocking sync',
  'kills',
  'syncs in the background',
  'torn writes',
] as const;

const SECTOR_BYTES = 512;
const CRASHES = 6;
const KEYS = 60;

type Content = ReadonlyMap<number, string>;

class Crash extends Error {}

class VersionedFile {
  /** The number of syncs that end before the crash. */
  syncsLeft = Number.POSITIVE_INFINITY;
  readonly #path: string;
  readonly #prng: Prng;
  /** The first version is on disk. */
  #versions = [Buffer.alloc(0)];

  constructor(path: string, prng: Prng) {
    this.#path = path;
    this.#prng = prng;
  }

  readonly files: Files = {
    ...nodeFiles,
    write: (...args) => {
      const written = nodeFiles.write(...args);
      this.record();
      return written;
    },
    datasync: () => this.#prepareSync()(),
    beginDatasync: () => {
      const sync = this.#prepareSync();
      return () => this.#prng.nextBelow(2) === 0 && sync() === undefined;
    },
  };

  replace(): void {
    this.#versions = [Buffer.alloc(0)];
  }

  record(): void {
    this.#versions.push(readFileSync(this.#path));
  }

  /** Returns whether a write was torn in the middle of a sector, which changes only bytes that were being written. */
  cutPower(): boolean {
    const draw = (): Buffer => this.#versions[this.#prng.nextBelow(this.#versions.length)]!;
    const bytes = Buffer.alloc(Math.max(this.#versions[0]!.length, draw().length));
    const unit = [SECTOR_BYTES, 4096, bytes.length + 1][this.#prng.nextBelow(3)]!;
    for (let at = 0; at < bytes.length; at += unit)
      bytes.set(draw().subarray(at, Math.min(at + unit, bytes.length)), at);
    const tornAt = SECTOR_BYTES + this.#prng.nextBelow(124);
    const rest = draw().subarray(tornAt, Math.min(2 * SECTOR_BYTES, bytes.length));
    const isTorn = rest.length > 0 && !rest.equals(bytes.subarray(tornAt, tornAt + rest.length));
    if (isTorn) bytes.set(rest, tornAt);
    writeFileSync(this.#path, bytes);
    this.#versions = [bytes];
    return isTorn;
  }

  #prepareSync(): () => void {
    this.record();
    const synced = this.#versions.at(-1)!;
    return () => {
      if (--this.syncsLeft < 0) throw new Crash();
      this.#versions = this.#versions.slice(Math.max(0, this.#versions.indexOf(synced)));
    };
  }
}

/** Changes, syncs and crashes an environment in an empty directory, and checks each recovery. Returns the run's events. */
export async function runPowerCuts(seed: number, directory: string) {
  const prng = new Prng(seed);
  const events = new EventCounts<(typeof POWER_CUT_EVENTS)[number]>();
  const file = new VersionedFile(dataFileIn(directory), prng);
  /** The contents that a start may find: that of the last durable commit, and all later ones. */
  let allowed: Content[] = [new Map()];
  for (let crash = 0; crash < CRASHES; crash += 1) {
    file.syncsLeft = Number.POSITIVE_INFINITY;
    const environment = lmdbDisk.open({ what: 'state', directory, mapSizeBytes: 1 << 26, files: file.files });
    const { commitSync } = environment;
    try {
      const found = readContent(environment);
      const at = allowed.findIndex(content => isSame(content, found));
      assert.ok(at >= 0, 'S13: a start finds a whole commit, and no durable one is lost');
      if (at < allowed.length - 1) events.count('commits lost');
      if (at > 0) events.count('commits kept before their sync was reported');
      allowed = [found];
      // A file without a durable commit is replaced by a new one.
      if (environment.sizeBytes() === META_PAGES * environment.pageBytes()) file.replace();
      file.record();
      file.syncsLeft = prng.nextBelow(12);
      for (let steps = prng.nextBelow(40); steps > 0; steps -= 1) {
        const step = prng.nextBelow(20);
        if (step === 0) {
          if (file.syncsLeft < 2 && !commitSync.isDurable) events.count('cuts in a blocking sync');
          commitSync.sync();
        } else if (step < 10) {
          const before = allowed[0];
          commitSync.advance();
          if (allowed[0] !== before) events.count('syncs in the background');
        } else {
          const content = commitRandomChanges(environment, allowed.at(-1)!, prng);
          file.record();
          allowed.push(content);
          commitSync.whenDurable(() => allowed.splice(0, allowed.indexOf(content)));
        }
      }
    } catch (error) {
      if (!((error as Error).cause instanceof Crash)) throw error;
    } finally {
      await environment.close();
    }
    if (prng.nextBelow(3) === 0) events.count('kills');
    else if (file.cutPower()) events.count('torn writes');
  }
  return events;
}

function commitRandomChanges(environment: Environment, previous: Content, prng: Prng): Content {
  const content = new Map(previous);
  environment.commit(0, writer => {
    for (let changes = 1 + prng.nextBelow(12); changes > 0; changes -= 1) {
      const key = prng.nextBelow(KEYS);
      // The longest values have pages of their own.
      const value = `${prng.nextBelow(2 ** 30)},`.repeat(1 + prng.nextBelow(prng.nextBelow(8) === 0 ? 900 : 40));
      if (changes > 1 && prng.nextBelow(3) === 0) {
        writer.remove(Uint8Array.of(key));
        content.delete(key);
      } else {
        writer.put(Uint8Array.of(key), Buffer.from(value));
        content.set(key, value);
      }
    }
  });
  return content;
}

function readContent(environment: Environment): Content {
  const content = new Map<number, string>();
  environment.scan(Uint8Array.of(0), Uint8Array.of(KEYS), (key, value) => {
    content.set(key[0]!, Buffer.from(value).toString());
    return true;
  });
  return content;
}

function isSame(left: Content, right: Content): boolean {
  return left.size === right.size && [...left].every(([key, value]) => right.get(key) === value);
}
