import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { EtcdError } from '../../src/client/channel.js';
import { ClosedError } from '../../src/client/errors.js';
import { LeaseKeeper } from '../../src/client/lease/keep-alive.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { followGlobalTimers } from '../support/mock-clock.js';
import { ScriptedChannel, type ScriptedStream } from './scripted-channel.js';

const UNAVAILABLE = new EtcdError(GrpcCode.Unavailable, 'gone');

/** Creates a LeaseKeeper with a scripted channel and a mock clock. */
function start(context: TestContext) {
  let nowMs = 1_000;
  let wallMs = 1_000_000;
  followGlobalTimers(context);
  context.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  context.mock.method(performance, 'now', () => nowMs);
  context.mock.method(Date, 'now', () => wallMs);
  const channel = new ScriptedChannel();
  const keeper = new LeaseKeeper(channel);
  const lost: string[] = [];
  return {
    channel,
    keeper,
    lost,
    /** Starts keeping a lease alive, responds to its immediate first renewal, and clears the recorded requests. */
    keep: (id: bigint, ttlSeconds: number) => {
      keeper.keep({ id, lost: reason => lost.push(`${id} ${reason}`) }, ttlSeconds, nowMs);
      const stream = channel.streams[0]!;
      assert.deepEqual(requestedIds(stream), [id]);
      respond(stream, id, ttlSeconds);
      stream.requests.length = 0;
    },
    advance: (ms: number) => {
      for (let i = 0; i < ms; i += 100) {
        nowMs += 100;
        wallMs += 100;
        context.mock.timers.tick(100);
      }
    },
    /** Moves only the wall clock, as a suspension does. */
    suspend: (ms: number) => {
      wallMs += ms;
    },
  };
}

function requestedIds(stream: ScriptedStream | undefined): bigint[] {
  return stream?.sent('etcdserverpb.LeaseKeepAliveRequest').map(({ ID }) => ID) ?? [];
}

function releasedIds(stream: ScriptedStream): bigint[] {
  return stream.sent('kvorumpb.LeaseKeepAliveRequest').flatMap(({ released }) => (released === 0n ? [] : released));
}

function respond(stream: ScriptedStream, id: bigint, ttlSeconds: number): void {
  stream.respond('etcdserverpb.LeaseKeepAliveResponse', { ID: id, TTL: ttlSeconds });
}

test('LeaseKeeper renews all leases on one stream three times per TTL until they are dropped', context => {
  const { channel, keeper, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 18);
  advance(2_900);
  assert.deepEqual(requestedIds(channel.streams[0]), []);
  for (let i = 0; i < 6; i++) {
    const stream = channel.streams[0]!;
    const before = stream.requests.length;
    advance(i === 0 ? 100 : 3_000);
    for (const id of requestedIds(stream).slice(before)) respond(stream, id, 9 * Number(id));
  }
  assert.equal(channel.streams.length, 1);
  assert.equal(channel.streams[0]?.options.requireLeader, true);
  assert.equal(requestedIds(channel.streams[0]).filter(id => id === 1n).length, 6);
  assert.equal(requestedIds(channel.streams[0]).filter(id => id === 2n).length, 3);
  keeper.drop(1n);
  assert.equal(channel.streams[0]?.canceled, false);
  keeper.drop(2n);
  assert.equal(channel.streams[0]?.canceled, true);
  advance(60_000);
  assert.deepEqual(lost, []);
});

test('LeaseKeeper counts the TTL from the renewal request, not from its response', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  advance(3_000);
  advance(2_900);
  respond(channel.streams[0]!, 1n, 9);
  // Requested at 3 s and confirmed at 5.9 s: the lease is valid until 12 s, despite later requests.
  advance(6_000);
  assert.deepEqual(lost, []);
  advance(200);
  assert.deepEqual(lost, ['1 it could not be renewed in time']);
});

test('LeaseKeeper fails over once for all leases, and keeps the stream that responds first', context => {
  const { channel, lost, keep, advance } = start(context);
  const ids = [1n, 2n, 3n];
  for (const id of ids) {
    keep(id, 9);
    advance(300);
  }
  // The first renewal is sent at 3 s, and a sixth of the TTL passes without a response.
  advance(3_500);
  assert.equal(channel.streams.length, 1);
  advance(1_500);
  assert.deepEqual(
    channel.streams.map(({ options, canceled }) => [options.failover, canceled]),
    [
      [false, false],
      [true, false],
    ],
  );
  assert.deepEqual(requestedIds(channel.streams[1]), ids);
  for (const id of ids) respond(channel.streams[1]!, id, 9);
  assert.equal(channel.streams[0]?.canceled, true);
  // The renewals of the new stream were sent at 4.5 s.
  advance(7_400);
  assert.deepEqual(lost, []);
  advance(300);
  assert.equal(lost.length, 3);
});

test('LeaseKeeper keeps a lease over a link whose round trip takes 60% of the TTL, with one stream', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  const sentAtMs = new Map<ScriptedStream, number[]>();
  let streamsAfterFirstResponses = 0;
  for (let nowMs = 100; nowMs <= 60_000; nowMs += 100) {
    advance(100);
    for (const stream of channel.streams) {
      const times = [...(sentAtMs.get(stream) ?? []), ...stream.requests.splice(0).map(() => nowMs)];
      sentAtMs.set(stream, times);
      for (; !stream.canceled && times[0]! + 5_400 <= nowMs; times.shift()) respond(stream, 1n, 9);
    }
    if (nowMs === 15_000) streamsAfterFirstResponses = channel.streams.length;
  }
  assert.deepEqual(lost, []);
  assert.equal(channel.streams.length, streamsAfterFirstResponses);
  assert.equal(channel.streams.filter(stream => !stream.canceled).length, 1);
});

