/** A running cluster keeps the cleaners of temporary directories away from its files. */
import assert from 'node:assert/strict';
import { readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isLockedElsewhere } from '../../../src/host/data/lock.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

const LONG_AGO = new Date('2020-01-01');

function listTree(directory: string): string[] {
  return ['', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })].map(name => join(directory, name));
}

test(
  'a data directory has the flock that systemd-tmpfiles respects until its cluster closes',
  needsLinux('locks a directory'),
  async t => {
    const dataDir = temporaryDirectory(t);
    const cluster = await startTestCluster(t, { dataDir, members: 1 });
    assert.equal(isLockedElsewhere(dataDir), true);
    await cluster.close();
    assert.equal(isLockedElsewhere(dataDir), false);
  },
);

test("permanent and temporary clusters renew the times of all their old files, but not of the user's", async t => {
  const dataDir = temporaryDirectory(t);
  const permanent = await startTestCluster(t, { dataDir, members: 1, tls: true });
  const temporary = await startTestCluster(t, { members: 1 });
  const own = [dataDir, temporary.dataDir].flatMap(listTree);
  const notes = join(dataDir, 'notes.txt');
  writeFileSync(notes, '');
  for (const path of [...own, notes]) utimesSync(path, LONG_AGO, LONG_AGO);
  await eventually(() =>
    own.map(path => statSync(path)).every(({ atime, mtime }) => atime > LONG_AGO && mtime > LONG_AGO),
  );
  assert.deepEqual(statSync(notes).mtime, LONG_AGO);
  assert.equal((await permanent.client().put('key', 'value')).revision, 2);
});
