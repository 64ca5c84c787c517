/**
 * Scenarios that long-full-disk.test.ts runs on a small dedicated disk: `full-disk.js SCENARIO DIRECTORY [OTHER]`,
 * where OTHER is a directory on another disk. Prints `done` on success. A failure is an assertion error or a crash
 * of the process.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Cluster, EtcdError, StartError, startCluster } from 'kvorum';
import { decodeStamp, encodeStamp, FORMAT_VERSION, STAMP_FILE, type Stamp } from '../../src/base/format.js';
import { isNoSpaceError } from '../../src/runtime/file-errors.js';
import { listTemporaryFiles } from '../support/directory.js';
import { NO_ELECTIONS } from '../support/timeouts.js';
import { eventually, withDeadline } from '../support/wait.js';

const NO_SPACE = 'etcdserver: mvcc: database space exceeded';
const DEADLINE_EXCEEDED = 4;
/** More writes than any scenario needs to fill its disk. */
const WRITES_MAX = 50_000;
const [scenario, disk, other] = process.argv.slice(2) as [string, string, string];
const data = join(disk, 'data');
const IS_QUOTA = process.env.IS_BTRFS_QUOTA === '1';

/** A file that occupies the disk's free space. */
class Filler {
  readonly #handle = fs.openSync(join(disk, 'filler'), 'w');

