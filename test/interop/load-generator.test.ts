/**
 * Checks the load generator's accounting, because a benchmark that counts failures as successes is misleading.
 *
 * The server is node:http2, whose HPACK encoder differs from those of etcd and kvorum.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import { test } from 'node:test';
import { LoadConnection } from '../../src/load/connection.js';
import { Histogram } from '../../src/load/histogram.js';
import { keyOf, requestTemplate } from '../../src/load/request-templates.js';
import { decodeMessage } from '../support/messages.js';

interface Run {
  readonly counts: Map<number, number>;
  readonly keys: string[];
  readonly calls: number;
}

test('LoadConnection sends a distinct key in each call and counts responses by grpc-status', async () => {
  // The statuses cover both digit lengths of HPACK's Huffman code, and each response has a different message.
  const statuses = [0, 0, 3, 14, 0, 9, 16];
  const { counts, keys, calls } = await generate(statuses, statuses.length * 100);
  assert.deepEqual(keys.slice(0, 3), [keyOf(0), keyOf(1), keyOf(2)]);
  assert.equal(new Set(keys).size, calls);
  const expected = new Map<number, number>();
  for (let call = 0; call < calls; call++) {
    const status = statuses[call % statuses.length]!;
    expected.set(status, (expected.get(status) ?? 0) + 1);
  }
  assert.deepEqual(counts, expected);
});

test('LoadConnection sends requests larger than the flow-control window completely', async () => {
  const statuses = [0, 0, 8];
  const { counts, keys, calls } = await generate(statuses, 60, respondWith(statuses), 300_000);
  assert.equal(new Set(keys).size, calls);
  assert.equal((counts.get(0) ?? 0) + (counts.get(8) ?? 0), calls);
});

test('LoadConnection ends a call that is rejected before its large request is complete', async () => {
  const rejectEarly = respondWith([8]);
  const { counts, calls } = await generate([8], 40, undefined, 300_000, rejectEarly);
  assert.deepEqual([...counts], [[8, calls]]);
});

test('LoadConnection reports a failed connection', async () => {
  await assert.rejects(
    generate([0], 10, stream => stream.session?.destroy()),
    /^Error: 127\.0\.0\.1:\d+: /,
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

/** Sends puts until `calls` have ended. By default, the server responds with `statuses` round-robin. */
async function generate(
  statuses: readonly number[],
  calls: number,
  respond: (stream: ServerHttp2Stream, call: number) => void = respondWith(statuses),
  valueBytes = 256,
  /** If set, responds as soon as the request starts. */
  respondEarly?: (stream: ServerHttp2Stream, call: number) => void,
): Promise<Run> {
  const template = requestTemplate('put', { valueBytes });
  const { value: sent } = decodeMessage('PutRequest', template.body.subarray(5));
  const keys: string[] = [];
  const counts = new Map<number, number>();
  const server = createServer();
  server.on('stream', stream => {
    const chunks: Buffer[] = [];
    stream.on('error', () => {}); // The session was destroyed on purpose.
    if (respondEarly !== undefined) return respondEarly(stream, 0);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('end', () => {
      const { key, value } = decodeMessage('PutRequest', Buffer.concat(chunks).subarray(5));
      assert.deepEqual(value, sent);
      keys.push(String(key));
      respond(stream, keys.length - 1);
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as { port: number };
  let ended = 0;
  let nextKey = 0;
  let close = () => {};
  try {
    await new Promise<void>((resolve, reject) => {
      const opened = LoadConnection.open({
        endpoint: `127.0.0.1:${port}`,
        templates: [template],
        nextKey: () => nextKey++,
        finished: status => {
          counts.set(status, (counts.get(status) ?? 0) + 1);
          ended++;
          if (ended === calls) void opened.then(connection => connection.drain()).then(resolve);
        },
        failed: reject,
      });
      opened.then(connection => {
        connection.run(20);
        close = () => connection.close();
      }, reject);
    });
  } finally {
    close();
    server.close();
  }
  return { counts, keys, calls: ended };
}

function respondWith(statuses: readonly number[]) {
  return (stream: ServerHttp2Stream, call: number) => {
    const status = statuses[call % statuses.length]!;
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': String(status), 'grpc-message': `${call}` }));
    stream.end(Buffer.from([0, 0, 0, 0, 0]));
  };
}
