/** Compares kvorum-etcd with a real etcd: flags, defaults, errors for invalid command lines, and unusual YAML. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ETCD_VERSION } from '../../../src/base/version.js';
import { findFlag } from '../../../src/cli/args/etcd-flags.js';
import { readConfigFile } from '../../../src/cli/etcd/config-file.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { KVORUM_ETCD, runCommand, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';

/** etcd's help lists these flags, but etcd rejects them. */
const REMOVED_FLAGS = ['discovery', 'discovery-proxy'];
/** The help spells the same default in another way. */
const RESPELLED_DEFAULTS = [
  'backend-batch-interval',
  'compact-hash-check-time',
  'initial-cluster',
  'max-concurrent-streams',
  'watch-progress-notify-interval',
];

test('kvorum-etcd knows every flag of a real etcd, with the same default', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const path = temporaryDirectory(t);
  const help = await runCommand(etcd.server, ['--help'], { cwd: path });
  const rows = [...`${help.stdout}${help.stderr}`.matchAll(/^ {2}--([\w-]+)(?: '?([^'\n]*)'?)?$/gm)];
  assert.ok(rows.length > 90);
  for (const [, name = '', initial] of rows) {
    if (REMOVED_FLAGS.includes(name)) continue;
    const flag = findFlag(name);
    assert.ok(flag, `--${name}`);
    if (initial === undefined || RESPELLED_DEFAULTS.includes(name)) continue;
    // etcd's default for --cors would let any web page use the server.
    assert.equal(flag.defaultText, name === 'cors' ? '' : initial, `--${name}`);
  }
});

test('kvorum-etcd --help and --version print what scripts look for', async t => {
  const path = temporaryDirectory(t);
  for (const flag of ['--help', '-help', '-h']) {
    const help = await runCommand(process.execPath, [KVORUM_ETCD, flag], { cwd: path });
    assert.equal(help.code, 0);
    assert.match(help.stdout, /^\s*--unsafe-no-fsync\b/m);
  }
  const version = await runCommand(process.execPath, [KVORUM_ETCD, '--version'], { cwd: path });
  const lines = version.stdout.split('\n').filter(line => line.includes('Version'));
  assert.deepEqual(
    lines.map(line => line.split(' ')[2]),
    [ETCD_VERSION],
  );
});

test('kvorum-etcd rejects an invalid command line with the message and exit code of a real etcd', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const path = temporaryDirectory(t);
  // The real etcd leaves data behind.
  const other = join(path, 'other');
  mkdirSync(other);
  const elsewhere = ['--listen-client-urls', 'http://127.0.0.1:0', '--advertise-client-urls', 'http://127.0.0.1:0'];
  const nowhere = [...elsewhere, '--listen-peer-urls', 'http://127.0.0.1:0'];
  const wrong: readonly (readonly [args: string[], variables?: NodeJS.ProcessEnv])[] = [
    [['--foo']],
    [['--discovery=x']],
    [['--discovery-proxy=x']],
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
    const real = await runCommand(etcd.server, args, { cwd: path, env: variables });
    const own = await runCommand(process.execPath, [KVORUM_ETCD, ...args], { cwd: other, env: variables });
    const command = `etcd ${args.join(' ')} ${JSON.stringify(variables ?? {})}`;
    assert.equal(own.code, real.code, command);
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

const KEYS = ['name', 'quota-backend-bytes', 'snapshot-count', 'pre-vote'];
const plain = (quota: string, count: string, preVote: string) =>
  `name: a\nquota-backend-bytes: ${quota}\nsnapshot-count: ${count}\npre-vote: ${preVote}\n`;
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le');

/** The settings, and the encoding of the whole file. */
const FILES: readonly (readonly [string, (text: string) => string | Buffer])[] = [
  [plain('4.294967296e+09', '10_000', 'no'), text => `---\n${text}---\n`],
  [plain('1e9', '0x1F', 'Off'), text => text.replaceAll('\n', '\r')],
  [plain('+100000000', '017', 'Y'), utf16],
  [plain('1.e9', '0o17', 'yes'), text => utf16(text).swap16()],
  [plain('0b111111111111111111111111111', '09', 'n'), text => `${text.replace('name', 'Name')}---\nname: b\n---\n{{`],
  [`x: &x {name: b, snapshot-count: 5}\n${plain('1e9', '7', 'ON')}<<: [{name: c}, *x]\n`, text => text],
  [`<<: {name: b}\n${plain('1e9', '7', 'N')}`, text => text.replaceAll('\n', '\u0085')],
];

/** Runs etcd until it has logged its settings. */
async function readSettingsOfEtcd(
  t: TestContext,
  etcd: string,
  file: string,
  cwd: string,
): Promise<Record<string, unknown>> {
  const server = startCommand(t, etcd, ['--config-file', file], { cwd });
  const line = await server.waitForLine('starting an etcd server');
  await server.stop();
  return JSON.parse(line);
}

test("readConfigFile reads etcd's YAML as etcd does", async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const path = temporaryDirectory(t);
  const [peer, client] = (await freePorts(2)).map(port => `http://127.0.0.1:${port}`);
  const urls = `listen-peer-urls: ${peer}\nlisten-client-urls: ${client}\nadvertise-client-urls: ${client}\n`;
  for (const [at, [settings, encode]] of FILES.entries()) {
    const file = join(path, `${at}.yaml`);
    await writeFile(file, encode(`data-dir: data-${at}\n${urls}${settings}`));
    const expected = await readSettingsOfEtcd(t, binaries.server, file, path);
    const { values } = readConfigFile(file);
    assert.deepEqual(
      KEYS.map(key => values.get(key)),
      KEYS.map(key => String(expected[key])),
      settings,
    );
  }
});
