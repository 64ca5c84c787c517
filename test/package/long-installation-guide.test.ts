/** The installation guide with npm, and the size of an installation. */
import assert from 'node:assert/strict';
import { lstat, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { followGuide } from './installation-guide.js';

const PACKAGES_MAX = 55;
const BYTES_MAX = 45_000_000;

test(`npm: the documented steps work, and install at most ${PACKAGES_MAX} packages and ${BYTES_MAX / 1e6} MB`, async t => {
  const modules = join((await followGuide(t, { name: 'npm' })) as string, 'node_modules');
  const packages = Object.keys(JSON.parse(await readFile(join(modules, '.package-lock.json'), 'utf8')).packages);
  const entries = await Promise.all(
    (await readdir(modules, { recursive: true })).map(name => lstat(join(modules, name))),
  );
  const bytes = entries.reduce((sum, { size }) => sum + size, 0);
  t.diagnostic(`${packages.length} packages, ${(bytes / 1e6).toFixed(1)} MB`);
  assert.ok(packages.length <= PACKAGES_MAX, packages.join(', '));
  assert.ok(bytes <= BYTES_MAX, `${bytes} bytes`);
});