  /** Fills the disk, leaving about `kibibytes` free. */
  fill(kibibytes = 0): void {
    for (let chunkBytes = 1 << 20; chunkBytes >= 4096; chunkBytes >>= 1) {
      const bytes = Buffer.alloc(chunkBytes, 1);
      try {
        while (fs.writeSync(this.#handle, bytes) === chunkBytes);
      } catch (error) {
        assert.ok(isNoSpaceError(error), `${error}`);
      }
    }
    const { size } = fs.fstatSync(this.#handle);
    if (kibibytes > 0) fs.ftruncateSync(this.#handle, Math.max(0, size - kibibytes * 1024));
  }

  /** Occupies `mebibytes`. */
  occupy(mebibytes: number): void {
    for (let at = 0; at < mebibytes; at += 1) fs.writeSync(this.#handle, Buffer.alloc(1 << 20, 1));
  }

  release(): void {
    // On btrfs, a used-up quota does not even allow a truncation.
    if (IS_QUOTA) execFileSync('btrfs', ['qgroup', 'limit', 'none', disk]);
    fs.ftruncateSync(this.#handle, 0);
  }
}

/** Retries a put until the disk has free space again. */
async function putWhenPossible(cluster: Cluster, key: string, value: string): Promise<void> {
  const put = () =>
    cluster
      .client()
      .put(key, value)
      .catch(error => (error instanceof EtcdError ? error : Promise.reject(error)));
  await eventually(put, outcome => !(outcome instanceof EtcdError));
}

function textOf(found: { readonly value: string } | undefined): string | undefined {
  return found?.value;
}

/**
 * Writes values of several sizes until every member rejects them. Then checks that reads work, that writes resume
 * after the filler is released, and that a restart finds every acknowledged write.
 */
async function writeUntilFull(cluster: Cluster, filler: Filler): Promise<void> {
  const acknowledged = new Map([['first', 1]]);
  const write = async (bytes: number, member: string): Promise<void> => {
    for (let n = 0; ; n += 1) {
      assert.ok(n < WRITES_MAX, 'the disk does not fill up');
      const key = `${member}/${bytes}/${n}`;
      const put = cluster.client({ member }).put(key, 'x'.repeat(bytes), { timeoutMs: 500 });
      const error = await put.then(
        () => {},
        (failure: Error) => failure,
      );
      if (error === undefined) acknowledged.set(key, bytes);
      else if (error.message === NO_SPACE) return;
      // A write that one member has accepted waits while the others have no space for it.
      else assert.equal((error as EtcdError).code, DEADLINE_EXCEEDED, `${error}`);
    }
  };
  const checkKeys = async (of: Cluster): Promise<void> => {
    for (const [key, bytes] of acknowledged) assert.equal(textOf(await of.client().get(key))?.length, bytes);
  };
  await Promise.all(cluster.members.flatMap(({ name }) => [2_000, 20_000, 200_000].map(bytes => write(bytes, name))));
  await checkKeys(cluster);
  filler.release();
  await putWhenPossible(cluster, 'last', 'x');
  acknowledged.set('last', 1);
  await cluster.close();
  // The first candidate may lack the last entries.
  const restarted = await startCluster({ dataDir: data });
  await checkKeys(restarted);
  await restarted.close();
}

const scenarios: Record<string, () => Promise<void>> = {
  /** With any amount of free space, a start either succeeds or reports the cause and the remedy in one line. */
  start: async () => {
    const filler = new Filler();
    for (const [kibibytes, ...starts] of [
      [0, {}],
      [8, {}, { dataDir: data }],
      [600, { dataDir: data }],
      [4_500, {}],
    ] as const) {
      filler.fill(kibibytes);
      for (const options of starts) {
        const error = await startCluster({ ...NO_ELECTIONS, ...options }).then(
          async cluster => await cluster.close(),
          (failure: unknown) => failure,
        );
        if (error === undefined && kibibytes > 2_000) continue;
        assert.ok(error instanceof StartError, `${kibibytes} KiB left: ${error}`);
        assert.match(
          error.message,
          /^(no space left on the disk of|data directory .* no space left) .*(free some space|choose another|TMPDIR).*$/,
        );
      }
      fs.rmSync(data, { recursive: true, force: true });
      filler.release();
      assert.deepEqual(
        listTemporaryFiles(disk),
        ['filler'],
        `${kibibytes} KiB left: a start must leave no files behind`,
      );
    }
    const cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    await cluster.client().put('a', 'b');
    await cluster.close();
  },

  /** On a full disk, writes are rejected and reads succeed. Writes resume when space is freed, and no data is lost. */
  serve: async () => {
    const filler = new Filler();
    const large = 'x'.repeat(100_000);
    let cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    for (let n = 0; n < 10; n += 1) await cluster.client().put(`key${n}`, large);
    filler.fill();
    let taken = 10;
    await assert.rejects(async () => {
      for (; taken < WRITES_MAX; taken += 1) await cluster.client().put(`key${taken}`, large);
    }, new EtcdError(8, NO_SPACE));
    await assert.rejects(cluster.client().lease({ ttlSeconds: 60 }), new EtcdError(8, NO_SPACE));
    assert.equal((await cluster.client().getAll({ prefix: 'key' }, { countOnly: true })).count, taken);
    await cluster.client().delete('key0');
    assert.equal(await cluster.client().get('key0'), undefined);
    await assert.rejects(cluster.addMember(), new EtcdError(8, NO_SPACE));
    // Deletions need no new pages in the long run, but they do need space in the log.
    await assert.rejects(async () => {
      for (let n = 0; n < WRITES_MAX; n += 1) await cluster.client().delete('x'.repeat(1_500));
    }, new EtcdError(8, NO_SPACE));
    assert.ok(cluster.members.every(({ running }) => running));
    assert.equal((await cluster.client().getAll({ prefix: 'key' }, { countOnly: true })).count, taken - 1);
    filler.release();
    await putWhenPossible(cluster, 'key0', 'again');
    // Stop and start while nothing can be written.
    filler.fill();
    await cluster.close();
    await startCluster({ ...NO_ELECTIONS, dataDir: data }).then(
      async started => await started.close(),
      (error: unknown) =>
        assert.ok(error instanceof StartError && error.message.startsWith('no space left'), `${error}`),
    );
    filler.release();
    cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    assert.equal((await cluster.client().getAll({ prefix: 'key' }, { countOnly: true })).count, taken);
    assert.equal(textOf(await cluster.client().get('key0')), 'again');
    await cluster.close();
  },

  /** Another program uses up the space. The files have been written back, so a write to a map of one would need space. */
  sudden: async () => {
    const filler = new Filler();
    const cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data, logLevel: 'error' });
    await cluster.client().put('first', 'x');
    const mappings = fs.readFileSync('/proc/self/maps', 'utf8').split('\n');
    const permissions = mappings.filter(line => line.includes(data)).map(line => line.split(' ')[1]);
    assert.deepEqual(new Set(permissions), new Set(['r--s']), 'no file of the data directory has a writable map');
    execFileSync('sync', ['-f', disk]);
    filler.fill();
    // btrfs releases its estimates for the filler once that is on the disk.
    execFileSync('sync', ['-f', disk]);
    filler.fill();
    await writeUntilFull(cluster, filler);
  },

  /** The cluster's own writes use up the space. */
  gradual: async () => {
    const filler = new Filler();
    filler.occupy(60);
    const cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data, logLevel: 'error' });
    await cluster.client().put('first', 'x');
    await writeUntilFull(cluster, filler);
  },

  /** Node has no name for the error of a quota. */
  quota: async () => {
    const filler = new Filler();
    await (await startCluster({ ...NO_ELECTIONS, dataDir: data })).close();
    filler.fill();
    for (const options of [{}, { dataDir: data }])
      await assert.rejects(startCluster({ ...NO_ELECTIONS, ...options }), {
        name: 'StartError',
        message: /^(?!.*unknown).*space/i,
      });
  },

  /** The cluster stops before the disk has space again. */
  backups: async () => {
    const filler = new Filler();
    const options = { members: 1, dataDir: data, backupDir: other, backupIntervalMs: 1_000, backupRetention: 2 };
    const seen = new Set<string>();
    const waitForBackups = async (count: number): Promise<void> => {
      const total = seen.size + count;
      await eventually(() => {
        for (const name of fs.readdirSync(other)) if (name.endsWith('.db')) seen.add(name);
        return seen.size >= total;
      });
    };
    const first = await startCluster(options);
    await waitForBackups(1);
    filler.fill();
    await waitForBackups(2);
    await first.close();
    filler.release();
    const earlier = new Set(seen);
    const second = await startCluster(options);
    await eventually(() => fs.readdirSync(other).every(name => name.startsWith('kvorum') && !earlier.has(name)));
    await second.close();
  },

  /** With space for small writes only, the log and Status report the condition once, and again when it clears. */
  nearly: async () => {
    const filler = new Filler();
    const logFile = join(disk, 'log');
    const cluster = await startCluster({ members: 1, dataDir: data, logLevel: 'info', logOutputs: [logFile] });
    const client = cluster.client();
    const lines = (): string[] =>
      fs.readFileSync(logFile, 'utf8').match(/rejecting writes: no space left on disk|accepting writes/g) ?? [];
    const errors = async (): Promise<readonly string[]> => (await client.status()).errors;
    filler.fill(5_000);
    await assert.rejects(client.put('large', 'x'.repeat(400_000)), new EtcdError(8, NO_SPACE));
    await client.put('small', 'x');
    assert.match(
      (await errors()).join(),
      /^no space left on the disk of .* MiB are free, .* MiB are needed; free some space/,
    );
    assert.deepEqual(lines(), ['rejecting writes: no space left on disk']);
    filler.release();
    await eventually(errors, ({ length }) => length === 0);
    await client.put('large', 'x'.repeat(400_000));
    assert.deepEqual(lines(), ['rejecting writes: no space left on disk', 'accepting writes']);
    await cluster.close();
  },

  /** Concurrent large puts fill the disk. No accepted put crashes a member. */
  large: async () => {
    const logFile = join(disk, 'log');
    const cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data, logLevel: 'error', logOutputs: [logFile] });
    const taken: string[] = [];
    const write = async (writer: number): Promise<void> => {
      for (let n = 0, isRejected = false; !isRejected; n += 1) {
        assert.ok(n < WRITES_MAX, 'the disk does not fill up');
        const key = `${writer}/${n}`;
        await cluster
          .client()
          .put(key, 'x'.repeat(1_400_000))
          .then(
            () => taken.push(key),
            (error: unknown) => {
              // On a slow disk, some puts time out.
              assert.ok(error instanceof EtcdError, `${error}`);
              isRejected = error.message === NO_SPACE;
            },
          );
      }
    };
    await Promise.all(Array.from({ length: 48 }, (_, writer) => write(writer)));
    assert.ok(taken.length > 0);
    assert.doesNotMatch(fs.readFileSync(logFile, 'utf8'), /"deaths"/);
    for (const key of taken) assert.equal(textOf(await cluster.client().get(key))?.length, 1_400_000);
    await cluster.close();
  },

