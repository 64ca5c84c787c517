/**
 * The data directory lock, with real processes that are killed. A process in another container is simulated by a lock
 * whose process id is unused here or belongs to another process.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { type RunningCommand, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';

const module = new URL('../../../src/host/data/directory.js', import.meta.url).href;
const koffi = createRequire(import.meta.url)('koffi') as typeof import('koffi');

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

/** Starts a process that opens the directory and keeps it locked. */
async function startOwner(t: TestContext, path: string): Promise<RunningCommand> {
  const program = `
    const { DataDirectory } = await import(${JSON.stringify(module)});
    DataDirectory.open(${JSON.stringify(path)}, { ephemeral: false });
    console.log('open');
    setInterval(() => {}, 1000);`;
  const child = startCommand(t, process.execPath, ['--input-type=module', '-e', program]);
  await child.waitForLine('open', 'stdout');
  return child;
}

async function exitedProcessId(): Promise<number> {
  const child = startCommand(undefined, process.execPath, ['--version']);
  await child.waitForExit();
  return child.pid;
}

const open = (): DataDirectory => DataDirectory.open(base, { ephemeral: false });
const lock = (): string => join(base, 'lock');

test('the lock of a running owner holds even if its process id is unknown here', async t => {
  const other = await startOwner(t, base);
  const written = `${await exitedProcessId()} 1 3f2a9c\n`;
  writeFileSync(lock(), written);
  assert.throws(open, /^StartError: data directory .* is in use by process \d+ of host 3f2a9c; stop that kvorum or/);
  assert.equal(readFileSync(lock(), 'utf8'), written);
  await other.stop();
  open().close();
  assert.deepEqual(readdirSync(base), []);
});

test("a stale lock is taken over even if it has this process's id, as in a container", async () => {
  const directory = open();
  const written = readFileSync(lock(), 'utf8');
  directory.close();
  assert.match(written, new RegExp(`^${process.pid} \\d* \\S+\\n$`));
  writeFileSync(lock(), written);
  open().close();
});

test("an older kvorum's lock holds until its process exits", async t => {
  const other = await startOwner(t, join(base, 'elsewhere'));
  writeFileSync(lock(), `${other.pid} \n`);
  assert.throws(open, new RegExp(`in use by process ${other.pid};`));
  assert.equal(readFileSync(lock(), 'utf8'), `${other.pid} \n`);
  await other.stop();
  open().close();
});

test('close() does not remove a lock file that another process has created', () => {
  const directory = open();
  renameSync(lock(), `${lock()}.away`);
  writeFileSync(lock(), '1 1\n');
  directory.close();
  assert.equal(readFileSync(lock(), 'utf8'), '1 1\n');
});

test(
  'without flock support the process id decides, and the directory has a warning',
  needsPosix('imitates flock'),
  async t => {
    t.mock.method(koffi, 'load', () => ({ func: () => () => -1 }));
    t.mock.method(koffi, 'errno', () => koffi.os.errno.ENOLCK);
    const directory = open();
    assert.match(directory.warning ?? '', /cannot be locked \(ENOLCK\): make sure that no other kvorum uses it/);
    assert.throws(open, new RegExp(`in use by process ${process.pid};`));
    directory.close();
    t.mock.restoreAll();
    const locked = open();
    assert.equal(locked.warning, undefined);
    locked.close();
  },
);
