/** A running cluster keeps the cleaners of temporary directories away from its files. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, realpathSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { refreshFileTimes } from '../../../src/host/data/cleaners.js';
import { isLockedElsewhere } from '../../../src/host/data/lock.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux, needsPosix } from '../../support/platform.js';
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

test("a start leaves the times of the user's files that have names which kvorum also uses", async t => {
  const dataDir = temporaryDirectory(t);
  await (await startTestCluster(t, { dataDir, members: 1, tls: true })).close();
  const names = ['.gitignore', 'kubeconfig', '.kvorum-dashboards.json', 'tls/server.crt', 'tls/.gitignore'];
  const paths = names.map(name => join(dataDir, name));
  for (const path of paths) writeFileSync(path, 'mine\n');
  for (const path of listTree(dataDir)) utimesSync(path, LONG_AGO, LONG_AGO);
  await startTestCluster(t, { dataDir, members: 1, tls: true });
  assert.ok(statSync(join(dataDir, 'tls', 'ca.pem')).mtime > LONG_AGO);
  for (const path of paths) assert.deepEqual(statSync(path).mtime, LONG_AGO, path);
});

test('refreshFileTimes changes only files in temporary directories, also behind a link', needsPosix('links'), t => {
  const [project, temporary] = [temporaryDirectory(t), temporaryDirectory(t)];
  mkdirSync(join(project, 'm1'));
  symlinkSync(temporary, join(project, 'm2'));
  const paths = ['lock', 'm1/stamp', 'm2/stamp'].map(name => join(project, name));
  for (const path of paths) writeFileSync(path, '');
  for (const path of paths) utimesSync(path, LONG_AGO, LONG_AGO);
  // Tests write only to temporary directories, so a stub gives the project a real path elsewhere.
  const { native } = realpathSync;
  const real = native(project);
  t.mock.method(realpathSync, 'native', (path: string) => native(path).replace(real, '/home/project'));
  refreshFileTimes(project, [join(project, 'lock')], [join(project, 'm1'), join(project, 'm2')]);
  assert.deepEqual(
    paths.map(path => statSync(path).mtime > LONG_AGO),
    [false, false, true],
  );
});