test('LeaseKeeper does not fail over a second time if calls have already left its endpoint', context => {
  const { channel, keep, advance } = start(context);
  keep(1n, 9);
  channel.streams[0]!.isCurrent = false;
  advance(4_500);
  assert.equal(channel.streams[1]?.options.failover, false);
});

test('LeaseKeeper reopens an ended stream after a backoff', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  advance(3_000);
  channel.streams[0]?.listener.end(UNAVAILABLE);
  assert.equal(channel.streams.length, 1);
  advance(100);
  assert.deepEqual(requestedIds(channel.streams[1]), [1n]);
  respond(channel.streams[1]!, 1n, 9);
  channel.streams[1]?.listener.end(undefined);
  advance(100);
  assert.deepEqual(requestedIds(channel.streams[2]), [1n]);
  assert.deepEqual(lost, []);
});

test('LeaseKeeper reports a loss immediately if the server lacks the lease or the client is closed', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 9);
  keep(3n, 9);
  advance(3_000);
  respond(channel.streams[0]!, 2n, 0);
  assert.deepEqual(lost, ['2 it has expired or was revoked']);
  channel.streams[0]?.listener.end(new ClosedError());
  assert.deepEqual(lost.slice(1), ['1 the client is closed', '3 the client is closed']);
  advance(60_000);
  assert.equal(channel.streams.length, 1);
});

test('LeaseKeeper handles a TTL above the maximum timer delay', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9_000_000_000);
  advance(10_000);
  assert.deepEqual(requestedIds(channel.streams[0]), []);
  assert.deepEqual(lost, []);
});

test('LeaseKeeper reports a lease that expired during a suspension without waiting for the next renewal', context => {
  const { lost, keep, advance, suspend } = start(context);
  keep(1n, 90);
  keep(2n, 900);
  advance(1_000);
  suspend(100_000);
  advance(500);
  assert.deepEqual(lost, ['1 it could not be renewed in time']);
});

test('LeaseKeeper renews a lease immediately after a suspension shorter than its TTL', context => {
  const { channel, lost, keep, advance, suspend } = start(context);
  keep(1n, 90);
  suspend(60_000);
  advance(500);
  assert.deepEqual(requestedIds(channel.streams[0]), [1n]);
  respond(channel.streams[0]!, 1n, 90);
  advance(29_000);
  // Setting the wall clock back does not expire the lease.
  suspend(-200_000);
  advance(500);
  assert.deepEqual(lost, []);
});

test('a release is one request on the same stream, which renews no lease', async context => {
  const { channel, keeper, keep } = start(context);
  for (const id of [1n, 2n, 3n, 4n]) keep(id, 9);
  for (const id of [1n, 3n]) {
    keeper.release(id);
    await Promise.resolve();
  }
  assert.deepEqual(channel.streams.map(requestedIds), [[0n, 0n]]);
  assert.deepEqual(channel.streams.map(releasedIds), [[1n, 3n]]);
});

test('releasing the last lease opens no stream', async context => {
  const { channel, keeper, keep } = start(context);
  for (const id of [1n, 2n]) keep(id, 9);
  keeper.release(1n);
  keeper.release(2n);
  await Promise.resolve();
  assert.deepEqual(
    channel.streams.map(stream => stream.canceled),
    [true],
  );
});

test('a lease that could not be renewed in time is taken off every stream of a failover', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 900);
  advance(9_000);
  assert.equal(lost.length, 1);
  const renewing = channel.streams.filter(stream => requestedIds(stream).includes(1n));
  assert.ok(renewing.length > 1);
  for (const stream of renewing) assert.deepEqual(releasedIds(stream), [1n]);
});

test('a steady flow of releases neither starves a lease nor changes the server', context => {
  const { channel, keeper, lost, keep, advance } = start(context);
  keep(1n, 9);
  for (let id = 2n; id < 200n; id++) keep(id, 900);
  const stream = channel.streams[0]!;
  for (let id = 2n; id < 200n; id++) {
    keeper.release(id);
    advance(100);
    for (const requested of requestedIds(stream)) respond(stream, requested, requested === 0n ? 0 : 9);
    stream.requests.length = 0;
  }
  assert.deepEqual([lost, channel.streams.length], [[], 1]);
});

test('LeaseKeeper fails over if the server responds for only one of two leases', context => {
  const { channel, keep, advance } = start(context);
  for (const id of [1n, 2n]) keep(id, 9);
  advance(3_000);
  respond(channel.streams[0]!, 1n, 9);
  advance(1_500);
  assert.equal(channel.streams.length, 2);
});

test('LeaseKeeper does not extend a lease for a response without a request', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  respond(channel.streams[0]!, 1n, 60);
  advance(9_000);
  assert.equal(lost.length, 1);
});

test('LeaseKeeper reports at once the leases that an advance of the clock leaves unrenewed', context => {
  const { keeper, lost, keep } = start(context);
  for (const id of [1n, 2n]) keep(id, 9);
  keeper.advance(10_000, new Set([1n]));
  assert.deepEqual([lost.length, keeper.leaseIds], [1, [2n]]);
});
