/** `kvorum exec` on a real etcd, and the errors of its start. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, startCluster } from 'kvorum';
import { listProcessStats, readProcFile } from '../../src/runtime/proc.js';
import { KVORUM, KVORUM_ETCD, runKvorum, startKvorum } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { ETCD_RELEASES, requireEtcd } from '../support/etcd.js';
import { needsLinux, temporaryDirectoryVariables } from '../support/platform.js';
import { startKvorumServer } from '../support/server.js';
import { eventually } from '../support/wait.js';

/** Returns the words of a command that runs `script` with the shell function `kvorum`. */
function shell(script: string): string[] {
  return ['--', 'sh', '-ec', `kvorum() { "${process.execPath}" "${KVORUM}" "$@"; }; ${script}`];
}

for (const release of ETCD_RELEASES) {
  test(`exec --etcd runs a command on etcd ${release} with TLS, initial keys and a lab`, async t => {
    const etcd = await requireEtcd(t, release);
    if (etcd === undefined) return;
    const cwd = temporaryDirectory(t);
    writeFileSync(join(cwd, 'keys.yaml'), 'a: initial\n');
    const script = `kvorum status --json >status.json; kvorum put a changed; kvorum lab kill leader; kvorum lab reset
      echo "$(kvorum get a --print-value-only) $KVORUM_ETCD" >seen; exit 7`;
    const flags = ['--etcd', etcd.server, '--tls', '--lab', '--initial-keys', 'keys.yaml'];
    // etcd rejects a variable that repeats one of its flags.
    const { code, stderr } = await runKvorum(['exec', ...flags, ...shell(script)], {
      cwd,
      env: { ETCD_NAME: 'other' },
    });
    assert.equal(stderr, `kvorum: using etcd ${etcd.version} at ${etcd.server}\n`);
    assert.equal(code, 7);
    assert.equal(readFileSync(join(cwd, 'seen'), 'utf8'), `initial ${etcd.server}\n`);
    assert.equal(JSON.parse(readFileSync(join(cwd, 'status.json'), 'utf8')).members.length, 3);
  });
}

test('exec obeys KVORUM_ETCD, and fails a command that has ignored an unsupported action', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const args = ['exec', '--members', '1', '--lab', ...shell('kvorum lab checkpoint 2>/dev/null || true')];
  const { code, stderr } = await runKvorum(args, { env: { KVORUM_ETCD: etcd.server } });
  assert.match(stderr, /^kvorum: using etcd .*\nkvorum: .*checkpoint is not supported on etcd.*\n$/);
  assert.equal(code, 1);
});

test('startCluster and kvorum start ignore KVORUM_ETCD', async t => {
  await startKvorumServer(t, ['--ephemeral', '--members', '1', '--port', '0'], { env: { KVORUM_ETCD: '/missing' } });
  process.env.KVORUM_ETCD = '/missing';
  t.after(() => delete process.env.KVORUM_ETCD);
  await using cluster = await startCluster({ members: 1 });
  assert.equal(cluster.server, 'kvorum');
});

test('a start on etcd that fails gives one line with the cause, and runs no command', async t => {
  const old = await requireEtcd(t, '3.4');
  if (old === undefined) return;
  const cwd = temporaryDirectory(t);
  const createFake = (name: string, version: string): string => {
    const script = `#!/bin/sh
      case $1 in --version) echo "etcd Version: ${version}";; --help) ;; *) echo broken >&2; exit 3;; esac`;
    writeFileSync(join(cwd, name), script, { mode: 0o755 });
    return `./${name}`;
  };
  await using other = await startCluster({ members: 1, initialKeys: { key: 'kept' } });
  const cases: readonly (readonly [flags: string[], cause: RegExp])[] = [
    [['./missing'], /missing does not exist/],
    [[process.execPath], /is not etcd/],
    [[KVORUM_ETCD], /is kvorum-etcd/],
    [[createFake('ancient', '3.3.27')], /is etcd 3\.3\.27/],
    [[createFake('failing', '3.5.0')], /exited with code 3: broken/],
    [[old.server, '--max-learners', '2'], /--max-learners with etcd 3\.4/],
    [[old.server, '--data-dir', 'data'], /cannot use --data-dir/],
    [[old.server, '--chaos'], /cannot use --chaos/],
    [[old.server, '--kubernetes'], /cannot use --kubernetes/],
    [[old.server, '--tls', '--cipher-suites', 'unknown'], /cipher suite "unknown"/],
    [[old.server, '--port', new URL(other.endpoints[0] as string).port], /already in use|another server responds/],
  ];
  for (const [flags, cause] of cases) {
    const args = ['exec', '--members', '1', '--etcd', ...flags, '--', 'echo', 'ran'];
    const { code, stdout, stderr } = await runKvorum(args, { cwd });
    const lines = stderr.split('\n').filter(line => line !== '' && !/using etcd|waiting for/.test(line));
    assert.deepEqual([code, stdout, lines.length], [1, '', 1], stderr);
    assert.match(lines[0] as string, cause);
  }
  using client = connect({ endpoints: other.endpoints });
  assert.equal((await client.get('key'))?.value, 'kept');
});

test('no etcd process and no file remains after a kill -9 of exec', needsLinux('reads /proc'), async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const directory = temporaryDirectory(t);
  const listServers = () => listProcessStats().filter(({ pid }) => readProcFile(pid, 'cmdline')?.includes(directory));
  const args = ['exec', '--etcd', etcd.server, '--lab', ...shell('kvorum lab pause m2; echo paused; exec sleep 600')];
  const exec = startKvorum(t, args, { env: temporaryDirectoryVariables(directory) });
  await exec.waitForLine(/^paused$/, 'stdout');
  assert.equal(listServers().length, 3);
  await exec.stop('SIGKILL');
  await eventually(() => listServers().length === 0 && listTemporaryFiles(directory).length === 0);
});
