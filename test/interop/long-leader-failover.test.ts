/** What a network client of a follower sees when the leader is stopped or killed: on etcd, and on both kinds of kvorum. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { startTestCluster } from '../support/cluster.js';
import { requireEtcd } from '../support/etcd.js';
import { MemberProcesses } from '../support/member-processes.js';
import { eventually } from '../support/wait.js';

/** The requests must reach the follower within this time after the kill, also on a busy machine. */
const ELECTION_TIMEOUT_MS = 4_000;
const KEY = btoa('order');

interface Server {
  readonly endpoint: string;
  stop(): Promise<unknown>;
  kill(): Promise<unknown>;
  start(): Promise<unknown>;
}

async function startProcesses(t: TestContext, etcd?: string): Promise<Server[]> {
  const cluster = await MemberProcesses.create(t, etcd);
  const servers = [0, 1, 2].map(at => ({
    endpoint: cluster.clientUrls[at] as string,
    stop: () => cluster.end([at], 'SIGTERM'),
    kill: () => cluster.end([at], 'SIGKILL'),
    start: () => cluster.startAll([at], () => [`--election-timeout=${ELECTION_TIMEOUT_MS}`]),
  }));
  await Promise.all(servers.map(server => server.start()));
  return servers;
}

/** Uses the JSON gateway, because a client library would retry some errors. */
async function post({ endpoint }: Server, path: string, body = {}) {
  const response = await fetch(`${endpoint}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
  return JSON.parse(await response.text());
}

/** Waits until all servers follow one leader. */
async function findRoles(servers: readonly Server[]) {
  const statuses = await eventually(
    () => Promise.all(servers.map(server => post(server, 'maintenance/status'))),
    all => all.every(({ leader, raftIndex }) => leader && leader === all[0].leader && raftIndex === all[0].raftIndex),
  );
  const at = statuses.findIndex(({ header, leader }) => header.member_id === leader);
  return { id: statuses[0].leader, leader: servers[at] as Server, follower: servers[(at + 1) % 3] as Server };
}

async function checkFailover(servers: readonly Server[]): Promise<void> {
  const stopped = await findRoles(servers);
  await stopped.leader.stop();
  const placed = await post(stopped.follower, 'kv/put', { key: KEY, value: btoa('placed') });
  assert.equal(placed.code, undefined, placed.message);
  await stopped.leader.start();

  const { id, leader, follower } = await findRoles(servers);
  await leader.kill();
  const [status, range, ...writes] = await Promise.all([
    post(follower, 'maintenance/status'),
    post(follower, 'kv/range', { key: KEY }),
    post(follower, 'kv/put', { key: KEY, value: btoa('paid') }),
    post(follower, 'lease/grant', { TTL: 60 }),
  ]);
  assert.equal(status.leader, id);
  assert.equal(range.code, GrpcCode.Unavailable);
  for (const { code, message } of writes) {
    assert.deepEqual([code, message?.split(',')[0]], [GrpcCode.Unavailable, 'etcdserver: request timed out']);
  }
  const { kvs } = await eventually(
    () => post(follower, 'kv/range', { key: KEY }),
    ({ code }) => code === undefined,
  );
  assert.equal(atob(kvs[0].value), 'placed');
}

describe('a write to a follower succeeds after a stop of the leader, and times out after a kill', {
  concurrency: true,
}, () => {
  test('on etcd', async t => {
    const binaries = await requireEtcd(t);
    if (binaries !== undefined) await checkFailover(await startProcesses(t, binaries.server));
  });

  test('on kvorum with a process for each member', async t => {
    await checkFailover(await startProcesses(t));
  });

  test('on kvorum in one process', async t => {
    await checkFailover((await startTestCluster(t, { electionTimeoutMs: ELECTION_TIMEOUT_MS })).members);
  });
});
