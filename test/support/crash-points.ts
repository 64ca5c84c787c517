/**
 * Simulates crashes in this process, exactly between two steps of the real storage code. Every call that changes a file
 * or an LMDB environment is a step, and the step that a test chooses throws instead of executing.
 *
 *   file calls (write, sync, rename, remove, ...)   commits, each put and removal inside them, and their end
 *
 * As after kill -9, earlier writes persist and no later write happens, even if the code under test tries to clean up.
 * The handles of the crashed code are then closed, so that the next run can reopen the files.
 */
import { closeSync } from 'node:fs';
import type { TestContext } from 'node:test';
import type { Disk, Environment, EnvironmentOptions, Writer } from '../../src/member/store/disk.js';
import type { Files } from '../../src/member/store/files.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';

class Crash extends Error {}

const FILE_CHANGES = [
  'write',
  'writeChunks',
  'datasync',
  'beginDatasync',
  'rename',
  'syncDirectory',
  'makeDirectory',
  'remove',
] as const;

export class CrashPoints {
  readonly #environments = new Set<Environment>();
  readonly #handles = new Set<number>();
  #left = Number.POSITIVE_INFINITY;
  #isDead = false;

  /** Intercepts all storage calls of this process until the test ends. */
  constructor(t: TestContext) {
    for (const disk of [lmdbDisk, lmdbDiskUnsynced]) {
      this.#watchEnvironments(t, disk);
      this.#watchFiles(t, disk.files);
    }
  }

  /** Crashes at the step that follows `steps` more steps. Undefined means never. */
  crashAfter(steps: number | undefined): void {
    this.#left = steps ?? Number.POSITIVE_INFINITY;
  }

  /** Number of steps left before the crash. */
  get left(): number {
    return this.#left;
  }

  /** Counts each call of the given methods as an additional step. */
  watch<Methods extends object>(t: TestContext, methods: Methods, names: readonly (keyof Methods)[]): void {
    const point = () => this.#point();
    for (const name of names) {
      const original = methods[name] as (...args: unknown[]) => unknown;
      t.mock.method(methods as Record<string, () => unknown>, name as string, function (this: Methods) {
        point();
        // biome-ignore lint/complexity/noArguments: forwards the arguments of any method
        return original.apply(this, arguments as unknown as unknown[]);
      });
    }
  }

  /** Runs `action`. Returns false if it crashed, after closing its handles. Other errors are rethrown. */
  async live(action: () => void | Promise<void>): Promise<boolean> {
    try {
      await action();
    } catch (error) {
      if (!this.#isDead || !isCrash(error)) throw error;
    }
    const isAlive = !this.#isDead;
    await this.#closeHandles();
    return isAlive;
  }

  async #closeHandles(): Promise<void> {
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
    throw new Crash('simulated crash');
  }

  #watchFiles(t: TestContext, files: Files): void {
    const { open, close } = files;
    this.watch(t, files, FILE_CHANGES);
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
      this.watch(t, environment, ['discard']);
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
