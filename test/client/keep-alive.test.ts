import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { EtcdError } from '../../src/client/channel.js';
import { ClosedError } from '../../src/client/errors.js';
import { LeaseKeeper } from '../../src/client/keep-alive.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { followGlobalTimers } from '../support/mock-clock.js';
import { ScriptedChannel, type ScriptedStream } from './scripted-channel.js';

const gone = new EtcdError(GrpcCode.Unavailable, 'gone');

/** A keeper on a clock that the test turns. */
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
    /** A lease is asked for at once, so that the server knows who holds it. What a test sees comes after that. */
    keep: (id: bigint, ttlSeconds: number) => {
      keeper.keep({ id, lost: how => lost.push(`${id} ${how}`) }, ttlSeconds, nowMs);
      const stream = channel.streams[0]!;
      assert.deepEqual(asked(stream), [id]);
      answer(stream, id, ttlSeconds);
      stream.requests.length = 0;
    },
    advance: (ms: number) => {
      for (let i = 0; i < ms; i += 100) {
        nowMs += 100;
        wallMs += 100;
        context.mock.timers.tick(100);
      }
    },
    /** Sets the wall clock, as a sleep does. */
    sleep: (ms: number) => {
      wallMs += ms;
    },
  };
}

function asked(stream: ScriptedStream | undefined): bigint[] {
  return stream?.sent('etcdserverpb.LeaseKeepAliveRequest').map(({ ID }) => ID) ?? [];
}

function answer(stream: ScriptedStream, id: bigint, ttlSeconds: number): void {
  stream.answer('etcdserverpb.LeaseKeepAliveResponse', { ID: id, TTL: ttlSeconds });
}

test('asks three times a TTL, over one stream for all leases, until dropped', context => {
  const { channel, keeper, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 18);
  advance(2_900);
  assert.deepEqual(asked(channel.streams[0]), []);
  for (let i = 0; i < 6; i++) {
    advance(3_000);
    const stream = channel.streams[0]!;
    const fresh = asked(stream).slice(-2);
    answer(stream, 1n, 9);
    if (fresh.includes(2n)) answer(stream, 2n, 18);
  }
  assert.equal(channel.streams.length, 1);
  assert.equal(channel.streams[0]?.options.requireLeader, true);
  assert.equal(asked(channel.streams[0]).filter(id => id === 1n).length, 6);
  assert.equal(asked(channel.streams[0]).filter(id => id === 2n).length, 3);
  keeper.drop(1n);
  assert.equal(channel.streams[0]?.cancelled, false);
  keeper.drop(2n);
  assert.equal(channel.streams[0]?.cancelled, true);
  advance(60_000);
  assert.deepEqual(lost, []);
});

test('a lease counts from the request, not from the answer', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  advance(3_000);
  advance(2_900);
  answer(channel.streams[0]!, 1n, 9);
  // Asked at 3 s, answered at 5.9 s: it lives until 12 s, whatever is asked in between.
  advance(6_000);
  assert.deepEqual(lost, []);
  advance(200);
  assert.deepEqual(lost, ['1 it could not be renewed in time']);
});

test('no answer: another stream, elsewhere, for all that wait; lost when its time has passed', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 9);
  advance(3_000);
  assert.deepEqual(asked(channel.streams[0]), [1n, 2n]);
  answer(channel.streams[0]!, 2n, 9);
  advance(3_000);
  assert.equal(channel.streams[0]?.cancelled, true);
  assert.equal(channel.streams[1]?.options.elsewhere, true);
  assert.deepEqual(asked(channel.streams[1]), [1n, 2n]);
  // An answer to what the first stream was asked is not heard any more; one of the new stream is.
  answer(channel.streams[1]!, 2n, 9);
  advance(3_000);
  assert.deepEqual(lost, ['1 it could not be renewed in time']);
});

