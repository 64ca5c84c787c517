/** The rules of Windows's file systems, imitated on any system. The tour meets the real ones under Wine. */
import assert from 'node:assert/strict';
import fs, { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { posixQuote } from '../../../src/base/escape.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { shellQuote } from '../../../src/host/data/files.js';
import { stageInEmptyDirectory } from '../../../src/host/data/staging.js';
import { syncDirectory, syncFile } from '../../../src/runtime/file-sync.js';
import { renamePath } from '../../../src/runtime/rename.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { imitatePlatform } from '../../support/platform.js';

/** Replaces a function of node:fs for the duration of a test. `replace` receives the original. */
function replaceInFs<Name extends 'openSync' | 'renameSync' | 'statSync'>(
  t: TestContext,
  name: Name,
  replace: (original: (...args: unknown[]) => unknown, ...args: unknown[]) => unknown,
): void {
  const original = fs[name];
  Object.assign(fs, { [name]: (...args: unknown[]) => replace(original as never, ...args) });
  syncBuiltinESMExports();
  t.after(() => {
    Object.assign(fs, { [name]: original });
    syncBuiltinESMExports();
  });
}

/** Makes statSync report another value for `field` than fstatSync does. */
function misreport(t: TestContext, field: 'dev' | 'ino'): void {
  replaceInFs(t, 'statSync', (statSync, ...args) => {
    const stats = statSync(...args) as Record<string, number | bigint> | undefined;
    return stats && Object.assign(stats, { [field]: typeof stats[field] === 'bigint' ? -1n : -1 });
  });
}

test('a directory is locked and released if a path and its open file report different devices', t => {
  const path = temporaryDirectory(t);
  misreport(t, 'dev');
  const directory = DataDirectory.open(path, { ephemeral: false });
  assert.throws(() => DataDirectory.open(path, { ephemeral: false }), { code: 'KVORUM_DATA_DIR_IN_USE' });
  directory.close();
  assert.deepEqual(readdirSync(path), []);
});

test('locking fails instead of looping if a path and its open file report different inodes', t => {
  const path = temporaryDirectory(t);
  misreport(t, 'ino');
  assert.throws(() => DataDirectory.open(path, { ephemeral: false }), { code: 'KVORUM_FILE_ACCESS' });
});

test('on Windows, a file is opened for writing in order to be synced, and a directory is not synced', t => {
  const path = temporaryDirectory(t);
  writeFileSync(join(path, 'file'), 'kept');
  imitatePlatform(t, { syncsDirectories: false, syncsReadOnlyFiles: false });
  const opened: unknown[] = [];
  replaceInFs(t, 'openSync', (openSync, ...args) => opened.push(args) && openSync(...args));
  syncDirectory(path);
  syncFile(join(path, 'file'));
  assert.deepEqual(opened, [[join(path, 'file'), 'r+']]);
});

test('on Windows, a rename is retried while another program has the file open, but not after other errors', t => {
  const path = temporaryDirectory(t);
  const [from, to] = [join(path, 'from'), join(path, 'to')];
  writeFileSync(from, 'moved');
  imitatePlatform(t, { movesOpenFiles: false });
  const codes = ['ENOSPC', 'EPERM', 'EBUSY', 'EACCES'];
  replaceInFs(t, 'renameSync', (renameSync, ...args) => {
    if (codes.length > 0) throw Object.assign(new Error('rename failed'), { code: codes.shift() });
    return renameSync(...args);
  });
  assert.throws(() => renamePath(from, to), { code: 'ENOSPC' });
  renamePath(from, to);
  assert.equal(readFileSync(to, 'utf8'), 'moved');
});

test('on Windows, a restore never moves the lock, and removes a new directory if it fails', t => {
  const parent = temporaryDirectory(t);
  const dataDir = join(parent, 'restored');
  imitatePlatform(t, { movesOpenFiles: false });
  const failed = stageInEmptyDirectory(dataDir);
  mkdirSync(join(failed.path, 'm1'));
  failed.close();
  assert.deepEqual(readdirSync(parent), []);

  const staging = stageInEmptyDirectory(dataDir);
  assert.throws(() => DataDirectory.open(dataDir, { ephemeral: false }), { code: 'KVORUM_DATA_DIR_IN_USE' });
  mkdirSync(join(staging.path, 'm1'));
  const members = [{ id: '2', name: 'm1', peerUrls: ['http://localhost:2380'] }];
  staging.publish({ clusterId: '1', token: 'token', members, complete: true });
  staging.close();
  assert.deepEqual(readdirSync(dataDir).sort(), ['.gitignore', 'cluster.json', 'cluster.json.copy', 'm1']);
});

test('on Windows, a temporary directory is removed after its process has exited, not before', async t => {
  const path = join(temporaryDirectory(t), 'a & b');
  const importSource = (name: string): string => `await import('${new URL(`../../../src/${name}`, import.meta.url)}')`;
  const program = `
    const { existsSync, mkdirSync, writeSync } = await import('node:fs');
    (${importSource('runtime/platform.js')}).platform.movesOpenFiles = false;
    const directory = (${importSource('host/data/directory.js')}).DataDirectory.open(process.argv[1], { ephemeral: true });
    mkdirSync(directory.path + '/m1/log', { recursive: true });
    process.on('exit', () => {
      directory.removeOnExit();
      writeSync(1, String(existsSync(directory.path + '/m1/log')));
    });`;
  const stdout = await readOutput(process.execPath, ['--input-type=module', '-e', program, path]);
  assert.deepEqual([stdout, existsSync(path)], ['true', false]);
});

test('on Windows, suggested commands use double quotes, and scripts for other machines do not', t => {
  imitatePlatform(t, { hasPosixShell: false });
  assert.deepEqual(['C:\\data\\m1', 'C:\\my data', 'a,b'].map(shellQuote), ['C:\\data\\m1', '"C:\\my data"', '"a,b"']);
  assert.equal(posixQuote('/my data'), "'/my data'");
});
