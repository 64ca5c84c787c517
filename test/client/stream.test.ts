/** The pagination of `client.stream` on a server that has no RangeStream RPC. */
import assert from 'node:assert/strict';
import { constants } from 'node:http2';
import { test } from 'node:test';
import { EtcdError } from '../../src/client/channel.js';
import { createClient } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { mayLackRangeStream } from '../../src/client/kv/range-chunks.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { decode, encode } from '../../src/wire/schema.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { type Handler, respondWith, serve } from './scripted-server.js';

test('pages grow until they have 4 MiB or 10,000 keys', async () => {
  for (const [bytesPerKey, expected] of [
    [1, 10_000],
    [100_000, 80],
  ] as const) {
    const limits: number[] = [];
    const client = createClient({
      stream(_method, listener) {
        queueMicrotask(() => listener.end(new EtcdError(GrpcCode.Unimplemented, 'unknown method')));
        return { send() {}, halfClose() {}, cancel() {}, pause() {}, resume() {} };
      },
      async unary(_method, request) {
        const limit = Number(decode('etcdserverpb.RangeRequest', request).limit);
        // One pair has the size of the entire page. The last pair is the first of the next page.
        const pair = { key: Uint8Array.of(1) };
        const kvs = [pair, { ...pair, value: new Uint8Array(limit * bytesPerKey) }, pair];
        return encode('etcdserverpb.RangeResponse', { kvs, more: limits.push(limit) < 13 });
      },
    });
    for await (const _ of client.stream({ prefix: '' }));
    assert.deepEqual(limits.slice(-2), [expected, expected]);
  }
});

test('stream falls back to pagination if a proxy resets the RangeStream call', async t => {
  const reset: Handler = stream => stream.close(constants.NGHTTP2_INTERNAL_ERROR);
  const page = respondWith(encode('etcdserverpb.RangeResponse', { kvs: [{ key: Buffer.from('a') }] }));
  // If the reset is late, a health check precedes the page. That is a Range request too.
  const port = await serve(t, reset, page, page);
  using client = connect({ endpoints: `127.0.0.1:${port}`, connectTimeoutMs: HANG_TIMEOUT_MS });
  assert.equal((await client.stream({ prefix: '' }).next()).value?.key, 'a');
});

test("a server's Unimplemented starts the pagination, and a signal's reason with the same code does not", () => {
  const errors = [new EtcdError(GrpcCode.Unimplemented, ''), { code: GrpcCode.Unimplemented }, null];
  assert.deepEqual(errors.map(mayLackRangeStream), [true, false, false]);
});
