/** However `kvorum bench` ends, the clusters that it has started and their files go with it. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { DESCRIPTION_FILE } from '../../../src/host/data/description-file.js';
import { DirectoryLock } from '../../../src/host/data/lock.js';
import { startKvorum } from '../../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { needsLinux } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

const READS_PROC = needsLinux('reads /proc');

/** Returns the command lines that contain `text`. */
function listProcesses(text: string): string[] {
  const read = (pid: string): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      return '';
    }
  };
  const pids = readdirSync('/proc').filter(name => /^\d+$/.test(name));
  return pids.map(read).filter(line => line.includes(text));
}

/** Signals only the benchmark, once `servers` processes run and one of them has created its files. */
async function checkEnd(t: TestContext, args: readonly string[], servers: number, signal: NodeJS.Signals) {
  const TMPDIR = temporaryDirectory(t);
  const bench = startKvorum(t, ['bench', ...args], { env: { TMPDIR } });
  await eventually(
    () => listProcesses(TMPDIR),
    lines => lines.length === servers,
  );
  // A recursive listing fails if a starting server renames a folder, as etcd does with wal.tmp.
  await eventually(() =>
    listTemporaryFiles(TMPDIR).some(name => existsSync(join(TMPDIR, name, 'data', DESCRIPTION_FILE))),
  );
  for (const name of listTemporaryFiles(TMPDIR))
    assert.equal(DirectoryLock.takeAbandoned(join(TMPDIR, name)), undefined);
  // The output ends with the watchdogs.
  const { code } = await bench.stop(signal);
  assert.deepEqual(listTemporaryFiles(TMPDIR), []);
  await eventually(
    () => listProcesses(TMPDIR),
    lines => lines.length === 0,
  );
  return code;
}

const PUT = ['put', '--rate', '5', '--seconds', '600'];

test('bench leaves no process or file after SIGKILL', READS_PROC, async t => {
  await checkEnd(t, PUT, 1, 'SIGKILL');
});

test('bench leaves no process or file after SIGTERM, and exits with code 143', READS_PROC, async t => {
  assert.equal(await checkEnd(t, PUT, 1, 'SIGTERM'), 143);
});

test('bench leaves no file of an in-process cluster after SIGKILL', READS_PROC, async t => {
  await checkEnd(t, [...PUT, '--target', 'in-process'], 0, 'SIGKILL');
});

test('bench compare leaves no process or file of kvorum or etcd after SIGKILL', READS_PROC, async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  await checkEnd(t, ['compare', 'calls', '--vs', etcd.server], 4, 'SIGKILL');
});
