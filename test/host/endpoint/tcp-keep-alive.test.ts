/**
 * Compares the TCP keepalive delay of every kvorum port with etcd's. Linux reports which timer runs on each end of a
 * connection.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { startCluster } from 'kvorum';
import { requireEtcd } from '../../support/etcd.js';
import { requireFile } from '../../support/peers.js';
import { startSubject } from '../../support/subject.js';

const TABLE = '/proc/net/tcp';
/** Linux's codes for a connection's timers, and their unit. */
const TIMERS = { none: '00', keepAlive: '02' } as const;
const TICKS_PER_SECOND = 100;

/** Returns the seconds until the server sends a keepalive probe, or undefined if keepalive is off. */
async function secondsToKeepAlive(serverPort: number, clientPort: number): Promise<number | undefined> {
  const [local, remote] = [serverPort, clientPort].map(port => `:${port.toString(16).toUpperCase().padStart(4, '0')}`);
  for (;;) {
    for (const line of readFileSync(TABLE, 'latin1').split('\n')) {
      const [, from = '', to = '', , , timer = ''] = line.trim().split(/\s+/);
      if (!from.endsWith(local as string) || !to.endsWith(remote as string)) continue;
      const [kind, ticks = ''] = timer.split(':');
      if (kind === TIMERS.none) return undefined;
      if (kind === TIMERS.keepAlive) return Number.parseInt(ticks, 16) / TICKS_PER_SECOND;
    }
    await nextRound(); // what was sent last is not acknowledged yet
  }
}

async function keepAliveOf(t: TestContext, url: string): Promise<number | undefined> {
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const request = get(`${url}/health`, { agent });
  const [socket] = (await once(request, 'socket')) as [Socket];
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  await text(response);
  return secondsToKeepAlive(Number(new URL(url).port), socket.localPort as number);
}

test('every port uses the same TCP keepalive delay as etcd', async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  if (!requireFile(t, TABLE)) return;
  const etcd = await startSubject('etcd-3.4', { members: 1 });
  t.after(() => etcd.stop());
  const expected = await keepAliveOf(t, `http://${etcd.endpoints[0]}`);
  assert.ok(expected !== undefined && expected > 20 && expected <= 30, `${expected} s`);
  const listenClientUrls = ['http://127.0.0.1:0', 'http://127.0.0.1:0'];
  const initialMembers = [{ name: 'm1', peerUrls: ['http://127.0.0.1:2380'], listenClientUrls }];
  const listenMetricsUrls = ['http://127.0.0.1:0'];
  await using cluster = await startCluster({ initialMembers, listenMetricsUrls, logLevel: 'silent' });
  const [member] = await cluster.client().memberList();
  const urls = [...(member?.clientUrls ?? []), cluster.members[0]?.metricsUrl as string];
  assert.equal(urls.length, 3);
  for (const url of urls) {
    const seconds = await keepAliveOf(t, url);
    assert.ok(seconds !== undefined && seconds > 20 && seconds <= 30, `${url}: ${seconds} s`);
  }
});
