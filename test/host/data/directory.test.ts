import assert from 'node:assert/strict';
import fs, { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import { StartError } from '../../../src/base/start-error.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

const description = {
  clusterId: 'abc',
  token: 't',
  members: [{ id: '1', name: 'm1', peerUrls: ['http://a:1'] }],
  complete: false,
};

test('a recorded description is read back after the directory is reopened', () => {
  const directory = DataDirectory.open(join(base, 'data'), { ephemeral: false });
  assert.equal(directory.describe(), undefined);
  directory.record(description);
  directory.close();
  const again = DataDirectory.open(join(base, 'data'), { ephemeral: false });
  assert.deepEqual(again.describe(), { ...description, formatVersion: 3 });
  again.close();
});

test('DataDirectory.open rejects a directory that is locked', () => {
  const directory = DataDirectory.open(base, { ephemeral: false });
  assert.throws(
    () => DataDirectory.open(base, { ephemeral: false }),
    (error: Error) =>
      error instanceof StartError &&
      error.code === 'KVORUM_DATA_DIR_IN_USE' &&
      error.message.includes(`in use by process ${process.pid}`),
  );
  directory.close();
  DataDirectory.open(base, { ephemeral: false }).close();
  assert.deepEqual(readdirSync(base), []);
});

test('a stale lock is taken over if its process is dead or its process id was reused', async () => {
  const child = startCommand(undefined, process.execPath, ['--version']);
  await child.waitForExit();
  writeFileSync(join(base, 'lock'), `${child.pid} 12345\n`);
  DataDirectory.open(base, { ephemeral: false }).close();
  writeFileSync(join(base, 'lock'), `${process.pid} 1\n`);
  if (existsSync('/proc/self/stat')) DataDirectory.open(base, { ephemeral: false }).close();
});

test('describe() rejects a newer format and a damaged description', () => {
  writeFileSync(join(base, 'cluster.json'), JSON.stringify({ formatVersion: 99 }));
  const directory = DataDirectory.open(base, { ephemeral: false });
  assert.throws(() => directory.describe(), { code: 'KVORUM_DATA_DIR_MISMATCH' });
  writeFileSync(join(base, 'cluster.json'), '{');
  assert.throws(() => directory.describe(), { code: 'KVORUM_DATA_DIR_CORRUPT' });
  directory.close();
});

test('an ephemeral directory is removed on close', () => {
  const path = join(base, 'ephemeral');
  const directory = DataDirectory.open(path, { ephemeral: true });
  directory.record(description);
  directory.close();
  assert.equal(existsSync(path), false);
});

test('DataDirectory.open rejects a path that cannot be a directory', () => {
  writeFileSync(join(base, 'file'), '');
  assert.throws(() => DataDirectory.open(join(base, 'file', 'x'), { ephemeral: false }), StartError);
});

test('the description is synced before it is renamed', needsPosix('syncs a directory'), t => {
  const path = join(base, 'data');
  const directory = DataDirectory.open(path, { ephemeral: false });
  const synced: string[] = [];
  const record = (descriptor: number): void => {
    const what = fs.fstatSync(descriptor).isFile() ? 'file' : 'directory';
    synced.push(`${what} ${existsSync(join(path, 'cluster.json')) ? 'after' : 'before'}`);
  };
  const spies = (['fsyncSync', 'fdatasyncSync'] as const).map(name => t.mock.method(fs, name, record));
  syncBuiltinESMExports();
  t.after(() => {
    for (const spy of spies) spy.mock.restore();
    syncBuiltinESMExports();
  });
  directory.record({ clusterId: '1', token: 't', members: [], complete: false });
  directory.close();
  assert.deepEqual(synced, ['file before', 'directory after']);
});
