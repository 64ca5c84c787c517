/** The log of slow requests. A threshold of a nanosecond makes every request slow. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type ClusterOptions, connect } from 'kvorum';
import pino from 'pino';
import { startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';

const APPLY = 'apply request took too long';
const CALL = 'request stats';
const ALL_SLOW = { warningApplyDurationMs: 1e-6, warningUnaryRequestDurationMs: 1e-6 };

async function startLogged(t: TestContext, options: ClusterOptions) {
  const records: Record<string, unknown>[] = [];
  const write = (line: string): void => {
    const record = JSON.parse(line);
    if (record.msg === APPLY || record.msg === CALL) records.push(record);
  };
  const cluster = await startTestCluster(t, { members: 1, logger: pino({}, { write }), logLevel: 'warn', ...options });
  return { cluster, records };
}

test('a slow range is logged with its keys, limit, sort, counts and client', async t => {
  const { cluster, records } = await startLogged(t, ALL_SLOW);
  for (const key of ['jobs/1', 'jobs/2', 'jobs/3']) await cluster.host.client().put(key, 'SECRET');
  using client = connect({ endpoints: cluster.endpoints, name: 'api' });
  await client.getAll({ prefix: 'jobs/' }, { limit: 2, sortBy: 'modRevision', descending: true });
  await cluster.close();
  const text = 'key:"jobs/" range_end:"jobs0" limit:2 sort_order:DESCEND sort_target:MOD';
  assert.deepEqual(
    records.map(record => [record.msg, record.request ?? record['request content']]),
    [APPLY, CALL].map(message => [message, text]),
  );
  for (const record of records) {
    assert.deepEqual([record['keys read'], record['keys returned'], record['client name']], [3, 2, 'api']);
    assert.match(String(record.remote), /^127\.0\.0\.1:\d+$/);
  }
});

test('the log has neither the value of a slow write nor the password of a slow call', async t => {
  const { cluster, records } = await startLogged(t, { ...ALL_SLOW, bcryptCost: 4 });
  await cluster.client().put('key', 'SECRET');
  await cluster.client().user.add('alice', 'SECRET');
  await cluster.close();
  assert.deepEqual(
    records.map(record => record.request ?? record['response type']),
    ['put:{key:"key" value_size:6}', '/etcdserverpb.KV/Put', '/etcdserverpb.Auth/UserAdd'],
  );
  assert.doesNotMatch(JSON.stringify(records), /SECRET/);
});

test('of many slow calls, a few are logged and the others are counted', async t => {
  const { cluster, records } = await startLogged(t, ALL_SLOW);
  const client = cluster.client();
  await Promise.all(Array.from({ length: 200 }, () => client.put('key', '')));
  await cluster.close();
  const calls = records.filter(({ msg }) => msg === CALL);
  assert.ok(calls.length < 20, `${calls.length} records`);
  assert.equal(
    calls.reduce((sum, { unlogged = 0 }) => sum + 1 + Number(unlogged), 0),
    200,
  );
});

test('the time for which a rule holds a call is not logged', async t => {
  const { cluster, records } = await startLogged(t, ALL_SLOW);
  const rule = cluster.inject({ method: 'Range', hold: true });
  const canceled = new AbortController();
  const read = cluster.client().get('key', { signal: canceled.signal });
  await rule.next();
  canceled.abort();
  await assert.rejects(read);
  await cluster.close();
  assert.deepEqual(records, []);
});

test('a call of the Lock service is not logged', async t => {
  const { cluster, records } = await startLogged(t, ALL_SLOW);
  const { id } = await cluster.host.client().leaseGrant({ ttlSeconds: 60 });
  const body = JSON.stringify({ name: btoa('job'), lease: String(id) });
  assert.equal((await fetch(`${cluster.endpoints[0]}/v3/lock/lock`, { method: 'POST', body })).status, 200);
  await cluster.close();
  assert.deepEqual(records, []);
});

test('the slow revocation of an expired lease is logged, although no client waits for it', async t => {
  const { cluster, records } = await startLogged(t, ALL_SLOW);
  await cluster.host.client().leaseGrant({ ttlSeconds: 5 });
  await cluster.advance({ seconds: 6 });
  await eventually(() => records.some(({ request }) => String(request).startsWith('lease_revoke:{ID:')));
});
