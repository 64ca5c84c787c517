/** Runs the service of examples/workload as a process, with the packed package. */
import assert from 'node:assert/strict';
import { before, type TestContext, test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { eventually } from '../support/wait.js';
import { installExample, npm } from './example.js';

const cwd = temporaryDirectory();
before(() => installExample('workload', cwd));

async function startReplica(t: TestContext, endpoints: readonly string[]) {
  const env = { ETCDCTL_ENDPOINTS: endpoints.join(','), PORT: '0' };
  const replica = startCommand(t, process.execPath, ['--import', 'tsx', 'src/main.ts'], { cwd, env });
  const [origin = ''] = /http:\S+/.exec(await replica.waitForLine('listening on', 'stdout')) ?? [];
  const call = async (path: string, init?: RequestInit): Promise<string> => {
    const response = await fetch(`${origin}${path}`, init);
    return `${response.status} ${await response.text()}`;
  };
  return { replica, call };
}

test('the workload example compiles with its own tsconfig.json', async () => {
  await npm(cwd, ['run', 'typecheck']);
});

test('a replica of the workload example serves a flag that another replica has written', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const [writer, reader] = await Promise.all([startReplica(t, cluster.endpoints), startReplica(t, cluster.endpoints)]);
  assert.equal(await reader.call('/flags/a'), '200 off');
  assert.equal(await writer.call('/flags/a', { method: 'PUT', body: 'maybe' }), '400 the body must be on or off');
  assert.equal(await writer.call('/flags/a', { method: 'PUT', body: 'on' }), '204 ');
  await eventually(async () => (await reader.call('/flags/a')) === '200 on');
  assert.equal((await cluster.client().getAll({ prefix: 'app/audit/' })).count, 1);
  assert.match(await writer.call('/metrics'), /^flags_request_duration_seconds_count\{method="PUT",status="204"\} 1$/m);

  writer.replica.kill('SIGTERM');
  const { code, stderr } = await writer.replica.waitForExit();
  assert.deepEqual([code, stderr], [0, '']);
});
