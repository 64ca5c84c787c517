/**
 * Programs that long-imitation.test.ts runs in the imitation of macOS. Each fails by throwing.
 *
 *   node scenarios.js NAME DIRECTORY
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { constants } from 'node:os';
import { join } from 'node:path';
import { Worker, workerData } from 'node:worker_threads';
import koffi from 'koffi';
import { type ClusterOptions, startCluster } from 'kvorum';
import type { Disk, Environment } from '../../../src/member/store/disk.js';
import { chooseDisk, lmdbDisk } from '../../../src/member/store/lmdb-disk.js';
import { lockFileIn } from '../../../src/member/store/lock-file.js';
import type { MemberBoot } from '../../../src/transport/control.js';
import { SharedFlush } from '../../../src/transport/shared-flush.js';
import { eventually } from '../../support/wait.js';

const imitation = koffi.load(null);
const count = imitation.func('long like_macos_count(const char *name)');
const refuseNext = imitation.func('void like_macos_refuse(long count)');
const failSync = imitation.func('void like_macos_fail_sync(long nth, long code)');

const KEY = Uint8Array.of(1);
const END = Uint8Array.of(2);

function openStore(directory: string, disk = lmdbDisk): Environment {
  return disk.open({ what: 'state', directory, mapSizeBytes: 1 << 26 });
}

function createSharingDisk(): Disk {
  const boot = { settings: { durable: true }, sharedFlush: new SharedFlush().buffer } as MemberBoot;
  return chooseDisk(boot, lmdbDisk.space, false);
}

function put(store: Environment, value: number): void {
  store.commit(0, writer => writer.put(KEY, Uint8Array.of(value)));
}

/** Calls `beforePoll` until the commits are durable. */
async function syncInBackground({ commitSync }: Environment, beforePoll = () => {}): Promise<void> {
  await eventually(() => {
    beforePoll();
    commitSync.advance();
    return commitSync.isDurable;
  });
}

/** Writes to durable clusters at the same time. A member that fails logs an error. */
async function writeToClusters(directories: readonly string[]): Promise<void> {
  const writeTo = async (dataDir: string): Promise<void> => {
    await using cluster = await startCluster({ dataDir, electionTimeoutMs: 10_000, logLevel: 'error' });
    for (let at = 0; at < 20; at += 1) await cluster.client().put('key', `${at}`.padEnd(20_000));
  };
  await Promise.all(directories.map(writeTo));
}

/**
 * Repeats `operation`, with a failure of its first full sync, then of its second, and so on. It must reject with the
 * error, or resolve with whether the failure has occurred and was logged.
 */
async function failEachSync(name: string, operation: (nth: number) => Promise<boolean>): Promise<void> {
  for (let nth = 1; ; nth += 1) {
    failSync(nth, constants.errno.EIO);
    const hasFailed = await operation(nth).catch(error => (/EIO/.test(error.message) ? true : Promise.reject(error)));
    if (hasFailed) continue;
    assert.ok(nth > 1, name);
    return console.log(`${name}: ${nth - 1} syncs`);
  }
}

/** Cancels the failure of a sync, and returns whether it has occurred. */
function endFailure(): boolean {
  const hasOccurred = count('syncs until failure') <= 0;
  failSync(0, 0);
  return hasOccurred;
}

/** Starts a durable cluster, and writes to it. Returns whether a sync has failed, once the log has that error. */
async function startAndWrite(options: ClusterOptions & { readonly dataDir: string }): Promise<boolean> {
  const log = `${options.dataDir}.log`;
  writeFileSync(log, '');
  await using cluster = await startCluster({ members: 1, logLevel: 'warn', logOutputs: [log], ...options });
  await Promise.allSettled([cluster.client().put('key', 'value')]);
  return endFailure() && (await eventually(() => readFileSync(log, 'utf8').includes('EIO')));
}

