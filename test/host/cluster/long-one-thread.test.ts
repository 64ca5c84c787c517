/** Runs the cluster tests again, unchanged, with `threads: 'one'`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const FILES = [
  ...['backups', 'long-catch-up', 'cluster', 'membership', 'partitions'].map(name => `host/cluster/${name}`),
  ...['checkpoints', 'clock', 'disks', 'fork'].map(name => `host/lab/${name}`),
  ...['auth/cluster', 'leases/leases', 'maintenance/maintenance', 'member/snapshots'].map(name => `host/${name}`),
  'client/failover',
  'client/lock',
  'client/watch',
];

const hooks = new URL('../../support/one-thread-hooks.js', import.meta.url).href;
const code = `import { register } from 'node:module'; register(${JSON.stringify(hooks)});`;
const preload = `data:text/javascript,${encodeURIComponent(code)}`;
// Without the variable the child reports as text, not to a runner.
const { NODE_TEST_CONTEXT: _, SEEDS: __, ...env } = process.env;

for (const name of FILES) {
  test(name, () => {
    const file = fileURLToPath(new URL(`../../${name}.test.js`, import.meta.url));
    const flags = ['--import', preload, '--test-reporter=spec', file];
    const { status, stdout, stderr } = spawnSync(process.execPath, flags, { encoding: 'utf8', env });
    assert.equal(status, 0, stdout + stderr);
  });
}
