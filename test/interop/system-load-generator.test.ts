/**
 * Checks the load generator's accounting, because a benchmark that counts failures as successes is misleading.
 *
 * The server is node:http2, whose HPACK encoder differs from those of etcd and kvorum.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createSecureServer, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { type TestContext, test } from 'node:test';
import { Histogram } from '../../src/load/histogram.js';
import { keyOf, requestTemplate } from '../../src/load/request-templates.js';
import { createKeyGenerator, runUnaryLoad } from '../../src/load/unary-load.js';
import { certificates } from '../support/certificates.js';
import { decodeMessage } from '../support/messages.js';

type Respond = (stream: ServerHttp2Stream, call: number) => void;

test('the load sends a distinct key in each call, and counts only successes as throughput', async t => {
  // The statuses cover both digit lengths of HPACK's Huffman code.
  const statuses = [0, 0, 3, 14, 0, 9, 16];
  const { endpoint, keys } = await serve(t, respondWith(statuses));
  const result = await put([endpoint], { requests: 700 });
  assert.deepEqual(keys.slice(0, 3), [keyOf(0), keyOf(1), keyOf(2)]);
  assert.equal(new Set(keys).size, 700);
  assert.deepEqual([result.started, result.requests, result.perSecond], [700, 300, 300 / result.seconds]);
  assert.deepEqual(
    result.errors.toSorted((left, right) => left.status - right.status),
    [3, 9, 14, 16].map(status => ({ status, message: `é ${status}%`, count: 100 })),
  );
});

test('the load sends requests larger than the flow-control window completely', async t => {
  const { endpoint, keys } = await serve(t, respondWith([0, 0, 8]), { valueBytes: 300_000 });
  const { requests, errors } = await put([endpoint], { requests: 60 }, 300_000);
  assert.deepEqual([new Set(keys).size, requests, errors[0]?.count], [60, 40, 20]);
});

test('the load ends a call that is rejected before its large request is complete', async t => {
  const { endpoint } = await serve(t, respondWith([8]), { isEarly: true });
  const { requests, errors } = await put([endpoint], { requests: 40 }, 300_000);
  assert.deepEqual([requests, errors.map(({ status, count }) => [status, count])], [0, [[8, 40]]]);
});

test('the calls of a broken connection are errors, and the load continues at the next endpoint', async t => {
  const broken = await serve(t, stream => stream.session?.destroy());
  const working = await serve(t, respondWith([0]));
  const { requests, errors } = await put([broken.endpoint, working.endpoint], { requests: 10, outstanding: 1 });
  assert.deepEqual([requests, errors.map(({ status, count }) => [status, count])], [9, [[14, 1]]]);
  assert.ok(errors[0]?.message.startsWith(`${broken.endpoint}: `));
});

test('every call is an error while no endpoint is reachable', async t => {
  const server = await serve(t, stream => {
    server.close();
    stream.session?.destroy();
  });
  const { requests, errors } = await put([server.endpoint], { requests: 5, outstanding: 1 });
  assert.deepEqual([requests, errors[0]?.count], [0, 4]);
  assert.match(errors[0]?.message ?? '', /ECONNREFUSED/);
});

test('a call without a response is an error after the response timeout', async t => {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, 'now', () => now() + skippedMs);
  const { endpoint } = await serve(t, () => {
    skippedMs += 16_000;
  });
  const { requests, errors } = await put([endpoint], { requests: 1, outstanding: 1 });
  assert.deepEqual([requests, errors.map(({ status, count }) => [status, count])], [0, [[4, 1]]]);
});

test('at a fixed rate, a stall counts for the calls that it kept from being sent', async t => {
  // The only slot is taken for longer than the run, in which 100 calls are due.
  const { endpoint } = await serve(t, (stream, call) => setTimeout(() => respondWith([0])(stream, call), 600));
  const result = await put([endpoint], { rate: 500, seconds: 0.2, outstanding: 1 });
  assert.equal(result.requests + result.unsent, 100);
  assert.ok(result.latencyMs.p50 >= 400, `p50 is ${result.latencyMs.p50} ms`);
  assert.ok((result.gaps[0]?.durationMs ?? 0) >= 500);
});

const hasIpv6 = Object.values(networkInterfaces()).some(list => list?.some(({ address }) => address === '::1'));

test('an https endpoint is verified, and requests have its scheme, its authority and the token', async t => {
  const { ca } = await certificates();
  const { endpoint, heads } = await serve(t, respondWith([0]), { host: hasIpv6 ? '::1' : '127.0.0.1', isSecure: true });
  const tokens = { token: () => 'secret', isExpired: () => false };
  assert.equal((await put([`https://${endpoint}/`], { requests: 2, tls: { ca: ca.cert }, tokens })).requests, 2);
  for (const head of heads)
    assert.deepEqual([head[':scheme'], head[':authority'], head.token], ['https', endpoint, 'secret']);
  const { errors } = await put([`https://${endpoint}`], { requests: 1 });
  assert.match(errors[0]?.message ?? '', /certificate/);
});

test('the load logs in again when its token has expired', async t => {
  const { endpoint, heads } = await serve(t, (stream, call) => respondWith([call === 0 ? 16 : 0])(stream, call));
  let token = 'token 1';
  const isExpired = (): boolean => {
    token = 'token 2';
    return true;
  };
  const tokens = { token: () => token, isExpired };
  assert.equal((await put([endpoint], { requests: 2, outstanding: 1, tokens })).requests, 1);
  assert.deepEqual(
    heads.map(({ token }) => token),
    ['token 1', 'token 2'],
  );
});

test('Histogram reports quantiles to within two percent', () => {
  const histogram = new Histogram();
  for (let i = 1; i <= 100_000; i++) histogram.record(i / 100);
  for (const fraction of [0.001, 0.1, 0.5, 0.9, 0.99, 0.999]) {
    const exact = fraction * 1000;
    const reported = histogram.quantile(fraction);
    assert.ok(reported >= exact && reported <= exact * 1.02, `${fraction}: ${reported} for ${exact}`);
  }
  const { mean, max } = histogram.summary();
  assert.ok(Math.abs(mean - 500.005) < 0.01);
  assert.equal(max, 1000);
});

function put(endpoints: string[], options: Partial<Parameters<typeof runUnaryLoad>[0]>, valueBytes = 256) {
  const templates = [requestTemplate('put', { valueBytes })];
  return runUnaryLoad({
    endpoints,
    templates,
    nextKey: createKeyGenerator('sequential', 1e6),
    outstanding: 20,
    ...options,
  });
}

/** Starts a server that verifies each put and calls `respond`: with `isEarly`, as soon as the request starts. */
async function serve(
  t: TestContext,
  respond: Respond,
  { valueBytes = 256, isEarly = false, isSecure = false, host = '127.0.0.1' } = {},
) {
  const { value: sent } = decodeMessage('PutRequest', requestTemplate('put', { valueBytes }).body.subarray(5));
  const keys: string[] = [];
  const heads: IncomingHttpHeaders[] = [];
  const pem = isSecure ? (await certificates()).of.server : undefined;
  const server = pem === undefined ? createServer() : createSecureServer({ cert: pem.cert, key: pem.key });
  server.on('stream', (stream: ServerHttp2Stream, head: IncomingHttpHeaders) => {
    const chunks: Buffer[] = [];
    heads.push(head);
    stream.on('error', () => {}); // The session was destroyed on purpose.
    if (isEarly) return respond(stream, 0);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('end', () => {
      const { key, value } = decodeMessage('PutRequest', Buffer.concat(chunks).subarray(5));
      assert.deepEqual(value, sent);
      keys.push(String(key));
      respond(stream, keys.length - 1);
    });
  });
  await once(server.listen(0, host), 'listening');
  const close = (): void => void server.close();
  t.after(close);
  const { port } = server.address() as AddressInfo;
  return { endpoint: `${host.includes(':') ? `[${host}]` : host}:${port}`, keys, heads, close };
}

/** Responds with `statuses` round-robin. The message is percent-encoded. */
function respondWith(statuses: readonly number[]): Respond {
  return (stream, call) => {
    const status = statuses[call % statuses.length]!;
    const trailers = { 'grpc-status': String(status), 'grpc-message': `%C3%A9 ${status}%25` };
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers(trailers));
    stream.end(Buffer.from([0, 0, 0, 0, 0]));
  };
}
