/** Every command that reads or writes a path reports a denied access in one line that names the path. */
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix, unprivilegedNodeCommand } from '../support/platform.js';

const LIBRARY = join(packageRoot, 'dist', 'lib', 'src', 'index.js');

/** The modes of the directories that the commands are given. `secret` is an unreadable file. */
const MODES = { closed: 0o000, 'read-only': 0o555, unlistable: 0o300 };

/** The command lines. PATH stands for each of the paths that follow, and URL for a running cluster. */
const CASES: readonly (readonly [line: string, ...paths: string[]])[] = [
  ['start --port 0 --data-dir PATH', 'closed', 'closed/new', 'read-only', 'read-only/new', 'unlistable'],
  ['start --port 0 --ephemeral --backup-interval 1h --backup-dir PATH', 'read-only', 'closed/new'],
  ['start --port 0 --ephemeral --log-outputs PATH', 'read-only/new'],
  ['start --port 0 --ephemeral --cert-file PATH --key-file PATH', 'secret'],
  [
    '--name a --listen-client-urls http://127.0.0.1:0 --advertise-client-urls URL --data-dir PATH',
    'read-only/new',
    'unlistable',
  ],
  ['--name a --config-file PATH', 'secret'],
  ['status --data-dir PATH', 'closed'],
  ['get key --endpoints URL --cacert PATH', 'secret'],
  ['member recover --data-dir PATH', 'closed', 'closed/new', 'unlistable'],
  ['snapshot save PATH --endpoints URL', 'read-only/new', 'secret'],
  ['snapshot check PATH', 'secret'],
  ['snapshot restore PATH', 'secret'],
  ['snapshot restore saved.db --data-dir PATH', 'read-only', 'read-only/new'],
  ['dashboards --endpoints URL --out PATH', 'closed', 'read-only/new'],
  ['migrate --hosts a=10.0.0.1 --endpoints URL --out PATH', 'closed', 'read-only', 'read-only/new'],
  ['bench put --total 1 --endpoints URL --html PATH', 'read-only/new', 'secret'],
];

test('a denied access to a file is reported in one line', needsPosix('sets file modes'), async t => {
  // Registered first, so that it runs before the directory is removed.
  t.after(() => {
    for (const name of Object.keys(MODES)) chmodSync(join(cwd, name), 0o700);
  });
  const cwd = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1 });
  await cluster.snapshot(join(cwd, 'saved.db'));
  copyFileSync(join(cwd, 'saved.db'), join(cwd, 'secret'));
  chmodSync(join(cwd, 'secret'), 0o000);
  for (const [name, mode] of Object.entries(MODES)) mkdirSync(join(cwd, name), { mode });

  const runNode = async (args: readonly string[], variables: NodeJS.ProcessEnv = {}) => {
    const [program, ...prefix] = unprivilegedNodeCommand();
    return await runCommand(program, [...prefix, ...args], { cwd, env: variables });
  };
  const assertOneLine = async (args: readonly string[], expected: string, variables?: NodeJS.ProcessEnv) => {
    const { code, stdout, stderr } = await runNode([KVORUM, ...args], variables);
    assert.match(stderr, /^.*(EACCES|permission denied).*\n$/);
    assert.ok(stderr.includes(expected), stderr);
    assert.deepEqual([code, stdout], [1, '']);
  };

  for (const [line, ...paths] of CASES) {
    for (const path of paths) {
      const filled = line.replaceAll('PATH', path);
      const args = filled.replace('URL', cluster.endpoints[0] as string).split(' ');
      await t.test(`kvorum ${filled}`, () => assertOneLine(args, path));
    }
  }

  await t.test('the remedy for temporary data is TMPDIR', () =>
    assertOneLine(['exec', '--', 'true'], 'set TMPDIR', { TMPDIR: join(cwd, 'read-only') }),
  );

  await t.test('the error for a data directory names the user and the owner', () => {
    const user = process.getuid?.();
    return assertOneLine(['--port=0', '--data-dir=read-only/new'], `read-only has owner ${user} and mode 555`);
  });

  await t.test('startCluster rejects with KVORUM_FILE_ACCESS', async () => {
    const script = `require(process.argv[1]).startCluster({ dataDir: 'unlistable' }).catch(e => console.log(e.code))`;
    assert.equal((await runNode(['--eval', script, LIBRARY])).stdout, 'KVORUM_FILE_ACCESS\n');
  });
});

/** The files of a stopped cluster that get a mode, and the commands that must then fail. */
const DENIED_FILES: readonly (readonly [files: RegExp, mode: number, ...lines: string[]])[] = [
  [/^[^/]+$/, 0o000, 'start', 'start --from 127.0.0.1:1', 'member recover', 'snapshot save rescue.db'],
  [/^cluster.json/, 0o000, 'start', 'member recover'],
  [/^m\d$/, 0o000, 'start', 'snapshot save rescue.db'],
  [/^m[12]$/, 0o000, 'start', 'member recover', 'member replace m1'],
  [/stamp$/, 0o000, 'start'],
  [/wal-0$/, 0o400, 'start'],
  [/log$/, 0o000, 'start'],
  [/state-1\/data.mdb$/, 0o000, 'start'],
  [/^m[12].*data.mdb$/, 0o400, 'start', 'member recover'],
  [/ca-key.pem$/, 0o000, 'start --auto-tls'],
];

test(
  'intact files that cannot be accessed are never reported as missing or damaged',
  needsPosix('sets file modes'),
  async t => {
    const cwd = temporaryDirectory(t);
    const dataDir = join(cwd, 'data');
    const cluster = await startTestCluster(t, { dataDir, tls: true });
    await cluster.client().put('key', 'kept');
    await cluster.close();
    const listNames = () => readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort();
    const names = listNames();
    const [program, ...prefix] = unprivilegedNodeCommand();
    for (const [files, mode, ...lines] of DENIED_FILES) {
      const paths = names.filter(name => files.test(name)).map(name => join(dataDir, name));
      for (const path of paths) chmodSync(path, mode);
      for (const line of lines) {
        await t.test(`kvorum ${line} with mode ${mode.toString(8)} for ${files}`, async () => {
          const args = [...line.replace('start', 'start --port 0').split(' '), '--data-dir', dataDir];
          const { code, stderr } = await runCommand(program, [...prefix, KVORUM, ...args], { cwd });
          assert.equal(code, 1, stderr);
          assert.match(stderr, /^kvorum: .*EACCES/m);
          assert.ok(
            paths.some(path => stderr.includes(path)),
            stderr,
          );
          assert.doesNotMatch(stderr, /damaged|missing|empty|no member data|member recover|snapshot restore/);
        });
      }
      for (const path of paths) chmodSync(path, 0o700);
    }
    assert.deepEqual(listNames(), names);
    assert.equal((await (await startTestCluster(t, { dataDir })).client().get('key'))?.value, 'kept');
  },
);
