/** `snapshot save --data-dir` after an accident has hit the same files in all members. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { type TestContext, test } from 'node:test';
import { stoppedCluster } from '../host/cluster/damage.js';
import { ONE_THREAD } from '../host/threads.js';
import { startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { saveStopped } from './snapshot-stopped-support.js';

const INCOMPLETE = 'KVORUM_SNAPSHOT_INCOMPLETE';
const CORRUPT = 'KVORUM_DATA_DIR_CORRUPT';
/** The first half is in the stores. After a kill, the second half may be only in the logs. */
const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at + 10}`);

/** The files that are hit, and the result. With `losesWal`, the writes after the last commit of the stores may be gone. */
const ACCIDENTS: readonly { name: string; files: RegExp; code?: string; starts?: true; losesWal?: true }[] = [
  { name: 'stamp', files: /stamp$/ },
  { name: 'wal-0', files: /wal-0$/, code: INCOMPLETE },
  { name: 'wal-1', files: /wal-1$/, code: INCOMPLETE, losesWal: true },
  { name: 'log', files: /\/log\b/, code: INCOMPLETE },
  { name: 'the stores', files: /state-\d+\/data.mdb$/, code: CORRUPT },
  { name: 'the description', files: /^cluster.json/, starts: true },
  { name: 'the description and stamp', files: /^cluster.json|stamp$/ },
  { name: 'all but the stores', files: /^(?!m\d(\/state-\d+(\/data.mdb)?)?$)/, code: INCOMPLETE, losesWal: true },
  { name: 'all but one store', files: /^(?!m2(\/state-\d+(\/data.mdb)?)?$)/, code: INCOMPLETE, losesWal: true },
];

const DAMAGES = {
  deleted: (path: string) => rmSync(path, { recursive: true, force: true }),
  emptied: (path: string) => statSync(path).isFile() && truncateSync(path),
};

function damageFiles(dataDir: string, files: RegExp, apply: (path: string) => unknown): void {
  const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' });
  const hit = names.filter(name => files.test(name.replaceAll(sep, '/')));
  assert.notEqual(hit.length, 0);
  for (const name of hit) apply(join(dataDir, name));
}

/** Writes the keys in two runs. The first compacts the log, and the second writes to wal-1. */
async function createCluster(t: TestContext, isKilled: boolean): Promise<string> {
  const dataDir = temporaryDirectory(t);
  for (const [run, options] of [{ snapshotCount: 5, snapshotCatchUpEntries: 1 }, {}].entries()) {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, ...options, dataDir });
    for (const key of KEYS.slice(10 * run, 10 * run + 10)) await cluster.client().put(key, key);
    for (const member of cluster.members) await cluster.client({ member }).get('applied');
    if (run === 0) for (const member of cluster.members) await cluster.client({ member }).defragment();
    if (run === 1 && isKilled) await Promise.all(cluster.members.map(member => member.kill()));
    await cluster.close();
  }
  return dataDir;
}

for (const ending of ['stop', 'kill']) {
  test(`snapshot save has the newest data that it can verify, if all members lose files after a ${ending}`, async t => {
    const original = await createCluster(t, ending === 'kill');
    for (const { name, files, code, starts, losesWal } of ACCIDENTS) {
      for (const [damage, apply] of Object.entries(DAMAGES)) {
        await t.test(`${name} ${damage}`, async t => {
          const dataDir = temporaryDirectory(t);
          cpSync(original, dataDir, { recursive: true });
          damageFiles(dataDir, files, apply);
          const saved = await saveStopped(t, dataDir);
          assert.deepEqual([saved.code, existsSync(saved.path)], [code, code !== CORRUPT], saved.text);
          if (code === CORRUPT) return;
          const { kvs } = await (await saved.restore()).getAll({ prefix: 'key-' });
          const count = ending === 'kill' && losesWal ? Math.max(10, kvs.length) : KEYS.length;
          assert.deepEqual(
            kvs.map(({ key, value, modRevision }) => [key, value, modRevision]),
            KEYS.slice(0, count).map((key, at) => [key, key, at + 2]),
          );
          if (starts) return;
          const refusal = { code: CORRUPT, message: /kvorum snapshot save/ };
          await assert.rejects(startTestCluster(t, { ...ONE_THREAD, dataDir }), refusal);
          assert.equal((await saveStopped(t, dataDir)).code, code, 'a refused start leaves the data');
        });
      }
    }
  });
}

test('snapshot save has the writes of a new cluster that was killed and has lost its log folders', async t => {
  const dataDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir });
  await cluster.client().put('k', 'v');
  await Promise.all(cluster.members.map(member => member.kill()));
  await cluster.close();
  damageFiles(dataDir, /\/log$/, DAMAGES.deleted);
  const { code, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], [INCOMPLETE, 'v']);
});

test('snapshot save prefers the newer store of a member without a log to an intact member that lags', async t => {
  const dataDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir });
  await waitUntilSettled(cluster);
  await cluster.member('m3').stop();
  await cluster.client().put('k', 'new');
  await cluster.close();
  damageFiles(dataDir, /^m[12]\/(log|wal-.)$/, DAMAGES.deleted);
  const { code, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], [INCOMPLETE, 'new']);
});

test('snapshot save replays logs that have every entry if all stores are damaged', async t => {
  const dataDir = await stoppedCluster();
  damageFiles(dataDir, /state-1\/data.mdb$/, path => writeFileSync(path, readFileSync(path).fill(7, 32_768)));
  const { code, text, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], [undefined, 'v']);
  assert.match(text, /m1 is damaged/);
});

test('snapshot save rejects the members of two clusters in a directory without a description', async t => {
  const dataDir = await stoppedCluster();
  cpSync(join(await stoppedCluster({ token: 'other' }), 'm1'), join(dataDir, 'm4'), { recursive: true });
  damageFiles(dataDir, /^cluster.json/, DAMAGES.deleted);
  assert.equal((await saveStopped(t, dataDir)).code, 'KVORUM_DATA_DIR_MISMATCH');
});
