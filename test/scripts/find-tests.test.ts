/** The selection of tests by `npm run test:file`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { runCommand } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { tierOf } from '../support/tier.js';

// The scripts find the repository by their own location, so their copies in dist would not work.
const load = (name: string) => import(pathToFileURL(join(packageRoot, 'scripts', name)).href);
const { findTests, listNamedTests, OTHER_NAMES }: typeof import('../../scripts/find-tests.js') =
  await load('find-tests.js');
const { listFiles }: typeof import('../../scripts/transpile.js') = await load('transpile.js');

test('findTests finds a test that needs only npm for every source file', () => {
  // Editors and file managers leave hidden files.
  const sources = ['src', 'workers'].flatMap(listFiles).filter(path => !path.includes('/.'));
  assert.ok(sources.includes('src/client/client.ts'));
  assert.deepEqual(
    sources.filter(source => findTests(source).every(path => tierOf(path) === 'integration')),
    [],
  );
});

test('every name in the table of findTests matches a test', () => {
  assert.deepEqual(
    Object.values(OTHER_NAMES)
      .flat()
      .filter(name => listNamedTests(name).length === 0),
    [],
  );
});

for (const [kind, path, selected, omitted] of [
  [
    'a file with its own test',
    'src/member/mvcc/key-index.ts',
    'member/mvcc/system-random-key-index',
    'member/mvcc/slab',
  ],
  ['a file in a folder that is not mirrored', 'src/client/watch/liveness.ts', 'client/watch-resume', 'client/ping'],
  ['a file that a test imports', 'src/client/recipes/queue-keys.ts', 'client/queue-keys', 'client/ping'],
  ['a deleted file', 'src/load/deleted.ts', 'interop/load-socket', 'interop/long-tls'],
  ['a helper of a helper', 'test/simulator/logins.ts', 'simulator/system-random-runs', 'simulator/disks'],
  ['a folder of test data', 'test/member/raft/transcripts', 'member/raft/transcripts', 'member/raft/codec'],
  ['a page of the manual', 'docs/testing.md', 'docs/system-references', 'client/ping'],
] as const) {
  test(`findTests selects the related tests of ${kind}`, () => {
    const found = findTests(path);
    assert.deepEqual(
      [selected, omitted].map(name => found.includes(`test/${name}.test.ts`)),
      [true, false],
      `${found}`,
    );
  });
}

test('test:file selects an integration test only by its name or with --integration, and names the others', async () => {
  const list = (...args: string[]) =>
    runCommand(process.execPath, [join(packageRoot, 'scripts', 'test-file.js'), '--list', ...args], {
      env: { INIT_CWD: packageRoot },
    });
  const long = 'test/member/log/long-kills.test.ts';
  const { stdout, stderr } = await list('src/member/log');
  assert.ok(stdout.includes('test/member/log/raft-log.test.ts'), stdout);
  assert.deepEqual([stdout.includes(long), stderr.includes(long)], [false, true]);
  assert.ok((await list('src/member/log', '--integration')).stdout.includes(long));
  assert.equal((await list(long)).stdout, `${long}\n`);
  assert.equal((await list('LICENSE')).code, 2);
});
