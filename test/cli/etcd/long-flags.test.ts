/** Compares kvorum-etcd with a real etcd: flags, defaults, and errors for invalid command lines. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ETCD_VERSION } from '../../../src/base/version.js';
import { CURRENT_FLAGS, findFlag } from '../../../src/cli/etcd/flags.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { kvorumEtcd, runToEnd } from '../../support/kvorum-etcd.js';

/** Flags that were removed or got another default after etcd 3.5. */
const CHANGED_AFTER_3_5 = new Set([
  'snapshot-count',
  'enable-v2',
  'v2-deprecation',
  'discovery-fallback',
  'initial-cluster',
  'backend-bbolt-freelist-type',
  'backend-batch-interval',
  'max-concurrent-streams',
]);
const REMOVED_AFTER_3_5 = /^(discovery|discovery-proxy|proxy.*|experimental-enable-v2v3)$/;

test("kvorum-etcd has etcd's 113 flags, without duplicates", () => {
  assert.equal(new Set(CURRENT_FLAGS.map(({ name }) => name)).size, 113);
  assert.equal(CURRENT_FLAGS.length, 113);
});

test('kvorum-etcd knows every flag of a real etcd, with the same default', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const path = temporaryDirectory(t);
  const help = runToEnd(etcd.server, ['--help'], path);
  const rows = [...`${help.stdout}${help.stderr}`.matchAll(/^ {2}--([\w-]+)(?: '?([^'\n]*)'?)?$/gm)];
  assert.ok(rows.length > 90);
  for (const [, name = '', initial] of rows) {
    if (REMOVED_AFTER_3_5.test(name)) continue;
    const flag = findFlag(name);
    assert.ok(flag, `--${name}`);
    if (initial === undefined || CHANGED_AFTER_3_5.has(name) || name.startsWith('experimental-')) continue;
    assert.equal(flag.defaultValue, initial, `--${name}`);
  }
});

test('kvorum-etcd --help and --version print what scripts look for', async t => {
  const path = temporaryDirectory(t);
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

test('kvorum-etcd rejects an invalid command line with the message and exit code of a real etcd', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const path = temporaryDirectory(t);
  // The real etcd leaves data behind.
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
  // etcd appends the addresses that it resolved.
  return (errors.findLast(error => error !== undefined) ?? lines[0])?.replace(/ \(resolved urls: .*\)$/, '');
}
