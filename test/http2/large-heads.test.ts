/**
 * Requests with very large cookies over HTTP/1.1 and HTTP/2, compared with a real etcd. abuse.test.ts covers the limit
 * on concurrent ones.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { ThrottledSocket } from '../../src/http2/throttled-socket.js';
import { prefixed } from '../host/abuse/attacker.js';
import { requireEtcd } from '../support/etcd.js';
import { encodeMessage } from '../support/messages.js';
import { startSubjects } from '../support/subject.js';
import { connectedPair } from './socket-pair.js';

const cookieOf = (bytes: number): string => `session=${'x'.repeat(bytes)}`;

async function statusOverHttp1(endpoint: string, cookie: string): Promise<number | undefined> {
  const request = get(`http://${endpoint}/version`, { headers: { cookie }, agent: false });
  request.on('error', () => undefined); // the server closes while the head is still being sent
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  await text(response).catch(() => undefined);
  return response.statusCode;
}

/** Returns the gRPC status of a Range call. */
async function statusOverHttp2(endpoint: string, cookie: string): Promise<unknown> {
  const session = connect(`http://${endpoint}`, { maxSendHeaderBlockLength: 2 ** 21 });
  const fields = { ':method': 'POST', ':path': '/etcdserverpb.KV/Range', 'content-type': 'application/grpc' };
  const stream = session.request({ ...fields, te: 'trailers', cookie });
  const trailers = once(stream, 'trailers') as Promise<[IncomingHttpHeaders]>;
  stream.end(prefixed(encodeMessage('RangeRequest', { key: Buffer.from('k') })));
  stream.resume();
  const status = (await trailers)[0]['grpc-status'];
  session.close();
  return status;
}

test('request heads of up to 1 MB are accepted, as in etcd', async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  const subjects = await startSubjects(['etcd-3.4', 'kvorum'], { members: 1 });
  t.after(() => Promise.all(subjects.map(subject => subject.stop())));
  for (const { name, endpoints } of subjects) {
    const endpoint = endpoints[0] as string;
    assert.equal(await statusOverHttp1(endpoint, cookieOf(20_000)), 200, name);
    assert.equal(await statusOverHttp1(endpoint, cookieOf(1_000_000)), 200, name);
    assert.equal(await statusOverHttp1(endpoint, cookieOf(1_100_000)), 431, name);
    assert.equal(await statusOverHttp2(endpoint, cookieOf(20_000)), '0', name);
    assert.equal(await statusOverHttp2(endpoint, cookieOf(1_000_000)), '0', name);
  }
});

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
