/**
 * Crashes in this process, exactly between two steps of the real storage code: every call that changes a file or an
 * environment counts, and the one that a test chooses throws instead of being made.
 *
 *   file calls (write, sync, rename, remove, ...)   commits, each put and removal inside them, and their end
 *
 * As after a kill -9: from that call on nothing is written any more, whatever the code under test does to tidy up, and
 * what was written before stays. `bury` then closes what the dead code had open, so that the next life can open it.
 */
import { closeSync } from 'node:fs';
import type { TestContext } from 'node:test';
import type { Disk, Environment, EnvironmentOptions, Writer } from '../../src/member/store/disk.js';
import type { Files } from '../../src/member/store/files.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';

class Crash extends Error {}

const fileChanges = ['write', 'writePieces', 'datasync', 'rename', 'syncDirectory', 'makeDirectory', 'remove'] as const;

export class CrashPoints {
  readonly #environments = new Set<Environment>();
  readonly #handles = new Set<number>();
  #left = Number.POSITIVE_INFINITY;
  #isDead = false;

  /** Watches all storage of this process until the test ends. */
  constructor(t: TestContext) {
    for (const disk of [lmdbDisk, lmdbDiskUnsynced]) {
      this.#watchEnvironments(t, disk);
      this.#watchFiles(t, disk.files);
    }
  }

  /** The crash comes at the step after so many more; undefined: never. */
  crashAfter(steps: number | undefined): void {
    this.#left = steps ?? Number.POSITIVE_INFINITY;
  }

  /** Steps before the crash. */
  get left(): number {
    return this.#left;
  }

  /** Further steps of the code under test: these methods count too, before each call. */
  watch<Methods extends object>(t: TestContext, methods: Methods, names: readonly (keyof Methods)[]): void {
    const point = () => this.#point();
    for (const name of names) {
      const original = methods[name] as (...args: unknown[]) => unknown;
      t.mock.method(methods as Record<string, () => unknown>, name as string, function (this: Methods) {
        point();
        // biome-ignore lint/complexity/noArguments: the method's own, whatever they are
        return original.apply(this, arguments as unknown as unknown[]);
      });
    }
  }

  /** Runs one life; false when it crashed, after which nothing of it is open any more. Other errors are thrown on. */
  async live(life: () => void | Promise<void>): Promise<boolean> {
    try {
      await life();
    } catch (error) {
      if (!this.#isDead || !isCrash(error)) throw error;
    }
    const isAlive = !this.#isDead;
    await this.#bury();
    return isAlive;
  }

  async #bury(): Promise<void> {
    for (const environment of this.#environments) await environment.close();
    for (const handle of this.#handles) closeSync(handle);
    this.#environments.clear();
    this.#handles.clear();
    this.#left = Number.POSITIVE_INFINITY;
    this.#isDead = false;
  }

  #point(): void {
    if (this.#left > 0 && !this.#isDead) {
      this.#left -= 1;
      return;
    }
    this.#isDead = true;
    throw new Crash('the process is dead');
  }

  #watchFiles(t: TestContext, files: Files): void {
    const { open, close } = files;
    this.watch(t, files, fileChanges);
    t.mock.method(files, 'open', (file: string, create: boolean) => {
      if (create) this.#point();
      const handle = open(file, create);
      this.#handles.add(handle);
      return handle;
    });
    t.mock.method(files, 'close', (handle: number) => {
      this.#handles.delete(handle);
      close(handle);
    });
  }

  #watchEnvironments(t: TestContext, disk: Disk): void {
    const { open } = disk;
    const point = () => this.#point();
    t.mock.method(disk, 'open', (options: EnvironmentOptions) => {
      point();
      const environment = open(options);
      const { commit } = environment;
      environment.commit = (bytes, changes, removals) => {
        point();
        const counted: typeof changes = writer => {
          changes(counting(writer, point));
          point();
        };
        commit.call(environment, bytes, counted, removals);
      };
      this.#environments.add(environment);
      return environment;
    });
  }
}

function counting(writer: Writer, point: () => void): Writer {
  return {
    put: (key, value) => {
      point();
      writer.put(key, value);
    },
    append: (key, value) => {
      point();
      writer.append(key, value);
    },
    remove: key => {
      point();
      return writer.remove(key);
    },
  };
}

function isCrash(error: unknown): boolean {
  return error instanceof Crash || (error instanceof Error && isCrash(error.cause));
}
