/** `kvorum exec --running`, which gives a command the cluster of another process. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { requestLab } from '../lab/lab-request.js';
import { startTestCluster } from '../support/cluster.js';
import { type CommandOptions, KVORUM, runKvorum, startKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { READY_MESSAGE } from '../support/server.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';

const PRINT_VARIABLES = 'console.log(JSON.stringify({ ...process.env, GODEBUG: undefined }));';

async function readVariables(flags: readonly string[], options?: CommandOptions): Promise<NodeJS.ProcessEnv> {
  const args = ['exec', '--running', ...flags, '--', process.execPath, '-e', PRINT_VARIABLES];
  const { code, stdout, stderr } = await runKvorum(args, options);
  assert.deepEqual([code, stderr], [0, '']);
  return JSON.parse(stdout);
}

test('exec --running sets the same variables as the exec that runs the cluster, with TLS and a lab', async t => {
  const cwd = temporaryDirectory(t);
  const flags = ['--data-dir=data', '--tls', '--lab', ...NO_ELECTIONS_FLAGS];
  const script = `${PRINT_VARIABLES} process.stdin.resume();`;
  const first = startKvorum(t, ['exec', ...flags, '--', process.execPath, '-e', script], { cwd });
  const expected = JSON.parse(await first.waitForLine(/^\{/, 'stdout'));
  assert.ok(expected.KVORUM_LAB && expected.ETCDCTL_KEY);
  assert.deepEqual(await readVariables(['--data-dir=data'], { cwd }), expected);
  assert.equal((await requestLab(expected.KVORUM_LAB, '/lab/state')).status, 200);
  first.child.stdin.end();
  assert.equal((await first.waitForExit()).code, 0);
});

test('exec --running uses the cluster of kvorum start in the folder, whatever the variables name', async t => {
  const cwd = temporaryDirectory(t);
  const server = startKvorum(t, ['start', '--members=1', '--port=0', ...NO_ELECTIONS_FLAGS], { cwd });
  const [{ endpoint }] = JSON.parse(await server.waitForLine(READY_MESSAGE)).members;
  const env = { ETCDCTL_ENDPOINTS: '127.0.0.1:1', KVORUM_LAB: 'http://lab:x@127.0.0.1:1', ETCD_LOG_LEVEL: 'debug' };
  const { ETCDCTL_ENDPOINTS, KVORUM_ENDPOINTS, KVORUM_LAB } = await readVariables([], { cwd, env });
  assert.deepEqual([ETCDCTL_ENDPOINTS, KVORUM_ENDPOINTS, KVORUM_LAB], [endpoint, endpoint, undefined]);
  assert.equal((await server.stop('SIGTERM')).stderr.includes('"level":"error"'), false);
});

test(
  'exec --running forwards a signal, returns the exit code, and leaves an embedded cluster running',
  needsPosix('sends signals'),
  async t => {
    const dataDir = temporaryDirectory(t);
    const cluster = await startTestCluster(t, { members: 1, dataDir });
    const exec = ['exec', '--running', '--data-dir', dataDir, '--', process.execPath];
    const script = `process.on('SIGTERM', () => process.exit(7)); console.log('ready'); process.stdin.resume();`;
    const waiting = startKvorum(t, [...exec, '-e', script]);
    await waiting.waitForLine('ready', 'stdout');
    assert.equal((await waiting.stop('SIGTERM')).code, 7);
    assert.equal((await runKvorum([...exec, KVORUM, 'put', 'a', '1'])).code, 0);
    assert.equal((await cluster.client().get('a'))?.value, '1');
  },
);

test('exec --running fails with one line without a cluster, or with a flag for a start', async t => {
  const cwd = temporaryDirectory(t);
  const cases = [
    [[], 'no cluster is running'],
    ...['--members=1', '--tls', '--lab', '--chaos'].map(flag => [[flag], flag.replace('=1', '')] as const),
  ] as const;
  for (const [flags, cause] of cases) {
    const { code, stdout, stderr } = await runKvorum(['exec', '--running', ...flags, '--', process.execPath, '-v'], {
      cwd,
    });
    assert.deepEqual([code, stdout], [1, '']);
    assert.ok(/^kvorum: [^\n]+\n$/.test(stderr) && stderr.includes(cause), stderr);
  }
  assert.deepEqual(readdirSync(cwd), []);
});

test('the error for a directory in use has the endpoints of its cluster, and names exec --running', async t => {
  const dataDir = temporaryDirectory(t);
  const { endpoints } = await startTestCluster(t, { dataDir });
  const isHelpful = (text: string) => text.includes(endpoints.join(',')) && text.includes('exec --running --data-dir');
  for (const args of [['start'], ['exec', '--', process.execPath, '-v']]) {
    const { code, stderr } = await runKvorum(args.toSpliced(1, 0, '--port=0', '--data-dir', dataDir));
    assert.ok(code === 1 && /^[^\n]+\n$/.test(stderr) && isHelpful(stderr), stderr);
  }
  const error = await startCluster({ dataDir }).catch(thrown => thrown);
  assert.ok(error.code === 'KVORUM_DATA_DIR_IN_USE' && isHelpful(error.message), error);
});
