/** The messages for an lmdb addon that does not load. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { describeAddonFailure } from '../../src/loader/addon-failure.js';
import { runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsLinux } from '../support/platform.js';

const { resolve } = createRequire(import.meta.url)('node-gyp-build-optional-packages/node-gyp-build.js') as {
  resolve(directory: string): string;
};

test('a glibc that is too old for the addon is reported in one line', needsLinux('edits an ELF file'), async t => {
  // A copy of the addon that requires a future glibc makes the dynamic linker fail as it does on an old system.
  const addon = readFileSync(resolve(join(packageRoot, 'node_modules', 'lmdb')), 'latin1');
  const prebuild = temporaryDirectory(t);
  mkdirSync(join(prebuild, 'build', 'Release'), { recursive: true });
  writeFileSync(
    join(prebuild, 'build', 'Release', 'lmdb.node'),
    addon.replace(/GLIBC_2\.\d\d/, 'GLIBC_9.99'),
    'latin1',
  );
  const { code, stderr } = await runKvorum(['exec', '--members=1', '--', 'true'], { env: { LMDB_PREBUILD: prebuild } });
  assert.equal(code, 1);
  assert.match(stderr, /^kvorum: cannot load lmdb: its prebuilt addon needs glibc 9\.99, .*npm rebuild lmdb\n$/);
});

test('describeAddonFailure explains an old libstdc++ and a missing addon, and keeps the first line of other errors', t => {
  const oldLibrary = new Error("/lib64/libstdc++.so.6: version `GLIBCXX_3.4.29' not found (required by lmdb.node)");
  assert.match(describeAddonFailure(oldLibrary)[0], /needs libstdc\+\+ with GLIBCXX_3\.4\.29/);
  assert.throws(
    () => resolve(temporaryDirectory(t)),
    error => /^no addon .*,install the packages again/.test(describeAddonFailure(error).join()),
  );
  assert.equal(describeAddonFailure(new Error('first\nsecond'))[0], 'first');
});
