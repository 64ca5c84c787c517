/** The option `lab` of `startCluster` and of the fixtures. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Cluster } from 'kvorum';
import { consoleCommand } from '../../src/cli/console/command.js';
import { labCommand } from '../../src/cli/lab/command.js';
import { statusCommand } from '../../src/cli/status/command.js';
import type { ClusterState } from '../../src/lab/responses.js';
import { followerOf, startTestCluster } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix } from '../support/platform.js';
import { reservePortOf } from '../support/ports.js';
import { runSubcommand } from '../support/subcommand.js';
import { eventually } from '../support/wait.js';
import { allKeys, startedFixture } from '../testing/manual-hooks.js';
import { requestLab } from './lab-request.js';

function findLab({ consoleUrl }: Cluster): { readonly variable: string; readonly port: number } {
  const { host, hash, port } = new URL(consoleUrl ?? assert.fail('the cluster has no lab'));
  return { variable: `http://lab:${hash.slice(1)}@${host}`, port: Number(port) };
}

test('console, lab and status find the lab of a program, which closes with its cluster and keeps its URL', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const cluster = await startTestCluster(t, { dataDir, lab: true });
  const { variable } = findLab(cluster);
  await reservePortOf(t, variable);
  assert.equal((await runSubcommand(consoleCommand, '--data-dir', dataDir)).out, `${cluster.consoleUrl}\n`);
  const follower = followerOf(cluster);
  await runSubcommand(labCommand, 'kill', follower.name, '--data-dir', dataDir);
  assert.equal(follower.running, false);
  const { level, rules } = JSON.parse((await runSubcommand(statusCommand, '--json', '--data-dir', dataDir)).out);
  assert.deepEqual([level, rules], ['degraded', []]);

  await cluster.close();
  await assert.rejects(requestLab(variable, '/lab/state'), { code: 'ECONNREFUSED' });
  assert.equal((await startTestCluster(t, { dataDir, lab: true })).consoleUrl, cluster.consoleUrl);
});

test('the lab of a program serves the console, and rejects a missing token, another origin and another host', async t => {
  const cluster = await startTestCluster(t, { members: 1, tls: true, lab: true });
  const { variable } = findLab(cluster);
  assert.match(await (await fetch(cluster.consoleUrl as string)).text(), /<html/);
  const statuses = [{}, { authorization: undefined }, { origin: 'http://localhost:1' }, { host: 'other.test' }].map(
    async headers => (await requestLab(variable, '/lab/state', { headers })).status,
  );
  assert.deepEqual(await Promise.all(statuses), [200, 401, 403, 421]);
  await using fork = await cluster.fork();
  assert.equal(fork.consoleUrl, undefined);
});

test('a cluster without the option has no console, and the command names the option', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t) });
  assert.equal(cluster.consoleUrl, undefined);
  const expected = { code: 'KVORUM_COMMAND_FAILED', message: /lab: true/ };
  await assert.rejects(runSubcommand(consoleCommand, '--data-dir', cluster.dataDir), expected);
});

test('the lab closes when its cluster loses the data directory', needsPosix('deletes open files'), async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const { variable } = findLab(await startTestCluster(t, { members: 1, dataDir, lab: true }));
  rmSync(dataDir, { recursive: true, maxRetries: 10 });
  await eventually(() =>
    requestLab(variable, '/lab/state').then(
      () => false,
      ({ code }) => code === 'ECONNREFUSED',
    ),
  );
});

test('the lab does not keep a program alive', async () => {
  const program = "require('kvorum').startCluster({ members: 1, lab: true }).then(c => console.log(c.consoleUrl))";
  const output = await readOutput(process.execPath, ['--input-type=commonjs', '-e', program], { cwd: packageRoot });
  assert.match(output, /^http:\/\/127\.0\.0\.1:\d+\/#[\w-]{24}\n$/);
});

test("a fixture's lab keeps its URL for the next test, but not its load, rules, checkpoints or time", async t => {
  const { etcd, nextTest } = await startedFixture(t, { members: 1, lab: true });
  const { variable } = findLab(etcd.cluster);
  const post = async (action: string, body: object = {}) => {
    const response = await requestLab(variable, `/lab/${action}`, { post: body });
    assert.equal(response.status, 200, JSON.stringify(response.body));
    return response.body as Record<string, unknown>;
  };
  await post('inject', { key: 'key', error: 'timeout' });
  await assert.rejects(etcd.client.put('key', 'value'));
  assert.equal((await requestLab(variable, '/lab/triggered?rule=1')).status, 200);
  await post('advance', { seconds: 10 });
  await post('checkpoint');
  await post('load');

  await nextTest();
  const { load, clock } = (await requestLab(variable, '/lab/state')).body as ClusterState;
  assert.deepEqual([load, clock.advancedSeconds, await allKeys(etcd)], [null, 0, []]);
  assert.equal((await requestLab(variable, '/lab/triggered?rule=1')).status, 404);
  assert.equal((await post('checkpoint')).checkpoint, 'c1');
});
