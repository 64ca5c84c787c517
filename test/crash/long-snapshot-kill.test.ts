/**
 * kill -9 at every step of a restore and of a scheduled backup never leaves a partial cluster or a partial file.
 *
 * Each step is recognized by the files that it creates, and the process is killed as soon as they appear.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { connect, startCluster } from 'kvorum';
import { restoreSnapshot } from '../../src/host/data/restore.js';
import { memberName, peerUrl } from '../../src/host/resolve-options.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { SnapshotFile } from '../../src/snapshot/file.js';
import { withTestDefaults } from '../support/cluster.js';
import { startKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { planKvorum, ServerRun } from './server-run.js';
import { spinUntil } from './spin.js';

const KEYS = 600;
const VALUE_BYTES = 10_000;
const REVISION = KEYS + 1;

const root = temporaryDirectory();
const file = join(root, 'whole.db');

before(async () => {
  const cluster = await startCluster({ members: 1, logLevel: 'silent' });
  const client = cluster.client();
  const puts = Array.from({ length: KEYS }, (_, at) => client.put(`k${at}`, 'x'.repeat(VALUE_BYTES)));
  await Promise.all(puts);
  assert.equal((await cluster.snapshot(file)).revision, REVISION);
  await cluster.close();
});

function isIntact(path: string): boolean {
  const opened = SnapshotFile.open(path);
  try {
    return checkSnapshot(opened).problems.length === 0 && opened.verifyDigest();
  } finally {
    opened.close();
  }
}

/** Lists a directory. Returns an empty array if it does not exist. */
function list(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory) : [];
}

const members = [0, 1, 2].map(at => ({ name: memberName(at), peerUrls: [peerUrl(at)] }));

/** For each step of a restore into `dir`, in order, a predicate that holds once the step has begun. */
const steps: Record<string, (dir: string) => boolean> = {
  'the process has started': () => true,
  'its directory is locked': dir => existsSync(`${dir}.restoring/lock`),
  'the first log exists': dir => existsSync(`${dir}.restoring/m1/log/data.mdb`),
  'the first state is being written': dir => list(`${dir}.restoring/m1`).some(name => name.startsWith('state-')),
  'the second log exists': dir => existsSync(`${dir}.restoring/m2/stamp`),
  'the second state is being copied': dir => list(`${dir}.restoring/m2`).some(name => name.startsWith('state-')),
  'the third state is being copied': dir => list(`${dir}.restoring/m3`).some(name => name.startsWith('state-')),
  'the cluster file is being written': dir => list(`${dir}.restoring`).some(name => name.startsWith('cluster.json')),
  'the directory has been renamed': dir => existsSync(dir),
};

async function checkRestored(dataDir: string): Promise<void> {
  const cluster = await startCluster(withTestDefaults({ dataDir, logLevel: 'silent' }));
  const { count, revision: found } = await cluster.client().getAll({ prefix: 'k' }, { countOnly: true });
  assert.deepEqual([count, found], [KEYS, REVISION]);
  assert.equal((await cluster.client().put('after', 'that')).revision, REVISION + 1);
  await cluster.close();
}

test('a restore that is killed at any step leaves a complete cluster or none, and can be repeated', async t => {
  let killedEarly = 0;
  for (const [step, isReached] of Object.entries(steps)) {
    const dir = join(root, 'restored', step.replaceAll(' ', '-'));
    const restore = startKvorum(t, ['snapshot', 'restore', file, '--data-dir', dir]);
    await spinUntil(() => isReached(dir) || !restore.isRunning, `the step "${step}"`);
    await restore.stop('SIGKILL');
    if (existsSync(dir)) assert.ok(existsSync(join(dir, 'cluster.json')), `${step}: a directory without a cluster`);
    else {
      killedEarly += 1;
      await restoreSnapshot({ file, dataDir: dir, members, token: 'etcd-cluster' });
      assert.ok(!existsSync(`${dir}.restoring`), step);
    }
    await checkRestored(dir);
    await assert.rejects(restoreSnapshot({ file, dataDir: dir, members, token: 'etcd-cluster' }), {
      code: 'KVORUM_DATA_DIR_MISMATCH',
    });
  }
  assert.ok(killedEarly >= 5, `only ${killedEarly} restores were killed before they were done`);
});

test('a server that is killed during a backup leaves only complete backup files and loses no write', async t => {
  const own = temporaryDirectory(t);
  const backups = join(own, 'backups');
  const flags = ['--backup-dir', backups, '--backup-interval', '1s', '--backup-retention', '3', ...NO_ELECTIONS_FLAGS];
  const plan = await planKvorum(own, 3, flags);
  const parts = () => list(backups).filter(name => name.endsWith('.part'));
  let written = 0;
  let partialFiles = 0;
  for (let round = 0; round < 4; round += 1) {
    const server = ServerRun.start(plan);
    for (const ready of await server.ready()) ready.close();
    using client = connect({ endpoints: plan.endpoints });
    assert.equal((await client.getAll({ prefix: 'k' }, { countOnly: true })).count, written, server.outputTail);
    const batch = Array.from({ length: 300 }, (_, at) => client.put(`k${written + at}`, 'x'.repeat(VALUE_BYTES)));
    written += (await Promise.all(batch)).length;
    // In odd rounds, kill as soon as a backup has started. In even rounds, as soon as one has completed.
    const known = list(backups).filter(name => name.endsWith('.db')).length;
    const isDone = () => list(backups).filter(name => name.endsWith('.db')).length > known;
    const isReached = round % 2 === 1 ? () => parts().length > 0 : () => isDone() || known >= 3;
    await spinUntil(isReached, `a backup in round ${round}`);
    await server.kill();
    partialFiles += parts().length;
    for (const name of list(backups).filter(entry => entry.endsWith('.db')))
      assert.ok(isIntact(join(backups, name)), name);
  }
  assert.ok(partialFiles > 0, 'no backup was killed halfway');
  const server = ServerRun.start(plan);
  for (const ready of await server.ready()) ready.close();
  await eventually(parts, ({ length }) => length === 0);
  await server.terminate();
  const names = list(backups);
  assert.ok(names.length <= 3 && names.every(name => name.endsWith('.db')), names.join());
});
