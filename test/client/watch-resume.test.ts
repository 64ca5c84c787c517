import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode } from '../../src/base/bytes.js';
import { EtcdError } from '../../src/client/channel.js';
import { ClosedError, CompactedError } from '../../src/client/errors.js';
import { Watch } from '../../src/client/watch/watch.js';
import { GrpcCode } from '../../src/wire/errors.js';
import type { MessageInput } from '../../src/wire/schema.js';
import { followGlobalTimers } from '../support/mock-clock.js';
import { ScriptedChannel, type ScriptedStream } from './scripted-channel.js';
import { take } from './targets.js';

type Response = MessageInput<'etcdserverpb.WatchResponse'>;

const UNAVAILABLE = new EtcdError(GrpcCode.Unavailable, 'gone');

function respond(stream: ScriptedStream, response: Response): void {
  stream.respond('etcdserverpb.WatchResponse', response);
}

function events(revision: number, ...revisions: number[]): Response {
  const list = revisions.map((mod_revision, i) => ({
    kv: { key: utf8Encode(`k${i}`), value: new Uint8Array(0), mod_revision, create_revision: 1, version: 2 },
  }));
  return { header: { revision }, events: list };
}

function startRevisionOf(stream: ScriptedStream): bigint | undefined {
  return stream.sent('etcdserverpb.WatchRequest')[0]?.create_request?.start_revision;
}

async function open(options = {}) {
  const channel = new ScriptedChannel();
  const watch = new Watch(channel, { prefix: 'k' }, options);
  const stream = await channel.opened(0);
  return { channel, watch, stream, batches: watch.batches() };
}

test('a watch never delivers an event outside its range', async () => {
  const { watch, stream, batches } = await open();
  respond(stream, { header: { revision: 7 }, created: true });
  respond(stream, {
    header: { revision: 20 },
    events: ['j', 'l'].map(key => ({ kv: { key: utf8Encode(key), mod_revision: 20 } })),
  });
  respond(stream, events(8, 8));
  assert.deepEqual(
    (await take(batches, 1))[0]?.events.map(({ kv }) => kv.key),
    ['k0'],
  );
  watch.cancel();
});

test('after a failover, only a watch that follows failovers moves to the new server', context => {
  followGlobalTimers(context);
  context.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] });
  const channel = new ScriptedChannel();
  Object.assign(channel, { isRemote: true });
  using _staying = new Watch(channel, 'stays', {});
  using _following = new Watch(channel, 'follows', { startRevision: 5 }).followFailovers();
  context.mock.timers.tick(60_000);
  assert.equal(channel.streams.length, 1);
  Object.assign(channel.streams[0]!, { isCurrent: false, hasFailedOver: true });
  context.mock.timers.tick(60_000);
  assert.deepEqual(
    channel.streams.map(stream => [stream.canceled, startRevisionOf(stream)]),
    [
      [false, 0n],
      [false, 5n],
    ],
  );
});

test('a watch resumes after its last event, or after its creation revision if there was none', async () => {
  const { channel, watch, stream, batches } = await open();
  assert.equal(startRevisionOf(stream), 0n);
  assert.equal(stream.options.requireLeader, true);
  respond(stream, { header: { revision: 7 }, created: true });
  assert.equal(await watch.created, 7);
  stream.listener.end(UNAVAILABLE);
  const second = await channel.opened(1);
  assert.equal(startRevisionOf(second), 8n);
  respond(second, { header: { revision: 9 }, created: true });
  respond(second, events(12, 10, 11));
  second.listener.end(new EtcdError(GrpcCode.Internal, 'reset'));
  const third = await channel.opened(2);
  assert.equal(startRevisionOf(third), 12n);
  respond(third, { header: { revision: 13 }, created: true });
  // A server that starts too early sends duplicates.
  respond(third, events(13, 11, 12, 13));
  const seen = (await take(batches, 2)).flatMap(batch => batch.events.map(event => event.revision));
  assert.deepEqual(seen, [10, 11, 12, 13]);
  watch.cancel();
  assert.equal(third.canceled, true);
});

test('a watch resumes after a progress notification, but not after the response to a progress request', async () => {
  const { channel, watch, stream, batches } = await open({ startRevision: 5 });
  respond(stream, { header: { revision: 9 }, created: true });
  watch.requestProgress();
  respond(stream, { header: { revision: 20 }, created: true, canceled: true, watch_id: -1 });
  respond(stream, { header: { revision: 20 }, watch_id: -1 });
  stream.listener.end(undefined);
  const second = await channel.opened(1);
  assert.equal(startRevisionOf(second), 5n);
  respond(second, { header: { revision: 20 }, created: true });
  respond(second, { header: { revision: 20 } });
  second.listener.end(UNAVAILABLE);
  assert.equal(startRevisionOf(await channel.opened(2)), 21n);
  assert.deepEqual(
    (await take(batches, 2)).map(({ isProgress, revision }) => [isProgress, revision]),
    [
      [true, 20],
      [true, 20],
    ],
  );
  watch.cancel();
});

