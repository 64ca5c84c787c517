/** Scheduled backups: timing, integrity and retention. Other files in their directory are not touched. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, beforeEach, type TestContext, test } from 'node:test';
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises';
import { StartError, startCluster } from 'kvorum';
import pino from 'pino';
import { Backups } from '../../../src/host/cluster/backups.js';
import type { SavedSnapshot } from '../../../src/host/member/snapshots.js';
import { allBackupCounts } from '../../../src/host/metrics/backup-counts.js';
import { checkSnapshot } from '../../../src/snapshot/check.js';
import { SnapshotFile } from '../../../src/snapshot/file.js';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { IMPOSSIBLE_PATH } from '../../support/platform.js';
import { eventually, withDeadline } from '../../support/wait.js';

/** Scheduled backups do not keep the process alive, by design. */
const keepAlive = setInterval(() => {}, 1_000);
after(() => clearInterval(keepAlive));

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

const clusterId = 'abc123';

/**
 * Schedules fake backups whose content is their number. `waitForAttempt(n)` resolves right after the n-th has succeeded
 * or failed; it must not be later, because on a slow machine several are due at once.
 */
function scheduleBackups(intervalMs: number, retention: number, failures: ReadonlySet<number> = new Set()) {
  const logged: { msg: string }[] = [];
  const logger = pino({ level: 'info' }, { write: (line: string) => void logged.push(JSON.parse(line)) });
  let count = 0;
  let ended = 0;
  const events = new EventEmitter();
  const save = async (path: string): Promise<SavedSnapshot> => {
    await nextTurn();
    count += 1;
    setImmediate(() => {
      ended += 1;
      events.emit('ended');
    });
    if (failures.has(count)) throw new Error('no space');
    writeFileSync(path, `${count}`);
    return { bytes: 1, records: 1, revision: count, version: '' } as SavedSnapshot;
  };
  const backups = new Backups({ directory: base, intervalMs, retention }, clusterId, save, logger);
  const countAttempts = async (number: number) => {
    while (ended < number) await once(events, 'ended');
  };
  const waitForAttempt = (number: number) =>
    withDeadline(countAttempts(number), () => `attempt ${number}, after ${ended}`);
  return { backups, waitForAttempt, logged, count: () => count };
}

test('Backups keeps the newest files, removes the partial files of a killed process, and ignores others', async () => {
  const partial = `kvorum-${clusterId}-20200101T000000.000Z.db.part`;
  const foreign = [
    'kvorum-other-20200101T000000.000Z.db',
    'notes.txt',
    'kvorum-abc123-x.db',
    'kvorum-abc123-x.db.part',
  ];
  for (const name of [partial, ...foreign]) writeFileSync(join(base, name), '');
  const { backups, waitForAttempt, logged } = scheduleBackups(5, 3);
  await waitForAttempt(6);
  await backups.stop();
  const names = readdirSync(base);
  for (const name of foreign) assert.ok(names.includes(name), name);
  const own = names.filter(name => !foreign.includes(name)).sort();
  assert.equal(own.length, 3, own.join());
  for (const name of own) assert.match(name, /^kvorum-abc123-\d{8}T\d{6}\.\d{3}Z\.db$/);
  assert.ok(logged.filter(({ msg }) => msg === 'backup saved').length >= 6);
});

test('a failed backup is retried and removes no older backup', async () => {
  const { backups, waitForAttempt, logged } = scheduleBackups(5, 1, new Set([2, 3]));
  await waitForAttempt(3);
  assert.equal(readdirSync(base).length, 1);
  await waitForAttempt(4);
  await backups.stop();
  const failed = logged.filter(({ msg }) => msg === 'backup failed');
  assert.equal(failed.length, 2);
  assert.equal(readdirSync(base).length, 1);
});