  /** Files in an older format are left unchanged if the disk has no space for the migrated copy. */
  migrate: async () => {
    const filler = new Filler();
    let cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    for (let n = 0; n < 20; n += 1) await cluster.client().put(`key${n}`, 'x'.repeat(50_000));
    await cluster.close();
    const restamp = (formatVersion: number): void => {
      for (const member of ['m1', 'm2', 'm3']) {
        const file = join(data, member, STAMP_FILE);
        fs.writeFileSync(file, encodeStamp({ ...(decodeStamp(fs.readFileSync(file), file) as Stamp), formatVersion }));
      }
    };
    const everything = (): string[] =>
      fs.readdirSync(data, { recursive: true, encoding: 'utf8' }).map(name => {
        const path = join(data, name);
        return `${name} ${fs.statSync(path).isFile() ? fs.readFileSync(path, 'base64') : ''}`;
      });
    restamp(FORMAT_VERSION - 1);
    const before = everything();
    filler.fill(6_000);
    await assert.rejects(startCluster({ ...NO_ELECTIONS, dataDir: data }), (error: unknown) => {
      assert.ok(error instanceof StartError, `${error}`);
      assert.match(
        error.message,
        /^data directory .* older format.* needs \d+\.\d MiB .* where [56]\.\d MiB are free; .*$/,
      );
      return true;
    });
    assert.deepEqual(everything(), before);
    restamp(FORMAT_VERSION);
    cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    assert.equal((await cluster.client().getAll({ prefix: 'key' }, { countOnly: true })).count, 20);
    await cluster.close();
  },

