/** Scheduled backups: timing, integrity and retention. Other files in their directory are not touched. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs, {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { after, beforeEach, type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { StartError, startCluster } from 'kvorum';
import pino from 'pino';
import { CHECK_INTERVAL_MS } from '../../../src/host/cluster/backup-policy.js';
import { Backups } from '../../../src/host/cluster/backups.js';
import { BackupFolder } from '../../../src/host/data/backup-folder.js';
import { BackupList } from '../../../src/host/data/backup-list.js';
import { BACKUP_LIST_FILE, IDENTITY_FILE } from '../../../src/host/data/identity.js';
import { SavedFiles } from '../../../src/host/data/saved-files.js';
import type { SavedSnapshot } from '../../../src/host/member/snapshots.js';
import { allBackupCounts, registerBackupCounts } from '../../../src/host/metrics/backup-counts.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { checkSnapshot } from '../../../src/snapshot/check.js';
import { SnapshotFile } from '../../../src/snapshot/file.js';
import { withStubs } from '../../support/built-in-stub.js';
import { startTestCluster, withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { IMPOSSIBLE_PATH } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

/** Scheduled backups do not keep the process alive, by design. */
const keepAlive = setInterval(() => {}, 1_000);
after(() => clearInterval(keepAlive));

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

const clusterId = 'abc123';
const HOUR_MS = 3_600_000;

interface FakeOptions {
  readonly intervalMs?: number;
  readonly retention?: number;
  /** The name of the data directory. */
  readonly project?: string;
  /** Runs before the file of each attempt is written, and may throw. */
  readonly beforeSave?: (attempt: number, path: string) => unknown;
}

const backupDir = (): string => join(base, 'backups');
const listBackups = (): string[] => readdirSync(backupDir()).sort();

const openSavedFiles = (project: string) => new SavedFiles(join(base, project), () => {});

/** Schedules fake backups, of which `attempts` end. Then it stops the schedule, and returns the saved names and the log. */
async function runBackups(attempts: number, { intervalMs = 1, retention = 1, project = 'a', beforeSave }: FakeOptions) {
  const logged: string[] = [];
  const logger = pino({ level: 'info' }, { write: (line: string) => void logged.push(JSON.parse(line).msg) });
  const saved: string[] = [];
  let count = 0;
  const save = async (path: string, signal: AbortSignal): Promise<SavedSnapshot> => {
    count += 1;
    await (count > attempts ? once(signal, 'abort') : nextTurn());
    signal.throwIfAborted();
    await beforeSave?.(count, path);
    writeFileSync(path, randomBytes(64));
    saved.push(basename(path));
    return { bytes: 1, records: 1, revision: count, version: '' } as SavedSnapshot;
  };
  mkdirSync(join(base, project), { recursive: true });
  const directory = { saved: openSavedFiles(project), checkOwned: () => {} };
  const backups = new Backups(
    { directory: backupDir(), intervalMs, retention },
    { clusterId, directory, save, logger },
  );
  await eventually(() => logged.filter(message => /^backup (saved|failed)$/.test(message)).length >= attempts);
  await backups.stop();
  return { saved, logged, started: count };
}

test('Backups keeps its latest files across a restart, and neither counts nor removes others', async () => {
  const foreign = ['db', 'db.part'].map(suffix => `kvorum-${clusterId}-20200101T000000.000Z.${suffix}`);
  mkdirSync(backupDir());
  for (const name of foreign) writeFileSync(join(backupDir(), name), randomBytes(64));
  const first = await runBackups(5, { retention: 3 });
  assert.deepEqual(listBackups(), [...foreign, ...first.saved.slice(2)]);
  const second = await runBackups(2, { retention: 3 });
  assert.deepEqual(listBackups(), [...foreign, first.saved[4], ...second.saved]);
  for (const name of second.saved) assert.match(name, /^kvorum-abc123-\d{8}T\d{6}\.\d{3}Z\.db$/);
});