test('a watch joins fragments into one batch, and requests an incomplete batch again', async () => {
  const { channel, watch, stream, batches } = await open({ fragment: true });
  respond(stream, { header: { revision: 1 }, created: true });
  respond(stream, { ...events(2, 2, 2), fragment: true });
  respond(stream, { header: { revision: 2 } });
  stream.listener.end(UNAVAILABLE);
  const second = await channel.opened(1);
  assert.equal(startRevisionOf(second), 2n);
  respond(second, { header: { revision: 2 }, created: true });
  respond(second, { ...events(2, 2, 2), fragment: true });
  respond(second, events(2, 2));
  const [batch] = await take(batches, 1);
  assert.deepEqual(
    batch?.events.map(event => event.revision),
    [2, 2, 2],
  );
  watch.cancel();
});

test('a watch pauses its stream while 1 MiB is queued, also across a disconnect', async context => {
  const { channel, watch, stream, batches } = await open();
  respond(stream, { header: { revision: 1 }, created: true });
  const value = new Uint8Array(300_000);
  const big = (revision: number): Response => ({
    header: { revision },
    events: [{ kv: { key: utf8Encode('k'), value, mod_revision: revision } }],
  });
  for (const revision of [2, 3, 4]) respond(stream, big(revision));
  assert.equal(stream.paused, false);
  respond(stream, big(5));
  assert.equal(stream.paused, true);
  await take(batches, 1);
  assert.equal(stream.paused, true);
  await take(batches, 2);
  assert.equal(stream.paused, false);
  for (const revision of [6, 7, 8]) respond(stream, big(revision));
  assert.equal(stream.paused, true);
  followGlobalTimers(context);
  context.mock.timers.enable({ apis: ['setTimeout'] });
  stream.listener.end(UNAVAILABLE);
  await take(batches, 1);
  context.mock.timers.tick(60_000);
  assert.equal(channel.streams.length, 1, 'a paused watch does not reconnect');
  await take(batches, 3);
  assert.equal(startRevisionOf(await channel.opened(1)), 9n);
  watch.cancel();
});

test('a watch retries a creation that a proxy rejects because its server is unavailable', async () => {
  const { channel, watch, stream } = await open({ startRevision: 5 });
  const cancel_reason = 'rpc error: code = Unavailable desc = error reading from server: connection reset by peer';
  respond(stream, { watch_id: -1, created: true, canceled: true, cancel_reason });
  const retried = channel.opened(1).then(next => {
    respond(next, { header: { revision: 7 }, created: true });
    return startRevisionOf(next);
  });
  await watch.created;
  assert.equal(await retried, 5n);
  watch.cancel();
});

test('a watch fails permanently on compaction, rejection, a closed client or a malformed message', async () => {
  const ends: readonly [(stream: ScriptedStream) => void, (error: Error) => boolean][] = [
    [
      stream => respond(stream, { canceled: true, compact_revision: 9 }),
      error => error instanceof CompactedError && error.compactRevision === 9,
    ],
    [
      stream =>
        respond(stream, {
          canceled: true,
          cancel_reason: 'rpc error: code = PermissionDenied desc = etcdserver: permission denied',
        }),
      error =>
        error instanceof EtcdError &&
        error.code === GrpcCode.PermissionDenied &&
        error.message === 'etcdserver: permission denied',
    ],
    [
      stream => respond(stream, { canceled: true, cancel_reason: 'mvcc: watcher range is empty' }),
      error => error instanceof EtcdError && error.message === 'mvcc: watcher range is empty',
    ],
    [stream => stream.listener.end(new ClosedError()), error => error instanceof ClosedError],
    [
      stream => stream.listener.end(new EtcdError(GrpcCode.Unauthenticated, 'etcdserver: invalid auth token')),
      error => error.message === 'etcdserver: invalid auth token',
    ],
    [
      stream => stream.listener.message(Uint8Array.of(0x5a, 0x7f)),
      error => error instanceof EtcdError && error.code === GrpcCode.Internal,
    ],
  ];
  for (const [end, check] of ends) {
    const { watch, stream, batches } = await open();
    respond(stream, { header: { revision: 1 }, created: true });
    respond(stream, events(2, 2));
    end(stream);
    assert.equal((await take(batches, 1)).length, 1, 'events before the failure are delivered');
    await assert.rejects(batches.next(), check);
    assert.equal((await batches.next()).done, true);
    watch.cancel();
  }
});
