/** The warning about a changed file of --initial-keys, and the imports that end it. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { readRunningRecord } from '../../src/host/data/running-record.js';
import { resolveOptions } from '../../src/host/resolve-options.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, runCommand, runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';

const FILE = "my $key's.yaml";
const DATA_DIR = 'my data';

/** Creates a cluster from a file with `a: 1`, and then changes that file. */
async function createProject(t: TestContext, ...flags: string[]) {
  const cwd = temporaryDirectory(t);
  const write = (contents: string, name = FILE) => writeFileSync(join(cwd, name), contents);
  /** Runs the dev script with a kvorum command, and returns its output and the command in its warning. */
  const dev = async (...command: string[]) => {
    const args = ['exec', '--data-dir', DATA_DIR, '--initial-keys', FILE, ...flags, ...NO_ELECTIONS_FLAGS];
    const { code, stdout, stderr } = await runKvorum([...args, '--', process.execPath, KVORUM, ...command], { cwd });
    assert.equal(code, 0, stderr);
    const warning = stderr.split('\n').find(line => line.includes('kvorum import'));
    return { stdout, remedy: warning && (JSON.parse(warning).msg as string).split('run: ')[1] };
  };
  write('a: 1');
  assert.equal((await dev('export')).remedy, undefined);
  write('a: 2');
  return { cwd, write, dev };
}

test('the command in the warning loads the file into a stopped cluster', needsPosix('uses a shell'), async t => {
  const { cwd, write, dev } = await createProject(t, '--tls', '--initial-cluster-token=mine');
  const { stdout, remedy } = await dev('export');
  assert.equal(stdout, 'a: 1\n');
  const readPorts = () => readFileSync(join(cwd, DATA_DIR, '.kvorum-ports'), 'utf8');
  const ports = readPorts();
  const env = { NODE: process.execPath, KVORUM, ETCDCTL_ENDPOINTS: '127.0.0.1:1' };
  const script = `kvorum() { "$NODE" "$KVORUM" "$@"; }; ${remedy}`;
  const pasted = await runCommand('/bin/sh', ['-c', script], { cwd: temporaryDirectory(t), env });
  assert.deepEqual([pasted.code, pasted.stderr, readPorts()], [0, '', ports]);
  assert.deepEqual(await dev('export'), { stdout: 'a: 2\n', remedy: undefined });
  write('a: 1');
  assert.equal((await dev('export')).remedy, remedy);
});

test('only a complete import of the file into the running cluster ends the warning', async t => {
  const { cwd, write, dev } = await createProject(t, '--members=1');
  write('b: 1', 'other.yaml');
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(cwd, DATA_DIR) });
  const runImport = async (...args: string[]) =>
    (await runKvorum(['import', '--data-dir', DATA_DIR, ...args], { cwd })).code;
  assert.deepEqual([await runImport(FILE, '--dry-run'), await runImport('other.yaml')], [0, 0]);
  assert.equal(await runImport(FILE, '--replace'), 1);
  await cluster.close();
  // Under exec, the import finds the cluster by its endpoints.
  assert.ok((await dev('import', FILE)).remedy);
  assert.equal((await dev('import', 'other.yaml')).remedy, undefined);
  assert.deepEqual(await dev('export'), { stdout: 'a: 2\nb: 1\n', remedy: undefined });
});

test('an import in the console ends the warning, and its dry run does not', async t => {
  const { cwd, dev } = await createProject(t, '--members=1');
  for (const dryRun of [true, false]) {
    const { cluster, lab } = await startTestLab(t, { members: 1, dataDir: join(cwd, DATA_DIR) });
    const { origin, password } = new URL(lab.variable);
    const request = { method: 'POST', headers: { authorization: `Bearer ${password}` }, body: 'a: 2' };
    assert.equal((await fetch(`${origin}/lab/import?dryRun=${dryRun}`, request)).status, 200);
    await cluster.close();
    assert.equal((await dev('export')).remedy !== undefined, dryRun);
  }
});

test('import starts a stopped cluster only with --data-dir, and never creates one', async t => {
  const cwd = temporaryDirectory(t);
  await (await startTestCluster(t, { members: 1, dataDir: join(cwd, 'kvorum.data') })).close();
  const runImport = async (...flags: string[]) =>
    (await runKvorum(['import', '-', ...flags], { cwd, input: 'a: 1' })).code;
  assert.deepEqual(await Promise.all([runImport(), runImport('--data-dir=missing')]), [1, 1]);
  assert.equal(await runImport('--data-dir=kvorum.data'), 0);
});

test('a cluster that is started for an import fails health checks, and records no addresses', async t => {
  const dataDir = temporaryDirectory(t);
  await using cluster = await Cluster.start(resolveOptions({ members: 1, dataDir }), { isOffline: true });
  await cluster.host.client().put('a', '1');
  assert.equal((await fetch(`${cluster.endpoints[0]}/health`)).status, 503);
  assert.deepEqual(readRunningRecord(dataDir)?.members, []);
});