test('two clusters with one id and one clock neither replace nor remove the backups of each other', async t => {
  t.mock.method(realClock, 'wallMs', () => 1.8e12);
  const both = await Promise.all(['a', 'b'].map(project => runBackups(4, { project, retention: 2 })));
  assert.deepEqual(listBackups(), both.flatMap(({ saved }) => saved.slice(2)).sort());
});

test("a test's stub of existsSync does not make BackupFolder skip a free name", () => {
  let calls = 0;
  // Bounded, so that a search which trusts the stub fails instead of hanging.
  const existsSync = (): boolean => ++calls < 10;
  const name = withStubs(fs, { existsSync }, () => new BackupFolder(base, clusterId).reserve(0));
  assert.equal(name, `kvorum-${clusterId}-19700101T000000.000Z.db`);
});

test('a backup that the user has replaced with another file is not removed', async () => {
  const [replaced = ''] = (await runBackups(1, {})).saved;
  writeFileSync(join(backupDir(), replaced), randomBytes(64));
  const { saved } = await runBackups(2, {});
  assert.deepEqual(listBackups(), [replaced, saved[1]]);
});

test('a data directory keeps rotating its backups after a move that leaves a link at the old path', async () => {
  await runBackups(1, {});
  renameSync(join(base, 'a'), join(base, 'moved'));
  symlinkSync(join(base, 'moved'), join(base, 'a'), 'junction');
  const { saved } = await runBackups(1, { project: 'moved' });
  assert.deepEqual(listBackups(), saved);
});

test('a list of 0.6.0 is valid with the inodes that it has recorded, and not in a copy', async () => {
  const original = await runBackups(1, {});
  const path = join(base, 'a', BACKUP_LIST_FILE);
  const inodes = [join(base, 'a'), path].map(each => statSync(each, { bigint: true }).ino).join(':');
  writeFileSync(path, JSON.stringify({ inodes, backups: JSON.parse(readFileSync(path, 'utf8')).backups }));
  rmSync(join(base, 'a', IDENTITY_FILE));
  cpSync(join(base, 'a'), join(base, 'copy'), { recursive: true });
  const copy = await runBackups(1, { project: 'copy' });
  assert.deepEqual(listBackups(), [...original.saved, ...copy.saved]);
  const upgraded = await runBackups(1, {});
  assert.deepEqual(listBackups(), [...copy.saved, ...upgraded.saved]);
});

test('a start after a kill removes the partial files of its attempt, or takes over its complete backup', async () => {
  for (const isComplete of [false, true]) {
    rmSync(backupDir(), { recursive: true, force: true });
    const [name, project] = [`kvorum-${clusterId}-20200101T000000.000Z.db`, String(isComplete)];
    for (const path of [backupDir(), join(base, project)]) mkdirSync(path);
    new BackupList(openSavedFiles(project), backupDir()).write({ backups: [{ name }] });
    for (const suffix of ['.part', isComplete ? '' : '.kvorum-0123456789ab.part'])
      writeFileSync(join(backupDir(), name + suffix), randomBytes(64));
    const { saved, logged } = await runBackups(1, { project });
    assert.deepEqual([listBackups(), logged.includes('old backup removed')], [saved, isComplete]);
  }
});

test('a failed backup is retried and removes no older backup', async () => {
  const beforeSave = (attempt: number) => assert.ok(attempt === 1, 'the disk is full');
  const { saved, logged } = await runBackups(3, { beforeSave });
  assert.deepEqual(listBackups(), saved);
  assert.deepEqual(logged, ['backup saved', 'backup failed', 'backup failed']);
});

test('backups continue after their directory is deleted, and without a writable list', async () => {
  mkdirSync(join(base, 'a', `${IDENTITY_FILE}.new`), { recursive: true });
  const beforeSave = (attempt: number) => attempt === 2 && rmSync(backupDir(), { recursive: true });
  const { saved } = await runBackups(4, { beforeSave });
  assert.deepEqual(listBackups(), saved.slice(2));
});

