/**
 * Projects with one cluster id share a backup directory, while their data directories are deleted, restored, copied, moved
 * and unpacked. The files are real, and the time is virtual.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { cpSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import pino from 'pino';
import { Prng } from '../../../src/base/prng.js';
import { Backups, prepareBackups } from '../../../src/host/cluster/backups.js';
import { DESCRIPTION_FILE } from '../../../src/host/data/description-file.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import type { SavedSnapshot } from '../../../src/host/member/snapshots.js';
import { createDeferred } from '../../../src/runtime/deferred.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { temporaryDirectory } from '../../support/directory.js';
import { type EventCounts, requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const INTERVAL_MS = 30_000;
const STEPS = 150;
const PLACES = ['a', 'b', 'c', 'd'];

/** The cluster in a data directory. */
interface Project {
  /** The names of the backups that it has saved. */
  readonly saved: string[];
  /** When its next backup is due; undefined before its first start. */
  dueMs?: number;
  /** What has happened to its directory since its last start. */
  change?: string | undefined;
}

/** Replaces the clock. Time passes only while a schedule sleeps, and stops at `endMs`. */
function useVirtualTime(t: TestContext) {
  const time = { nowMs: 1.8e12, endMs: 0, onEnd: () => {} };
  const { setTimeout } = realClock;
  for (const name of ['nowMs', 'wallMs'] as const) t.mock.method(realClock, name, () => time.nowMs);
  t.mock.method(realClock, 'setTimeout', (callback: () => void, delayMs: number) => {
    const isDue = time.nowMs + delayMs <= time.endMs;
    time.nowMs = Math.min(time.nowMs + delayMs, time.endMs);
    realClock.setImmediate(isDue ? callback : time.onEnd);
    return setTimeout(() => {}, 0);
  });
  return time;
}

class Machine {
  readonly #base: string;
  readonly #prng: Prng;
  readonly #time: ReturnType<typeof useVirtualTime>;
  readonly #events: EventCounts;
  readonly #settings;
  readonly #projects = new Map<string, Project>();
  /** The time of each backup that was ever saved. */
  readonly #savedMs = new Map<string, number>();

  constructor(base: string, seed: number, time: ReturnType<typeof useVirtualTime>, events: EventCounts) {
    this.#base = base;
    this.#prng = new Prng(seed);
    this.#time = time;
    this.#events = events;
    const retention = 1 + this.#prng.nextBelow(3);
    this.#settings = { directory: join(base, 'backups'), intervalMs: INTERVAL_MS, retention };
    prepareBackups(this.#settings);
  }

  async step(): Promise<void> {
    const pick = (names: readonly string[]) => names[this.#prng.nextBelow(names.length)] as string;
    const place = pick(PLACES);
    const other = pick(PLACES);
    const [path, otherPath] = [place, other].map(name => join(this.#base, name)) as [string, string];
    const project = this.#projects.get(place);
    const hasTarget = !this.#projects.has(other);
    const action = pick(['delete', 'restore', 'copy', 'move', 'unpack', ...Array<string>(8).fill('run')]);
    if (action === 'run' && (project !== undefined || this.#projects.size < 2)) return await this.#run(place);
    if (project === undefined) return;
    if (action === 'delete') {
      rmSync(path, { recursive: true });
      this.#projects.delete(place);
    } else if (action === 'restore') {
      // The list of the deleted cluster stays in the directory.
      rmSync(join(path, DESCRIPTION_FILE));
      this.#open(place).close();
      this.#projects.set(place, { saved: [], change: 'restore' });
    } else if (action === 'copy' && hasTarget && project.change !== 'move') {
      // If the recorded path has lost the list, a copy cannot be told from a move.
      cpSync(path, otherPath, { recursive: true });
      this.#projects.set(other, { saved: [], change: 'copy' });
      await this.#run(other);
    } else if (action === 'move' && hasTarget) {
      renameSync(path, otherPath);
      this.#projects.delete(place);
      this.#projects.set(other, Object.assign(project, { change: 'move' }));
    } else if (action === 'unpack') {
      cpSync(path, `${path}.unpacked`, { recursive: true });
      rmSync(path, { recursive: true });
      renameSync(`${path}.unpacked`, path);
      project.change ??= 'unpack';
    }
  }

  #open(place: string): DataDirectory {
    const directory = DataDirectory.lock(join(this.#base, place), { ephemeral: false, durable: false });
    writeFileSync(join(directory.path, DESCRIPTION_FILE), '');
    return directory;
  }

  /** Starts the cluster, and stops it after a time that is often shorter than the interval. */
  async #run(place: string): Promise<void> {
    const time = this.#time;
    const project = this.#projects.get(place) ?? { saved: [] };
    this.#projects.set(place, project);
    const before = readdirSync(this.#settings.directory);
    const newestMs = Math.max(...before.map(name => this.#savedMs.get(name) as number));
    const isNew = project.dueMs === undefined;
    project.dueMs = Math.max(project.dueMs ?? newestMs + INTERVAL_MS, time.nowMs);
    if (isNew && project.dueMs > time.nowMs) this.#events.count(`wait after a ${project.change ?? 'first start'}`);
    if (!isNew && project.saved.length === 0 && project.dueMs < newestMs + INTERVAL_MS)
      this.#events.count("restart before the first backup, after another cluster's");
    const lateMs: number[] = [];
    const save = async (path: string): Promise<SavedSnapshot> => {
      writeFileSync(path, randomBytes(64));
      lateMs.push(time.nowMs - (project.dueMs as number));
      project.saved.push(basename(path));
      project.dueMs = time.nowMs + INTERVAL_MS;
      this.#savedMs.set(basename(path), time.nowMs);
      return { bytes: 64, revision: 1 } as SavedSnapshot;
    };
    const ended = createDeferred();
    time.endMs = time.nowMs + this.#prng.nextBelow(INTERVAL_MS * (this.#prng.nextBelow(3) === 0 ? 3 : 0.5));
    time.onEnd = ended.resolve;
    const directory = this.#open(place);
    const backups = new Backups(this.#settings, {
      clusterId: 'abc',
      directory,
      save,
      logger: pino({ level: 'silent' }),
    });
    await ended.promise;
    await backups.stop();
    directory.close();

    assert.ok(lateMs.every(ms => ms === 0) && project.dueMs > time.nowMs, `a backup is early or late: ${lateMs}`);
    const others = before.filter(name => !project.saved.includes(name));
    const expected = [...others, ...project.saved.slice(-this.#settings.retention)];
    assert.deepEqual(readdirSync(this.#settings.directory).sort(), expected.sort());
    if (before.some(name => !expected.includes(name)))
      this.#events.count(`removal after a ${project.change ?? 'stop'}`);
    project.change = undefined;
    time.nowMs += 1 + this.#prng.nextBelow(INTERVAL_MS / 10);
  }
}

test('each cluster saves on time and removes only its own backups, whatever happens to the data directories', async t => {
  const base = temporaryDirectory(t);
  const time = useVirtualTime(t);
  const events = requireEvents(t, [
    ...['first start', 'restore', 'copy'].map(change => `wait after a ${change}`),
    ...['stop', 'move', 'unpack'].map(change => `removal after a ${change}`),
    "restart before the first backup, after another cluster's",
  ]);
  for (const seed of seeds(12, 200)) {
    const machine = new Machine(join(base, String(seed)), seed, time, events);
    for (let step = 0; step < STEPS; step += 1) {
      await machine.step().catch(cause => assert.fail(new Error(`seed ${seed}, step ${step}`, { cause })));
    }
  }
});
