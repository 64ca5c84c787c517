/**
 * `kvorum exec` as a child process: the command finds the cluster, receives signals and determines the exit code. No
 * process or file is left over after a kill.
 */
import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import { requestLab } from '../lab/lab-request.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, runKvorum, startKvorum } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

/** A script that prints the endpoints and then waits for SIGTERM. */
const waiting = `
  process.on('SIGTERM', () => { console.log('ended by a signal'); process.exit(7); });
  console.log(JSON.stringify({ endpoints: process.env.KVORUM_ENDPOINTS }));
  setInterval(() => {}, 1000);`;

/** Starts `exec` with the script `waiting`, and resolves when the script runs. */
async function startWaiting(t: TestContext, env: NodeJS.ProcessEnv = {}) {
  const exec = startKvorum(t, ['exec', '--members', '1', '--', process.execPath, '-e', waiting], { env });
  const { endpoints } = JSON.parse(await exec.waitForLine(/^\{/, 'stdout')) as { endpoints: string };
  return { exec, endpoints };
}

test(
  'exec passes the endpoints, forwards a signal, and ends the cluster with the exit code of the command',
  needsPosix('sends signals'),
  async t => {
    const { exec, endpoints } = await startWaiting(t);
    assert.equal((await fetch(`${endpoints}/health`)).status, 200);
    const { code, stdout } = await exec.stop('SIGTERM');
    assert.equal(code, 7);
    assert.match(stdout, /ended by a signal/);
    await assert.rejects(fetch(`${endpoints}/health`));
  },
);

test('exec terminates the command and removes the data after kill -9', needsPosix('sends signals'), async t => {
  const TMPDIR = temporaryDirectory(t);
  const { exec } = await startWaiting(t, { TMPDIR });
  assert.equal(listTemporaryFiles(TMPDIR).length, 1);
  // The output closes only when its last writer, the command, has exited.
  assert.match((await exec.stop('SIGKILL')).stdout, /ended by a signal/);
  await eventually(
    () => listTemporaryFiles(TMPDIR),
    names => names.length === 0,
  );
});

test('exec reports an unknown or missing command in one line', async t => {
  // With an unreadable directory on the PATH, the system reports EACCES instead.
  const env = { PATH: temporaryDirectory(t) };
  const missing = await runKvorum(['exec', '--members', '1', '--', 'no-such-command'], { env });
  assert.deepEqual([missing.code, missing.stderr], [127, 'kvorum: cannot run no-such-command: command not found\n']);
  const none = await runKvorum(['exec', '--members', '1']);
  assert.deepEqual(
    [none.code, none.stderr],
    [1, 'kvorum: no command to run; add it after --: kvorum exec -- COMMAND\n'],
  );
});

test('under exec --lab, every reset returns to the initial keys, whatever the test before it has left', async t => {
  const keys = join(temporaryDirectory(t), 'keys.json');
  writeFileSync(keys, '{"mode":"test"}');
  const script = `console.log(process.env.KVORUM_ENDPOINTS, process.env.KVORUM_LAB); process.stdin.resume();`;
  const flags = ['--lab', '--members=1', '--initial-keys', keys, ...NO_ELECTIONS_FLAGS];
  const exec = startKvorum(t, ['exec', ...flags, '--', process.execPath, '-e', script]);
  const [endpoints = '', lab = ''] = (await exec.waitForLine('http', 'stdout')).split(' ');
  using client = connect({ endpoints });
  const resetAndRead = async (): Promise<string[]> => {
    assert.equal((await requestLab(lab, '/lab/reset', { post: {} })).status, 200);
    return (await client.getAll({ prefix: '' })).kvs.map(({ key, value }) => `${key}=${value}`);
  };
  await client.compact((await client.put('left', 'behind')).revision, { physical: true });
  assert.deepEqual(await resetAndRead(), ['mode=test']);
  await client.compact((await client.put('mode', 'changed')).revision, { physical: true });
  await requestLab(lab, '/lab/disk', { post: { member: 'm1', full: true } });
  assert.deepEqual(await resetAndRead(), ['mode=test']);
  await client.put('writable', 'again');
  exec.child.stdin.end();
  assert.equal((await exec.waitForExit()).code, 0);
});

test('exec takes a data directory only from the flag, and not with --chaos', async t => {
  const [ofVariable, ofFlag] = [temporaryDirectory(t), temporaryDirectory(t)];
  const exec = async (...flags: string[]) => {
    const args = ['exec', '--members=1', ...flags, '--', process.execPath, '--version'];
    const { code } = await runKvorum(args, { env: { ETCD_DATA_DIR: ofVariable } });
    return [code, ...[ofVariable, ofFlag].map(path => readdirSync(path).length > 0)];
  };
  assert.deepEqual(await exec(), [0, false, false]);
  assert.deepEqual(await exec('--data-dir', ofFlag, '--chaos'), [1, false, false]);
  assert.deepEqual(await exec('--data-dir', ofFlag), [0, false, true]);
});

test('under exec, no command without a flag uses the cluster of the folder or of an outer exec', async t => {
  const cwd = temporaryDirectory(t);
  const dataDir = join(cwd, 'kvorum.data');
  const development = await startTestCluster(t, { members: 1, dataDir, lab: true });
  assert.equal((await runKvorum(['lab', 'checkpoint'], { cwd })).code, 0);
  const { revision } = await development.client().put('notes', 'important');
  // Without the endpoints, as after `env -u`, every command looks for a data directory.
  const script = `
    const env = { ...process.env, ETCDCTL_ENDPOINTS: '' };
    const run = args => require('node:child_process').spawnSync(process.execPath, [process.argv[1], ...args], { env });
    const commands = ['lab reset', 'console', 'stop', 'del notes', 'lab state --data-dir kvorum.data'];
    console.log(JSON.stringify([...commands.map(line => run(line.split(' ')).status), env.ETCDCTL_DISCOVERY_SRV]));`;
  const exec = ['exec', '--members=1', ...NO_ELECTIONS_FLAGS];
  const { stdout, stderr } = await runKvorum(
    [...exec, '--lab', '--', process.execPath, KVORUM, ...exec, '--', process.execPath, '-e', script, KVORUM],
    { cwd, env: { ETCD_DATA_DIR: dataDir, ETCDCTL_DISCOVERY_SRV: 'production.invalid' } },
  );
  assert.equal(stdout, '[1,1,1,0,0,null]\n', stderr);
  assert.equal((await development.client().get('notes'))?.modRevision, revision);
});