test('after a restart, the first backup waits for the rest of the interval', async () => {
  const recent = new Date(Date.now() - 60_000).toISOString().replace(/[-:]/g, '');
  writeFileSync(join(base, `kvorum-${clusterId}-${recent}.db`), '');
  const early = scheduleBackups(3_600_000, 3);
  await delay(20);
  await early.backups.stop();
  assert.equal(early.count(), 0);
  const due = scheduleBackups(60_000, 3);
  await due.waitForAttempt(1);
  await due.backups.stop();
  assert.equal(due.count(), 1);
});

test('a cluster with backupDir writes valid snapshots and reports them in its metrics', async () => {
  const cluster = await startCluster(
    withTestDefaults({
      dataDir: join(base, 'data'),
      backupDir: join(base, 'backups', 'deep'),
      backupIntervalMs: 1_000,
      backupRetention: 2,
      logLevel: 'silent',
    }),
  );
  try {
    for (let at = 0; at < 10; at += 1) await cluster.client().put(`k${at}`, 'v');
    const saved = () => readdirSync(join(base, 'backups', 'deep')).filter(name => name.endsWith('.db'));
    // Of two new backups, one has started after the last put.
    const early = saved();
    await eventually(saved, names => names.filter(name => !early.includes(name)).length >= 2);
    // A file appears before it is counted, and a slow machine has written ten or more by now.
    const countSaved = async (): Promise<number> => {
      const metrics = await (await fetch(`${cluster.endpoints[0]}/metrics`)).text();
      const [, count] = /^kvorum_backups_total\{cluster="[0-9a-f]+",result="saved"\} (\d+)$/m.exec(metrics) ?? [];
      return Number(count ?? assert.fail('the metric is missing'));
    };
    await eventually(countSaved, count => count >= 2);
    const response = await fetch(`${cluster.endpoints[0]}/metrics`);
    assert.match(response.headers.get('content-type') ?? '', /^text\/plain; version=0\.0\.4/);
    const text = await response.text();
    assert.match(text, /^process_resident_memory_bytes \d+$/m);
    assert.match(text, /^kvorum_backup_last_bytes\{cluster="[0-9a-f]+"\} [1-9]\d+$/m);
  } finally {
    await cluster.close();
  }
  const names = readdirSync(join(base, 'backups', 'deep'));
  for (const name of names) {
    const file = SnapshotFile.open(join(base, 'backups', 'deep', name));
    assert.deepEqual(checkSnapshot(file).problems, []);
    assert.equal(file.verifyDigest(), true);
    file.close();
  }
  const restored = await startCluster(
    withTestDefaults({
      members: 1,
      dataDir: join(base, 'restored'),
      fromSnapshot: join(base, 'backups', 'deep', names.sort().at(-1) as string),
      logLevel: 'silent',
    }),
  );
  assert.equal((await restored.client().getAll({ prefix: 'k' })).count, 10);
  await restored.close();
});

test('startCluster rejects invalid backup options with a remedy', async () => {
  const assertRejected = (options: object, expected: RegExp) =>
    assert.rejects(startCluster(withTestDefaults({ ...options, logLevel: 'silent' })), (error: Error) => {
      assert.ok(error instanceof StartError, error.stack);
      assert.match(error.message, expected);
      return true;
    });
  await assertRejected({ backupIntervalMs: 60_000 }, /need a backupDir/);
  await assertRejected({ backupDir: base, backupIntervalMs: 10 }, /backupIntervalMs must be at least 1s/);
  await assertRejected({ backupDir: base, backupRetention: 0 }, /backupRetention must be an integer of at least 1/);
  await assertRejected({ backupDir: IMPOSSIBLE_PATH }, /cannot write backups to .*nowhere/);
});

test('the backup counts of a cluster id are reported until its last schedule stops', async () => {
  const [first, second] = [scheduleBackups(60_000, 1), scheduleBackups(60_000, 1)];
  await first.backups.stop();
  assert.equal(allBackupCounts().has(clusterId), true);
  await second.backups.stop();
  assert.equal(allBackupCounts().has(clusterId), false);
});
