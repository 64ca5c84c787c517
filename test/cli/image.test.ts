/**
 * The image's `etcd` script applies container defaults unless a flag or variable overrides them.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix } from '../support/platform.js';

const NEEDS_SHELL = needsPosix('runs sh');

/**
 * Returns a function that runs the script in a directory that stands for the container's root. It resolves with the
 * variables, the arguments and the working directory of `kvorum-etcd`.
 */
function createContainer(t: TestContext, mounts: readonly string[] = [], folders: readonly string[] = []) {
  const root = realpathSync(temporaryDirectory(t));
  for (const folder of ['/data', '/var/lib/etcd/default.etcd', '/proc/self', ...folders])
    mkdirSync(root + folder, { recursive: true });
  // A file keeps `rmdir` from removing the folder, as a mount does.
  for (const folder of folders) writeFileSync(join(root, folder, 'file'), '');
  const mountLines = ['/', '/data', ...mounts].map(path => `2 1 8:1 /var/lib/etcd ${path} rw - ext4 /dev/sda1 rw\n`);
  writeFileSync(join(root, 'proc/self/mountinfo'), mountLines.join(''));
  writeFileSync(join(root, 'kvorum-etcd'), '#!/bin/sh\nenv | grep ^ETCD_ | sort\necho "$@"\npwd\n', { mode: 0o755 });
  const script = readFileSync(join(packageRoot, 'image', 'etcd'), 'utf8');
  writeFileSync(
    join(root, 'etcd'),
    // Mount points stay as they are.
    script.replaceAll(/\/data\b|(?<!-e '|-F ")\/var\/lib\/etcd|\/proc\//g, path => root + path),
  );
  return async (variables: NodeJS.ProcessEnv, ...args: string[]): Promise<string[]> => {
    const env = { ...variables, PATH: `${root}:${process.env.PATH}` };
    const { stdout } = await runCommand('/bin/sh', [join(root, 'etcd'), ...args], { env, cwd: join(root, 'data') });
    return stdout.replaceAll(root, '').trimEnd().split('\n');
  };
}

/** Returns the default data directory and the working directory. */
function findDirectories(lines: readonly string[]): (string | undefined)[] {
  return [lines.find(line => line.startsWith('ETCD_DATA_DIR='))?.split('=')[1], lines.at(-1)];
}

test('flags and variables override the defaults of the image', NEEDS_SHELL, async t => {
  const run = createContainer(t);
  const advertise = `ETCD_ADVERTISE_CLIENT_URLS=http://${hostname()}:2379`;
  const listen = 'ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379';
  assert.deepEqual(await run({}, '--name', 'a b'), [
    advertise,
    'ETCD_DATA_DIR=/data/etcd',
    listen,
    '--name a b',
    '/data',
  ]);
  assert.deepEqual(await run({ ETCD_DATA_DIR: '/data/x' }, '-listen-client-urls=http://0.0.0.0:1'), [
    advertise,
    'ETCD_DATA_DIR=/data/x',
    '-listen-client-urls=http://0.0.0.0:1',
    '/data',
  ]);
  assert.deepEqual(await run({}, '--config-file', 'etcd.yml'), ['--config-file etcd.yml', '/data']);
});

test('a volume at or above /var/lib/etcd gets the data and relative paths', NEEDS_SHELL, async t => {
  for (const mount of ['/var/lib/etcd', '/var/lib', '/var']) {
    const run = createContainer(t, [mount]);
    assert.deepEqual(findDirectories(await run({})), ['/var/lib/etcd', '/var/lib/etcd'], mount);
    assert.deepEqual(findDirectories(await run({}, '--data-dir=a')), [undefined, '/var/lib/etcd'], mount);
  }
  const run = createContainer(t, ['/var/lib/etcd-certs', '/var/run']);
  assert.deepEqual(findDirectories(await run({})), ['/data/etcd', '/data']);
});

test('data and other files in /data stay in use next to a volume at /var/lib/etcd', NEEDS_SHELL, async t => {
  const runWith = (folder: string) => createContainer(t, ['/var/lib/etcd'], [folder])({});
  assert.deepEqual(findDirectories(await runWith('/data/etcd')), ['/data/etcd', '/data']);
  assert.deepEqual(findDirectories(await runWith('/data/certs')), ['/var/lib/etcd', '/data']);
});

test("etcd's default directory on the volume is not hidden by a new cluster", NEEDS_SHELL, async t => {
  const run = createContainer(t, ['/var/lib/etcd'], ['/var/lib/etcd/default.etcd', '/var/lib/etcd/a.etcd']);
  assert.equal(findDirectories(await run({}))[0], '/var/lib/etcd/default.etcd');
  for (const lines of [await run({ ETCD_NAME: 'a' }), await run({}, '--name', 'a', '-v'), await run({}, '-name=a')]) {
    assert.equal(findDirectories(lines)[0], '/var/lib/etcd/a.etcd');
  }
});

test("a volume at etcd's default directory gets the data, unless /data has some", NEEDS_SHELL, async t => {
  const [usual, named] = ['/var/lib/etcd/default.etcd', '/var/lib/etcd/a.etcd'];
  const run = createContainer(t, [usual], [usual]);
  assert.deepEqual(findDirectories(await run({})), [usual, '/var/lib/etcd']);
  assert.deepEqual(findDirectories(await run({}, '--config-file=/etcd.yml')), [undefined, '/var/lib/etcd']);
  // /var/lib/etcd is on no volume here.
  assert.equal(findDirectories(await run({}, '--name=a'))[0], '/data/etcd');
  assert.equal(findDirectories(await createContainer(t, [named], [named])({}, '--name=a'))[0], named);
  assert.deepEqual(findDirectories(await createContainer(t, [usual], [usual, '/data/etcd'])({})), [
    '/data/etcd',
    '/data',
  ]);
});