const SCENARIOS: Record<string, (directory: string) => Promise<void>> = {
  async clusters(directory) {
    await writeToClusters([1, 2, 3, 4, 5].map(at => join(directory, `${at}`)));
    assert.equal(count('refused semaphores'), 0);
  },

  async threads(directory) {
    const workers = [1, 2].map(at => new Worker(import.meta.filename, { workerData: join(directory, `${at}`) }));
    await Promise.all(workers.map(worker => once(worker, 'exit')));
    assert.ok(count('refused semaphores') > 0);
  },

  async refusals(directory) {
    const refused = <Result>(operation: () => Result): Result => {
      const before = count('refused semaphores');
      refuseNext(3);
      const result = operation();
      assert.equal(count('refused semaphores'), before + 3);
      return result;
    };
    const store = refused(() => openStore(directory));
    // A commit that follows a pin or a view makes the next read begin a new transaction.
    put(store, 0);
    refused(() => store.commitSync.sync());
    put(store, 0);
    const views = [refused(() => store.holdView())];
    const reads = [
      () => store.get(KEY),
      () => store.scan(KEY, END, () => true),
      () => store.scanKeys(KEY, END, 1, () => {}),
      () => store.lastKey(KEY, END),
      () => store.entries(),
    ];
    for (const [at, read] of reads.entries()) {
      let runs = 0;
      store.reserve(0, 0);
      refused(() =>
        store.commit(0, writer => {
          runs += 1;
          writer.put(KEY, Uint8Array.of(at));
        }),
      );
      assert.equal(runs, 1);
      refused(read);
      assert.deepEqual(store.getCopy(KEY), Uint8Array.of(at));
      views.push(store.holdView());
    }
    for (const view of views) view.done();
    await store.close();
  },

  /** Runs with four keys. */
  async collisions(directory) {
    const stores = [1, 2, 3, 4].map(at => openStore(join(directory, `${at}`)));
    const keys = stores.map(store => statSync(lockFileIn(store.directory)).ino % 4);
    assert.deepEqual(keys.sort(), [0, 1, 2, 3]);
    assert.throws(() => openStore(join(directory, '5')), /System V semaphores.*ipcrm/);
    while (stores.length > 0) {
      for (const store of stores) put(store, stores.length);
      await stores.pop()?.close();
    }
  },

  async killed(directory) {
    const store = openStore(directory);
    put(store, 7);
    store.commitSync.sync();
    process.kill(process.pid, 'SIGKILL');
  },

  /** Follows `killed`, with the only key taken by that process's set. */
  async reopened(directory) {
    const readSetId = () => readFileSync(lockFileIn(directory)).readInt32LE(20);
    const before = readSetId();
    const store = openStore(directory);
    assert.deepEqual([store.getCopy(KEY), readSetId()], [Uint8Array.of(7), before]);
    await store.close();
  },

  async sandbox(dataDir) {
    const error = { code: 'KVORUM_START_FAILED', message: /^[^\n]*System V semaphores \(EPERM\)[^\n]*sandbox[^\n]*$/ };
    await assert.rejects(startCluster({ members: 1, dataDir, logLevel: 'fatal' }), error);
  },

  async syncs(dataDir) {
    // Members on one thread share no flush, which would take further plain syncs.
    await using _cluster = await startCluster({ dataDir, threads: 'one', logLevel: 'error' });
    // The number of full syncs depends on how the members batch their first entries.
    console.log(`${count('full syncs')} full syncs`);
    assert.equal(count('plain syncs'), 3 * 8);
  },

  async backgroundSync(directory) {
    const disk = createSharingDisk();
    const store = openStore(directory, disk);
    const wal = disk.files.open(`${directory}.wal`, true);
    put(store, 1);
    const before = count('full syncs');
    await syncInBackground(store);
    assert.equal(count('full syncs'), before + 2);
    let walSyncs = 0;
    put(store, 2);
    await syncInBackground(store, () => {
      disk.files.datasync(wal);
      walSyncs += 1;
    });
    assert.equal(count('full syncs'), before + 2 + walSyncs);
    put(store, 3);
    failSync(2, constants.errno.EIO);
    await assert.rejects(syncInBackground(store), { kind: 'io' });
    assert.deepEqual([store.failed, store.commitSync.isDurable], [true, false]);
    await store.close();
  },

  async sharedFlush(dataDir) {
    await using cluster = await startCluster({ dataDir, electionTimeoutMs: 10_000, logLevel: 'error' });
    const leader = await cluster.waitForLeader();
    const client = cluster.client({ member: leader.name });
    const countFlushes = async (puts: number): Promise<number> => {
      const before = count('full syncs');
      for (let at = 0; at < puts; at += 1) await client.put('key', 'value');
      return (count('full syncs') - before) / puts;
    };
    // The members first measure their drive.
    await countFlushes(12);
    const flushes = await countFlushes(30);
    console.log(`${flushes.toFixed(2)} flushes per put`);
    assert.ok(flushes >= 1 && flushes <= 1.4, `${flushes}`);
    for (const follower of cluster.members.filter(member => member !== leader)) {
      await follower.pause();
      await countFlushes(2);
      follower.resume();
    }
  },

  async failedFlush(directory) {
    const { files } = createSharingDisk();
    const handle = files.open(`${directory}.file`, true);
    failSync(1, constants.errno.EIO);
    assert.throws(() => files.datasync(handle), { code: 'EIO' });
    files.datasync(handle);
    assert.deepEqual([count('plain syncs'), count('full syncs')], [2, 1]);
  },

  async failedFirstStart(directory) {
    mkdirSync(directory, { recursive: true });
    await failEachSync('a first start', nth => startAndWrite({ dataDir: join(directory, `new-${nth}`) }));
  },

  async failedLaterStart(directory) {
    const dataDir = join(directory, 'existing');
    await (await startCluster({ members: 1, dataDir, logLevel: 'error' })).close();
    await failEachSync('a later start', () => startAndWrite({ dataDir }));
  },

  async failedSnapshot(directory) {
    await using source = await startCluster({ members: 1, logLevel: 'fatal' });
    await failEachSync('a snapshot', async () => {
      await source.snapshot(`${directory}.db`);
      assert.equal(endFailure(), false);
      return false;
    });
  },

  /** Follows `failedSnapshot`. */
  async failedRestore(directory) {
    const fromSnapshot = `${directory}.db`;
    await failEachSync('a restore', nth => startAndWrite({ dataDir: `${directory}-${nth}`, fromSnapshot }));
  },

  async failuresInWorker(directory) {
    for (const name of ['failedLaterStart', 'failedSnapshot']) {
      await once(new Worker(import.meta.filename, { argv: [name, directory] }), 'exit');
    }
  },

  async missingFullSync(directory) {
    mkdirSync(directory);
    const store = openStore(directory);
    for (const code of ['ENOTSUP', 'ENOTTY', 'EINVAL', 'EINTR'] as const) {
      for (const nth of [1, 2]) {
        put(store, nth);
        failSync(nth, constants.errno[code]);
        if (nth === 1) store.commitSync.sync();
        else await syncInBackground(store);
        assert.ok(count('syncs until failure') <= 0);
      }
    }
    await store.close();
  },

  async ports() {
    await using cluster = await startCluster({ members: 1, logLevel: 'error' });
    const endpoint = cluster.endpoints[0] as string;
    const port = Number(new URL(endpoint).port);
    await cluster.members[0]?.stop();
    for (const wildcard of ['0.0.0.0', '::']) {
      const holder = createServer().listen(port, wildcard);
      // The machine may have no IPv6.
      if (!(await once(holder, 'listening').then(Boolean, () => false))) continue;
      const intruder = createServer().listen(port, '127.0.0.1');
      await once(intruder, 'listening');
      assert.equal((intruder.address() as AddressInfo).port, port, 'the imitation allows both listeners');
      await once(intruder.close(), 'close');
      const inUse = { code: 'KVORUM_ADDRESS_IN_USE' };
      await assert.rejects(startCluster({ members: 1, listenClientUrls: [endpoint] }), inUse);
      await assert.rejects(async () => cluster.members[0]?.start(), inUse);
      await once(holder.close(), 'close');
    }
    await cluster.members[0]?.start();
  },
};

if (workerData == null) await SCENARIOS[process.argv[2]!]!(process.argv[3]!);
else await writeToClusters([workerData]);
