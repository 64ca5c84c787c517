/**
 * etcd's flags beside a real etcd's: which there are, their defaults, and what is said of a wrong command line.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ETCD_VERSION } from '../../../src/base/version.js';
import { currentFlags, findFlag } from '../../../src/cli/etcd/flags.js';
import { requireEtcd } from '../../support/etcd.js';
import { kvorumEtcd, runToEnd } from '../../support/kvorum-etcd.js';
import { ownDirectory } from '../../support/server-process.js';

/** Gone since, or with another default since. */
const changedAfter35 = new Set([
  ...['snapshot-count', 'enable-v2', 'v2-deprecation', 'discovery-fallback', 'initial-cluster'],
  ...['backend-bbolt-freelist-type', 'backend-batch-interval', 'max-concurrent-streams'],
]);
const goneAfter35 = /^(discovery|discovery-proxy|proxy.*|experimental-enable-v2v3)$/;

test('there are 113 flags, each once', () => {
  assert.equal(new Set(currentFlags.map(({ name }) => name)).size, 113);
  assert.equal(currentFlags.length, 113);
});

test('the flags of a real etcd are known, with its defaults', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const { path, remove } = await ownDirectory('kvorum-test-');
  t.after(remove);
  const help = runToEnd(etcd.server, ['--help'], path);
  const rows = [...`${help.stdout}${help.stderr}`.matchAll(/^ {2}--([\w-]+)(?: '?([^'\n]*)'?)?$/gm)];
  assert.ok(rows.length > 90);
  for (const [, name = '', initial] of rows) {
    if (goneAfter35.test(name)) continue;
    const flag = findFlag(name);
    assert.ok(flag, `--${name}`);
    if (initial === undefined || changedAfter35.has(name) || name.startsWith('experimental-')) continue;
    assert.equal(flag.initial, initial, `--${name}`);
  }
});

test('help and version are what scripts look for', async t => {
  const { path, remove } = await ownDirectory('kvorum-test-');
  t.after(remove);
  for (const flag of ['--help', '-help', '-h']) {
    const help = runToEnd(process.execPath, [kvorumEtcd, flag], path);
    assert.equal(help.status, 0);
    assert.match(help.stdout, /^\s*--unsafe-no-fsync\b/m);
  }
  const version = runToEnd(process.execPath, [kvorumEtcd, '--version'], path);
  const lines = version.stdout.split('\n').filter(line => line.includes('Version'));
  assert.deepEqual(
    lines.map(line => line.split(' ')[2]),
    [ETCD_VERSION],
  );
});

test('a wrong command line is refused in the words of a real etcd, with its exit code', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const { path, remove } = await ownDirectory('kvorum-test-');
  t.after(remove);
  // The real one leaves data behind.
  const other = join(path, 'other');
  mkdirSync(other);
  const elsewhere = ['--listen-client-urls', 'http://127.0.0.1:0', '--advertise-client-urls', 'http://127.0.0.1:0'];
  const nowhere = [...elsewhere, '--listen-peer-urls', 'http://127.0.0.1:0'];
  const wrong: readonly (readonly [args: string[], variables?: NodeJS.ProcessEnv])[] = [
    [['--foo']],
    [['-foo=1']],
    [['--=x']],
    [['---x']],
    [['--name']],
    [['start']],
    [['-']],
    [['--', 'x']],
    [['--enable-pprof=maybe']],
    [['--unsafe-no-fsync', 'true']],
    [['--snapshot-count', 'abc']],
    [['--heartbeat-interval=1s']],
    [['--grpc-keepalive-min-time', '5']],
    [['--initial-cluster-state', 'old']],
    [['--listen-client-urls', 'localhost:2379']],
    [['--listen-client-urls', 'foo']],
    [['--listen-client-urls', 'http://localhost']],
    [['--listen-client-urls', 'http://127.0.0.1:0']],
    [['--logger', 'foo']],
    [['--auto-compaction-mode', 'x']],
    [['--election-timeout', '300']],
    [['--config-file', '/no/such/file.yaml']],
    [[], { ETCD_SNAPSHOT_COUNT: 'a' }],
    [[...nowhere, '--initial-cluster', 'other=http://localhost:2380']],
    [[...nowhere, '--initial-cluster', 'default=http://127.0.0.1:2390']],
  ];
  for (const [args, variables] of wrong) {
    const real = runToEnd(etcd.server, args, path, variables);
    const own = runToEnd(process.execPath, [kvorumEtcd, ...args], other, variables);
    const command = `etcd ${args.join(' ')} ${JSON.stringify(variables ?? {})}`;
    assert.equal(own.status, real.status, command);
    assert.equal(reasonIn(own.stderr), reasonIn(real.stderr), command);
    assert.equal(own.stdout, real.stdout, command);
  }
});

/** The `error` of the last record that has one; before there is a log, the first line. */
function reasonIn(stderr: string): string | undefined {
  const lines = stderr.split('\n');
  const errors = lines.filter(line => line.startsWith('{')).map(line => (JSON.parse(line) as { error?: string }).error);
  // Which addresses it found by looking a name up.
  return (errors.findLast(error => error !== undefined) ?? lines[0])?.replace(/ \(resolved urls: .*\)$/, '');
}
