/** An adapter checks its runner's version, which the package's manifest therefore need not restrict. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkRunnerVersion } from '../../src/testing/runners/version.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';

test('checkRunnerVersion rejects only a version below the minimum', t => {
  const check = (version: string) => () => {
    const folder = join(temporaryDirectory(t), 'node_modules', 'runner');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'runner', version }));
    checkRunnerVersion('runner', '3.2', join(folder, '../../adapter.js'));
  };
  for (const version of ['0.34.6', '2.1.9', '3.1.14'])
    assert.throws(check(version), { code: 'KVORUM_UNSUPPORTED_RUNNER' });
  for (const version of ['3.2.0', '3.10.1', '4.0.0-beta.1', '10.0.0']) assert.doesNotThrow(check(version));
});

test('no peer dependency can block an installation', () => {
  const { peerDependencies, peerDependenciesMeta } = JSON.parse(
    readFileSync(join(packageRoot, 'package.json'), 'utf8'),
  );
  for (const [name, range] of Object.entries(peerDependencies)) {
    assert.deepEqual([range, peerDependenciesMeta[name]], ['*', { optional: true }], name);
  }
});
