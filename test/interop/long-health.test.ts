/** Compares the health checks with etcd's in each state, and the exit code of `kvorum status` with etcdctl's. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { statusCommand } from '../../src/cli/status/command.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand } from '../support/command.js';
import { requireEtcd, startEtcd, startEtcdWithLearner } from '../support/etcd.js';
import { scrape } from '../support/exposition.js';
import { GrpcClient } from '../support/grpc-client.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

const electionTimeoutMs = 2_000;
const quotaBackendBytes = 1_000_000;
const PUTS_MAX = 1_000;

interface Subject {
  readonly endpoints: readonly string[];
  kill(member: number): Promise<void>;
}

const PATHS = [
  '/health',
  '/health?exclude=NOSPACE',
  '/health?serializable=true&exclude=NOSPACE',
  '/health?exclude=CORRUPT',
  '/livez',
  '/livez?verbose',
  '/livez/serializable_read',
  '/livez/linearizable_read',
  '/readyz?exclude=linearizable_read',
  '/readyz/data_corruption?verbose',
  '/readyz/serializable_read',
];

/** Sorts the checks in a response, because etcd lists them in random order. */
function sortChecks(body: string): string {
  return body.replace(/(?:^\[[+-]\].*\n)+/m, checks => checks.split(/^/m).sort().join(''));
}

/** Returns the result of each gRPC health method, for a valid and a malformed request, with and without `hasleader`. */
async function checkGrpcHealth(endpoint: string): Promise<string[]> {
  const client = await GrpcClient.connect(endpoint);
  const lines: string[] = [];
  try {
    for (const metadata of [{}, { hasleader: 'true' }]) {
      for (const request of ['Check ', 'List ', 'Watch ', 'Check 0a0178', 'Check 0a', 'List 0a']) {
        const [method, body] = request.split(' ') as [string, string];
        const stream = client.stream(`/grpc.health.v1.Health/${method}`, { metadata });
        stream.send(Buffer.from(body, 'hex'));
        stream.halfClose();
        const { done, value } = await stream.next();
        const status = done === true ? await stream.status : undefined;
        const result = status
          ? `${status.grpcStatus} ${status.grpcMessage.split(': ', 2)}`
          : Buffer.from(value).toString('hex');
        lines.push(`${request} ${JSON.stringify(metadata)}: ${result}`);
        stream.cancel();
      }
    }
    return lines;
  } finally {
    client.close();
  }
}

/** Returns one member's responses in each state, one line per request. */
async function collectResponses({ endpoints, kill }: Subject): Promise<string[]> {
  const origin = `http://${endpoints[0]}`;
  const lines: string[] = [];
  const probe = async (state: string, targets: readonly string[]): Promise<void> => {
    for (const path of targets) {
      const response = await fetch(`${origin}${path}`);
      const body = sortChecks(await response.text());
      lines.push(
        `${state} ${path}: ${response.status} ${response.headers.get('content-type')} ${JSON.stringify(body)}`,
      );
    }
    lines.push(`${state} gRPC: ${(await checkGrpcHealth(endpoints[0] as string)).join('\n')}`);
  };
  await probe('healthy', [...PATHS, '/readyz', '/readyz?verbose']);
  const body = JSON.stringify({ key: 'aw==', value: Buffer.alloc(100_000).toString('base64') });
  for (let puts = 0; (await fetch(`${origin}/v3/kv/put`, { method: 'POST', body })).ok; puts++) {
    assert.ok(puts < PUTS_MAX, `${origin} does not enforce its quota`);
  }
  await eventually(
    async () => (await fetch(`${origin}/health`)).status,
    status => status !== 200,
  );
  await probe('out of space', [...PATHS, '/readyz', '/readyz?verbose']);
  await Promise.all([kill(1), kill(2)]);
  await eventually(
    async () => (await scrape(origin)).value('etcd_server_has_leader'),
    hasLeader => hasLeader === 0,
  );
  // The full /readyz check waits for a leader until the request timeout: 5 s plus two election timeouts.
  await probe('no leader', [...PATHS, '/readyz']);
  return lines;
}

test('health endpoints match etcd when healthy, out of space and without a leader', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const flags = [`--election-timeout=${electionTimeoutMs}`, `--quota-backend-bytes=${quotaBackendBytes}`];
  const etcd = await startEtcd({ members: 3, flags });
  t.after(() => etcd.stop());
  const cluster = await startTestCluster(t, { electionTimeoutMs, quotaBackendBytes });
  const kvorum = {
    endpoints: cluster.endpoints.map(endpoint => new URL(endpoint).host),
    kill: (member: number) => cluster.members[member]!.kill(),
  };
  const [theirs, ours] = await Promise.all([collectResponses(etcd), collectResponses(kvorum)]);
  assert.deepEqual(ours, theirs);
  assert.equal(ours.length, 3 * PATHS.length + 8);
});

test('a learner rejects gRPC health checks as in etcd', async t => {
  const etcd = await startEtcdWithLearner(t);
  if (etcd === undefined) return;
  const learner = await (await startTestCluster(t, { members: 1 })).addMember({ learner: true });
  const ours = await checkGrpcHealth(new URL(learner.endpoint).host);
  assert.deepEqual(ours, await checkGrpcHealth(new URL(etcd.learner).host));
  assert.match(ours[0] as string, /: 9 .*learner$/);
});

test('kvorum status exits like etcdctl endpoint health during and after each alarm, on etcd and on kvorum', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  const cluster = await startTestCluster(t, { members: 1 });
  for (const origin of [`http://${etcd.endpoints[0]}`, cluster.endpoints[0]!]) {
    const post = async (path: string, body: object): Promise<unknown> => {
      const response = await fetch(`${origin}/v3/maintenance/${path}`, { method: 'POST', body: JSON.stringify(body) });
      assert.equal(response.status, 200);
      return await response.json();
    };
    const { header } = (await post('status', {})) as { header: { member_id: string } };
    const endpoints = `--endpoints=${origin}`;
    const status = async (...flags: string[]): Promise<number> =>
      (await runSubcommand(statusCommand, endpoints, `--command-timeout=${HANG_TIMEOUT_MS}ms`, ...flags)).code;
    for (const alarm of ['NOSPACE', 'CORRUPT']) {
      for (const action of ['ACTIVATE', 'DEACTIVATE']) {
        await post('alarm', { action, alarm, memberID: header.member_id });
        const health = await runCommand(binaries.control, [endpoints, ...ETCDCTL_TIMEOUT_FLAGS, 'endpoint', 'health']);
        const code = action === 'ACTIVATE' ? 1 : 0;
        const codes = [health.code, await status(), await status('--json')];
        assert.deepEqual(codes, [code, code, code], `${origin} ${action} ${alarm}`);
      }
    }
  }
});