test('the list continues in the backup directory while the data directory is not writable, and then returns', async () => {
  await runBackups(1, {});
  const obstacle = join(base, 'a', `${BACKUP_LIST_FILE}.new`);
  mkdirSync(obstacle);
  await runBackups(1, {});
  assert.equal(readdirSync(backupDir()).filter(name => name.endsWith('.list')).length, 1);
  rmSync(obstacle, { recursive: true });
  const { saved } = await runBackups(1, {});
  assert.deepEqual(readdirSync(backupDir()), saved);
});

test("a new cluster waits after another cluster's backup, unless it cannot record that wait", async () => {
  await runBackups(1, { intervalMs: HOUR_MS });
  assert.equal((await runBackups(0, { intervalMs: HOUR_MS, project: 'b' })).started, 0);
  mkdirSync(join(base, 'c', `${IDENTITY_FILE}.new`), { recursive: true });
  assert.equal((await runBackups(0, { intervalMs: HOUR_MS, project: 'c' })).started, 1);
});

test('after a clock was set back, the next start saves a backup, and removes the one from the future', async t => {
  const wrong = t.mock.method(realClock, 'wallMs', () => Date.now() + 9_000 * HOUR_MS);
  await runBackups(1, { intervalMs: HOUR_MS });
  wrong.mock.restore();
  const { saved } = await runBackups(1, { intervalMs: HOUR_MS });
  assert.deepEqual(listBackups(), saved);
});

test('a backup that became due while the machine slept is saved at the next check', async t => {
  const { setTimeout } = realClock;
  let sleptMs = 0;
  t.mock.method(realClock, 'wallMs', () => Date.now() + sleptMs);
  t.mock.method(realClock, 'setTimeout', (callback: () => void, delayMs: number) => {
    if (delayMs !== CHECK_INTERVAL_MS) return setTimeout(callback, delayMs);
    sleptMs += 10 * HOUR_MS;
    return setTimeout(callback, 0);
  });
  const { saved } = await runBackups(2, { intervalMs: 24 * HOUR_MS });
  const hours = saved.map(name => (new BackupFolder(base, clusterId).parseTime(name) ?? 0) / HOUR_MS);
  assert.equal(Math.round((hours[1] ?? 0) - (hours[0] ?? 0)), 30);
});

test('a new, restored or ephemeral cluster leaves the backup of a deleted one, warns of it, and waits', async t => {
  const dataDir = join(base, 'data');
  const options = { members: 1, backupDir: backupDir(), backupRetention: 1 };
  const first = await startTestCluster(t, { ...options, dataDir });
  const kept = join(backupDir(), await eventually(() => listBackups().find(name => name.endsWith('.db'))));
  await first.close();
  for (const source of [{ dataDir }, { dataDir, fromSnapshot: kept }, {}]) {
    for (const name of readdirSync(dataDir))
      if (name !== BACKUP_LIST_FILE && name !== IDENTITY_FILE) rmSync(join(dataDir, name), { recursive: true });
    const lines: Record<string, unknown>[] = [];
    const logger = pino({}, { write: (line: string) => void lines.push(JSON.parse(line)) });
    const cluster = await startTestCluster(t, { ...options, ...source, logger, logLevel: 'warn' });
    // A backup that is due reserves its name before the start resolves.
    assert.deepEqual(listBackups(), [basename(kept)]);
    await cluster.close();
    const warning = lines.find(({ directory }) => directory === backupDir());
    assert.deepEqual([warning?.count, warning?.bytes], [1, statSync(kept).size]);
  }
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

test('the backup counts of a cluster id are reported until its last schedule stops', () => {
  const [first, second] = [new AbortController(), new AbortController()];
  for (const { signal } of [first, second]) registerBackupCounts(clusterId, signal);
  first.abort();
  assert.equal(allBackupCounts().has(clusterId), true);
  second.abort();
  assert.equal(allBackupCounts().has(clusterId), false);
});