  /** The disk is filled and freed repeatedly under write load. */
  load: async () => {
    const filler = new Filler();
    let cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data, logLevel: 'error' });
    const acknowledged = new Map<string, string>();
    let isRunning = true;
    let written = (_bytes: number): void => {};
    const writers = Array.from({ length: 12 }, async (_, writer) => {
      const value = 'x'.repeat(writer * 4_000);
      for (let n = 0; isRunning; n += 1) {
        const [key, text] = [`${writer}/${n % 20}`, `${n} ${value}`];
        await putWhenPossible(cluster, key, text);
        acknowledged.set(key, text);
        written(text.length);
      }
    });
    for (let round = 0; round < 8; round += 1) {
      // Wait for bytes, not for time: on a fast machine the writers would fill the disk permanently.
      let leftBytes = 200_000 + 100_000 * (round % 3);
      const progressed = new Promise<void>(resolve => {
        written = bytes => {
          leftBytes -= bytes;
          if (leftBytes <= 0) resolve();
        };
      });
      await withDeadline(progressed, () => `${leftBytes} more bytes in round ${round}`);
      filler.fill(round % 2 === 0 ? 0 : 1_500);
      await delay(300);
      filler.release();
    }
    isRunning = false;
    await Promise.all(writers);
    assert.ok(acknowledged.size > 12);
    await cluster.close();
    cluster = await startCluster({ ...NO_ELECTIONS, dataDir: data });
    for (const [key, text] of acknowledged) {
      assert.equal(textOf(await cluster.client().get(key)), text, `${key} was acknowledged`);
    }
    await cluster.close();
  },
};

await scenarios[scenario]?.();
console.log('done');
