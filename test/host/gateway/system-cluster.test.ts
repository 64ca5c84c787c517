/** The gateway of a real member. long-etcd.test.ts compares it with etcd's. */
import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { startSharedCluster } from '../intercept/support.js';
import { type Gateway, type Json, key, lines, put, send, url } from './requests.js';
import { checkInvalidation, denial, firstFrames, noUser, unknownToken } from './websocket-auth.js';

const cluster = await startSharedCluster();
const own: Gateway = { endpoints: cluster.endpoints.map(endpoint => new URL(endpoint).host) };

describe('the gateway of a cluster', () => {
  it('serves HashKV, Alarm and MemberList', async () => {
    const hash = await send(own, '/v3/maintenance/hashkv', {});
    assert.equal(hash.status, 200);
    assert.equal(typeof hash.body.hash, 'number');
    assert.deepEqual(Object.keys((await send(own, '/v3/maintenance/alarm', { action: 'GET' })).body), ['header']);
    const raised = await send(own, '/v3/maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: '5' });
    assert.deepEqual(raised.body.alarms, [{ memberID: '5', alarm: 'NOSPACE' }]);
    const health = await fetch(url(own, '/health'));
    assert.deepEqual([health.status, await health.text()], [503, '{"health":"false","reason":"ALARM NOSPACE"}\n']);
    await send(own, '/v3/maintenance/alarm', { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: '5' });
    assert.equal((await fetch(url(own, '/health'))).status, 200);
    const { members } = (await send(own, '/v3/cluster/member/list', {})).body as { members: Json[] };
    assert.ok(members.some(({ name }) => name === 'm1'));
  });

  it('creates a watch, requests progress and cancels on one request stream', async () => {
    const requests = [
      `{"create_request":{"key":"${key('w')}","watch_id":"9"}}`,
      '{"progress_request":{}}',
      '{"cancel_request":{"watch_id":9}}',
    ];
    const [created, progress, cancelled] = (await lines(own, '/v3/watch', requests.join('\n'), 3)) as {
      result: Json;
    }[];
    assert.deepEqual([created?.result.created, created?.result.watch_id], [true, '9']);
    assert.deepEqual([progress?.result.watch_id, progress?.result.events], ['-1', undefined]);
    assert.deepEqual([cancelled?.result.canceled, cancelled?.result.watch_id], [true, '9']);
  });

  it('streams events until the client disconnects', async () => {
    const events = lines(own, '/v3/watch', `{"create_request":{"key":"${key('live')}"}}`, 4);
    // The first events may be missed if the watch does not exist yet, which does not matter here.
    const writing = new AbortController();
    const write = async (): Promise<void> => {
      for (let at = 0; !writing.signal.aborted; at++) {
        if (at % 2 === 0) await send(own, ...put('live', String(at)));
        else await send(own, '/v3/kv/deleterange', { key: key('live') });
      }
    };
    const written = write();
    const [created, ...rest] = (await events) as { result: Json }[];
    writing.abort();
    await written;
    assert.equal(created?.result.created, true);
    const types = rest.flatMap(line => (line.result.events as Json[]).map(event => event.type ?? 'PUT'));
    assert.ok(
      types.every((type, at) => at === 0 || type !== types[at - 1]),
      types.join(' '),
    );
  });

  it('keeps leases alive', async () => {
    await send(own, '/v3/lease/grant', { ID: 5, TTL: 60 });
    const [alive] = (await lines(own, '/v3/lease/keepalive', '{"ID":5}', 1)) as { result: Json }[];
    assert.deepEqual([alive?.result.ID, alive?.result.TTL], ['5', '60']);
    const [gone] = (await lines(own, '/v3/lease/keepalive', '{"ID":6}', 1)) as { result: Json }[];
    assert.deepEqual([gone?.result.ID, gone?.result.TTL], ['6', undefined]);
  });
});

test('a token in the subprotocols of a websocket identifies the user', async t => {
  const { endpoints } = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const secured = { endpoints: endpoints.map(endpoint => new URL(endpoint).host) };
  assert.deepEqual(await firstFrames(secured), {
    'her own keys': { created: true },
    'other keys': denial('rpc error: code = PermissionDenied desc = etcdserver: permission denied'),
    'no token': noUser,
    'an unknown token': unknownToken,
    'a cookie': noUser,
  });
  await checkInvalidation(secured);
});