test('a stream that ends is opened again after a while', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  advance(3_000);
  channel.streams[0]?.listener.end(gone);
  assert.equal(channel.streams.length, 1);
  advance(100);
  assert.deepEqual(asked(channel.streams[1]), [1n]);
  answer(channel.streams[1]!, 1n, 9);
  channel.streams[1]?.listener.end(undefined);
  advance(3_000);
  assert.deepEqual(asked(channel.streams.at(-1)), [1n]);
  assert.deepEqual(lost, []);
});

test('unknown to the server, or a closed client: lost at once', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 9);
  keep(3n, 9);
  advance(3_000);
  answer(channel.streams[0]!, 2n, 0);
  assert.deepEqual(lost, ['2 the server does not know it any more']);
  channel.streams[0]?.listener.end(new ClosedError());
  assert.deepEqual(lost.slice(1), ['1 the client is closed', '3 the client is closed']);
  advance(60_000);
  assert.equal(channel.streams.length, 1);
});

test('a TTL longer than any timer', context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9_000_000_000);
  advance(10_000);
  assert.deepEqual(asked(channel.streams[0]), []);
  assert.deepEqual(lost, []);
});

test('what ran out while the machine slept is lost at once, not at the next renewal', context => {
  const { lost, keep, advance, sleep } = start(context);
  keep(1n, 90);
  keep(2n, 900);
  advance(1_000);
  sleep(100_000);
  advance(500);
  assert.deepEqual(lost, ['1 it could not be renewed in time']);
});

test('after a short sleep a lease is renewed at once, and lives from then on', context => {
  const { channel, lost, keep, advance, sleep } = start(context);
  keep(1n, 90);
  sleep(60_000);
  advance(500);
  assert.deepEqual(asked(channel.streams[0]), [1n]);
  answer(channel.streams[0]!, 1n, 90);
  advance(29_000);
  // A clock that is set back takes nothing.
  sleep(-200_000);
  advance(500);
  assert.deepEqual(lost, []);
});

test('releasing leases replaces the stream once, and opens the new one before it cancels the old one', async context => {
  const { channel, keeper, keep } = start(context);
  for (const id of [1n, 2n, 3n, 4n]) keep(id, 9);
  let renewedBeforeCancel: bigint[] = [];
  context.mock.method(channel.streams[0]!, 'cancel', () => {
    renewedBeforeCancel = asked(channel.streams[1]);
  });
  keeper.release(1n);
  keeper.release(3n);
  await Promise.resolve();
  assert.deepEqual(renewedBeforeCancel, [2n, 4n]);
  assert.equal(channel.streams.length, 2);
  assert.equal(channel.streams[1]?.options.elsewhere, false);
});

test('releasing the last lease opens no stream', async context => {
  const { channel, keeper, keep } = start(context);
  for (const id of [1n, 2n]) keep(id, 9);
  keeper.release(1n);
  keeper.release(2n);
  await Promise.resolve();
  assert.deepEqual(
    channel.streams.map(stream => stream.cancelled),
    [true],
  );
});

test('a lease that could not be renewed in time is taken off the stream', async context => {
  const { channel, lost, keep, advance } = start(context);
  keep(1n, 9);
  keep(2n, 900);
  advance(9_000);
  assert.equal(lost.length, 1);
  await Promise.resolve();
  const open = channel.streams.filter(stream => !stream.cancelled);
  assert.deepEqual(open.map(asked), [[2n]]);
});

test('releases that come faster than responses neither starve a lease nor change the server', async context => {
  const { channel, keeper, lost, keep, advance } = start(context);
  keep(1n, 9);
  for (let id = 2n; id < 200n; id++) keep(id, 900);
  let previous: ScriptedStream | undefined;
  for (let id = 2n; id < 200n; id++) {
    keeper.release(id);
    await Promise.resolve();
    // A response arrives only on a stream that has outlived the next release.
    const stream = channel.streams.at(-1)!;
    if (stream === previous) answer(stream, 1n, 9);
    previous = stream;
    advance(100);
  }
  assert.deepEqual(lost, []);
  assert.ok(channel.streams.every(stream => stream.options.elsewhere === false));
});
