/** The quota for requests with very large heads. long-peers.test.ts compares the limit of one request with etcd's. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { ThrottledSocket } from '../../src/http2/throttled-socket.js';
import { connectedPair } from './socket-pair.js';

test('large heads share a process-wide quota, and small heads are exempt', async t => {
  const partialHead = Buffer.from(`GET / HTTP/1.1\r\nCookie: ${'x'.repeat(1_000_000)}`);
  const greedy = await Promise.all(
    Array.from({ length: 70 }, async () => {
      const { client, socket } = await connectedPair(t);
      const throttled = new ThrottledSocket(socket);
      throttled.resume();
      client.write(partialHead);
      const rejection = once(client, 'data').then(([data]) => String(data));
      return { client, throttled, rejection };
    }),
  );
  const rejected = await Promise.race(greedy.map(({ rejection }) => rejection));
  assert.match(rejected, /^HTTP\/1\.1 503 /);
  const { client, socket } = await connectedPair(t);
  const throttled = new ThrottledSocket(socket);
  client.write('GET / HTTP/1.1\r\n\r\n');
  assert.equal(String((await once(throttled, 'data'))[0]), 'GET / HTTP/1.1\r\n\r\n');
  for (const each of greedy) each.throttled.destroy();
});

test('the metrics port applies the same quota to large heads', async () => {
  const listenMetricsUrls = ['http://127.0.0.1:0'];
  await using cluster = await startCluster({ members: 1, listenMetricsUrls, logLevel: 'silent' });
  const { hostname, port, host } = new URL(cluster.members[0]?.metricsUrl as string);
  const greedy = Array.from({ length: 70 }, () => connectTcp(Number(port), hostname).on('error', () => undefined));
  const rejections = greedy.map(async socket => {
    socket.write(`GET /metrics HTTP/1.1\r\nCookie: ${'x'.repeat(1_000_000)}`);
    return String((await once(socket, 'data'))[0]);
  });
  assert.match(await Promise.any(rejections), /^HTTP\/1\.1 503 /);
  const response = await fetch(`http://${host}/health`);
  assert.equal(response.status, 200);
  for (const socket of greedy) socket.destroy();
});
