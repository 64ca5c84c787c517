/** Large responses are encoded in chunks, with other calls served in between. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.js';
import { serveGateway } from '../../../src/host/gateway/gateway.js';
import { messageToJson, messageToJsonChunks } from '../../../src/host/gateway/json.js';
import type { Call, CallListener } from '../../../src/host/grpc/call.js';
import { METHODS } from '../../../src/wire/methods.js';
import { decode, encode, isMessageName } from '../../../src/wire/schema.js';
import { eventually } from '../../support/wait.js';
import { randomMessage } from '../../wire/random-message.js';
import { FakeExchange } from './fake-exchange.js';

const RANGE = 'etcdserverpb.RangeResponse';

function rangeOf(keys: number, valueBytes: number): Uint8Array {
  const value = Buffer.alloc(valueBytes, 'v');
  const kvs = Array.from({ length: keys }, (_, at) => ({ key: Buffer.from(`key-${at}`), value, version: BigInt(at) }));
  return encode(RANGE, { header: { revision: 7n }, kvs, more: true, count: BigInt(keys) });
}

it('chunked JSON encoding equals one-shot encoding for every response type', () => {
  const prng = new Prng(1);
  for (const { response } of METHODS) {
    if (!isMessageName(response)) continue;
    for (let round = 0; round < 10; round += 1) {
      const bytes: Uint8Array = encode(response, randomMessage(prng, response, 3) as object);
      assert.equal([...messageToJsonChunks(response, bytes)].join(''), messageToJson(response, bytes), response);
    }
  }
  for (const bytes of [rangeOf(0, 0), rangeOf(1, 0), rangeOf(5_000, 100), encode(RANGE, {})]) {
    assert.equal([...messageToJsonChunks(RANGE, bytes)].join(''), messageToJson(RANGE, bytes));
  }
});

it('a non-contiguous list is encoded in one chunk', () => {
  const [one, other] = [rangeOf(3, 10), rangeOf(2, 10)];
  const bytes = Buffer.concat([one, other]);
  assert.deepEqual([...messageToJsonChunks(RANGE, bytes)], [messageToJson(RANGE, bytes)]);
});

/** Sends a request whose response is `message`. */
function send(message: Uint8Array, path = '/v3/kv/range'): FakeExchange {
  const service = (call: Call): CallListener => ({
    message() {},
    halfClose: () => call.reply(message),
    cancel() {},
  });
  const exchange = new FakeExchange();
  serveGateway({ service, receiveBytesMax: 1_000 }, exchange, path);
  exchange.send('{"key":"AA=="}');
  exchange.body.end();
  return exchange;
}

it('another call is served between the chunks of a large response', async () => {
  const large = rangeOf(10_000, 100);
  const copy = large.slice();
  const exchange = send(large);
  large.fill(0);
  const small = send(rangeOf(1, 1));
  assert.deepEqual(small.actions, ['respond 200', 'release']);
  assert.equal(exchange.actions.includes('end'), false, 'the large response is not complete');
  await eventually(
    () => exchange.actions.at(-1),
    action => action === 'release',
  );
  const [begun, ...chunks] = exchange.actions.slice(0, -2);
  assert.equal(begun, 'begin 200');
  assert.ok(chunks.length > 10 && chunks.every(part => part.length < 2 ** 17), `${chunks.length} chunks`);
  assert.equal(chunks.join(''), messageToJson(RANGE, copy));
  assert.deepEqual(exchange.actions.slice(-2), ['end', 'release']);
});

it('a disconnect stops the encoding of a large response', async () => {
  const exchange = send(rangeOf(10_000, 100));
  const { length } = exchange.actions;
  exchange.body.gone('client');
  for (let round = 0; round < 10; round += 1) await nextRound();
  assert.deepEqual(exchange.actions.slice(length), ['release']);
});

it('a range in a nested transaction is encoded in chunks', () => {
  const name = 'etcdserverpb.TxnResponse';
  const range = { response_range: decode(RANGE, rangeOf(5_000, 100)) };
  const bytes = encode(name, { succeeded: true, responses: [range, { response_txn: { responses: [range, {}] } }] });
  const chunks = [...messageToJsonChunks(name, bytes)];
  assert.ok(chunks.every(({ length }) => length < 2 ** 17));
  assert.equal(chunks.join(''), messageToJson(name, bytes));
});

it('the encoding of a large response waits for a client that does not read', async t => {
  const write = t.mock.method(FakeExchange.prototype, 'write', () => false);
  const exchange = send(rangeOf(10_000, 100));
  for (let round = 0; round < 10; round += 1) await nextRound();
  assert.equal(write.mock.callCount(), 1);
  write.mock.restore();
  exchange.body.drain();
  await eventually(() => exchange.actions.includes('end'));
});

it('a response that exceeds the longest string fails only its call', t => {
  const { toString: convert } = Buffer.prototype;
  t.mock.method(Buffer.prototype, 'toString', function (this: Buffer, encoding?: BufferEncoding) {
    return encoding === 'base64' ? 'x'.repeat(2 ** 30) : convert.call(this, encoding);
  });
  const event = encode('etcdserverpb.WatchResponse', { events: [{ kv: { key: Buffer.from('k') } }] });
  assert.deepEqual(send(event, '/v3/watch').actions, ['respond 429', 'release']);
  assert.deepEqual(send(rangeOf(1, 1)).actions, ['respond 429', 'release']);
  assert.deepEqual(send(rangeOf(10_000, 100)).actions.slice(0, 3), ['begin 200', 'abort', 'release']);
});
