/**
 * Request body timeouts, with a fake exchange and a mock clock.
 */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, it, mock, type TestContext } from 'node:test';
import { BODY_TIMEOUT_MS, discardBody } from '../../../src/host/gateway/exchange.js';
import { serveGateway } from '../../../src/host/gateway/gateway.js';
import type { Call, CallListener } from '../../../src/host/grpc/call.js';
import { encode } from '../../../src/wire/schema.js';
import { followGlobalTimers } from '../../support/mock-clock.js';
import { FakeExchange } from './fake-exchange.js';

let events: string[] = [];
let call: Call | undefined;
beforeEach(t => {
  followGlobalTimers(t as TestContext);
  events = [];
  call = undefined;
  mock.timers.enable({ apis: ['setTimeout'] });
});
afterEach(() => mock.timers.reset());

/** A service that records events and never responds. Canceled calls end immediately. */
function service(opened: Call): CallListener {
  call = opened;
  return {
    message: () => void events.push('message'),
    halfClose: () => void events.push('half-close'),
    cancel: reason => {
      events.push(`cancel ${reason}`);
      opened.end(1, '');
    },
  };
}

function begin(path: string): FakeExchange {
  const exchange = new FakeExchange();
  serveGateway({ service, receiveBytesMax: 1_000 }, exchange, path);
  return exchange;
}

const JUST_BEFORE = BODY_TIMEOUT_MS - 1;

it('a unary call fails with 504 if its body times out', () => {
  const exchange = begin('/v3/kv/put');
  exchange.send('{"key":');
  mock.timers.tick(JUST_BEFORE);
  assert.deepEqual(exchange.actions, []);
  mock.timers.tick(1);
  assert.deepEqual(exchange.actions, ['respond 504', 'release', 'abort']);
  assert.deepEqual(events, []);
});

it('a unary call has no timeout after its message, but the rest of its body does', () => {
  const exchange = begin('/v3/lock/lock');
  exchange.send('{} ');
  mock.timers.tick(10 * BODY_TIMEOUT_MS);
  assert.deepEqual([events, exchange.actions], [['message', 'half-close'], []]);
  call?.reply(encode('v3lockpb.LockResponse', {}));
  assert.deepEqual(exchange.actions, ['respond 200', 'release']);
  mock.timers.tick(BODY_TIMEOUT_MS);
  assert.deepEqual(exchange.actions, ['respond 200', 'release', 'abort']);
});

it('a stream may be idle between objects, but not before the first or within one', () => {
  const silent = begin('/v3/watch');
  silent.send('  ');
  mock.timers.tick(BODY_TIMEOUT_MS);
  assert.deepEqual(silent.actions, ['respond 504', 'release', 'abort']);
  assert.deepEqual(events.splice(0), ['cancel protocol']);

  const exchange = begin('/v3/watch');
  exchange.send('{"progress_request":{}}');
  mock.timers.tick(10 * BODY_TIMEOUT_MS);
  call?.sendMessage(encode('etcdserverpb.WatchResponse', { created: true }));
  exchange.send('{"progress_request":');
  mock.timers.tick(JUST_BEFORE);
  exchange.send('{}} {"progress');
  mock.timers.tick(JUST_BEFORE);
  assert.deepEqual(events, ['message', 'message']);
  mock.timers.tick(1);
  assert.deepEqual(exchange.actions.slice(0, 2), ['begin 200', '{"result":{"created":true}}']);
  assert.deepEqual(exchange.actions.slice(3), ['end', 'release', 'abort']);
  assert.deepEqual(events, ['message', 'message', 'cancel protocol']);
});

it('no timer is left once the response and the body are complete', () => {
  const exchange = begin('/v3/kv/put');
  exchange.send('{}');
  exchange.body.end();
  call?.end(5, 'no');
  call?.end(5, 'no');
  mock.timers.tick(10 * BODY_TIMEOUT_MS);
  assert.deepEqual(exchange.actions, ['respond 404', 'release']);
});

it('a disconnect cancels the call once and releases the exchange when the service stops', () => {
  const exchange = begin('/v3/kv/put');
  exchange.send('{}');
  exchange.body.gone('client');
  exchange.body.gone('client');
  mock.timers.tick(10 * BODY_TIMEOUT_MS);
  assert.deepEqual([events, exchange.actions], [['message', 'half-close', 'cancel client'], ['release']]);
  assert.equal(call?.sendMessage(new Uint8Array()), false);
});

it('a client with too much unsent data is disconnected', () => {
  const exchange = begin('/v3/watch');
  exchange.unsentBytes = 17 * 1024 * 1024;
  assert.equal(call?.sendMessage(new Uint8Array()), false);
  assert.deepEqual([events, exchange.actions], [['cancel slow-reader'], ['abort', 'release']]);
});

it('discardBody reads an unused body until the timeout', () => {
  const exchange = new FakeExchange();
  discardBody(exchange);
  exchange.send('abc');
  mock.timers.tick(JUST_BEFORE);
  assert.deepEqual(exchange.actions, []);
  mock.timers.tick(1);
  assert.deepEqual(exchange.actions, ['abort', 'release']);
  const complete = new FakeExchange();
  discardBody(complete);
  complete.body.end();
  mock.timers.tick(BODY_TIMEOUT_MS);
  assert.deepEqual(complete.actions, ['release']);
});
