/** The ports of a stopped member are reserved against clusters that look for free ones. */
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { connect } from 'node:net';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { listenAt } from '../../../src/host/endpoint/listening.js';
import { freePorts, reservePort } from '../../../src/host/endpoint/ports.js';

async function isReserved(port: number): Promise<boolean> {
  const reservation = await reservePort(port);
  reservation?.release();
  return reservation === undefined;
}

for (const end of ['kill', 'stop'] as const) {
  test(`after ${end}() a member's ports refuse clients, and are reserved until the cluster closes`, async () => {
    await using cluster = await startCluster({ members: 1, listenMetricsUrls: ['http://127.0.0.1:0'] });
    const member = cluster.members[0]!;
    const ports = [member.endpoint, member.metricsUrl!].map(url => Number(new URL(url).port));
    await member[end]();
    assert.deepEqual(await Promise.all(ports.map(isReserved)), [true, true]);
    await assert.rejects(once(connect(ports[0]!, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' });
    await member.start();
    await cluster.client().put('back', 'again');
    await cluster.close();
    assert.deepEqual(await Promise.all(ports.map(isReserved)), [false, false]);
  });
}

test('port selection skips a reserved port', async t => {
  const [reserved = 0] = await freePorts(1);
  const { mock } = t.mock.method(crypto, 'randomInt');
  syncBuiltinESMExports();
  mock.mockImplementationOnce(() => reserved);
  assert.notDeepEqual(await freePorts(1), [reserved]);
  mock.mockImplementationOnce(() => reserved);
  const tried: unknown[] = [];
  const address = { host: '127.0.0.1', port: 0, secure: false };
  await listenAt(address, 'listenClientUrls', async (_, port) => void tried.push(port));
  assert.deepEqual([tried.length, tried.includes(reserved)], [1, false]);
  assert.equal(mock.calls.filter(({ result }) => (result as unknown) === reserved).length, 2);
});
