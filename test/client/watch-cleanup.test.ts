/** A shared watch stream leaves no watcher at its server, and an ended watch stays ended. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { errorFromCode } from '../../src/client/errors.js';
import { Watch } from '../../src/client/watch/watch.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import type { MessageInput } from '../../src/wire/schema.js';
import { ScriptedChannel } from './scripted-channel.js';
import { createVirtualClock } from './virtual-clock.js';

/** The first id that a stream proposes. */
const ID = 1_000_000;
const header = { cluster_id: 1, revision: 1 };

/** Creates `count` watches of the key `k` on one stream. */
function start(count: number, isRemote = true) {
  const { clock, advance } = createVirtualClock();
  const channel = Object.assign(new ScriptedChannel(), { clock, isRemote });
  const watches = Array.from({ length: count }, () => new Watch(channel, 'k', {}));
  const stream = channel.streams[0]!;
  const respond = (response: MessageInput<'etcdserverpb.WatchResponse'>) =>
    channel.streams.at(-1)!.respond('etcdserverpb.WatchResponse', { header, watch_id: ID, ...response });
  for (const at of watches.keys()) respond({ created: true, watch_id: ID + at });
  const put = (mod_revision: number, bytes = 0) =>
    respond({ events: [{ kv: { key: Buffer.from('k'), mod_revision, value: new Uint8Array(bytes) } }] });
  const canceledIds = () =>
    stream
      .sent('etcdserverpb.WatchRequest')
      .flatMap(({ cancel_request: cancel }) => (cancel ? Number(cancel.watch_id) : []));
  return { channel, watch: watches[0]!, watches, stream, respond, put, canceledIds, advance };
}

test('a canceled watch discards its events and cancels its watcher, and the last one ends the stream', async () => {
  const { watch, watches, stream, put, canceledIds } = start(2);
  put(2);
  for (const each of watches) each.cancel();
  assert.deepEqual([canceledIds(), stream.canceled], [[ID], true]);
  assert.equal((await watch.batches().next()).done, true);
});

test('the watcher of a slow reader is canceled, and its late events are left to its replacement', async () => {
  const { watch, stream, put, canceledIds } = start(2);
  for (const revision of [2, 3, 4]) put(revision, 1 << 20);
  assert.deepEqual(canceledIds(), [ID]);
  const batches = watch.batches();
  await Promise.all([batches.next(), batches.next()]);
  assert.equal(stream.sent('etcdserverpb.WatchRequest').at(-1)?.create_request?.start_revision, 4n);
});

test('a compacted watcher and a probe that a proxy accepts are canceled before the stream ends', () => {
  const { stream, respond, canceledIds } = start(1);
  respond({ canceled: true, compact_revision: 5 });
  assert.equal(stream.canceled, false);
  respond({ created: true, watch_id: ID + 1 });
  assert.deepEqual([[...new Set(canceledIds())], stream.canceled], [[ID, ID + 1], true]);
});

test('a creation that was not requested is canceled, and does not delay later watches', () => {
  const { channel, stream, respond, canceledIds } = start(1);
  respond({ created: true, watch_id: 7 });
  for (const key of ['a', 'b']) new Watch(channel, key, {});
  assert.deepEqual([canceledIds(), stream.requests.length], [[7], 4]);
});

test('a watch that fails while it is paused delivers its queue and its error, and does not reconnect', async () => {
  const { channel, watch, stream, put } = start(1);
  put(2, 1 << 20);
  const error = errorFromCode(EtcdErrorCode.PermissionDenied);
  stream.listener.end(error);
  watch.cancel();
  const batches = watch.batches();
  assert.equal((await batches.next()).value?.events.length, 1);
  await assert.rejects(batches.next(), error);
  assert.equal(channel.streams.length, 1);
});

test('a watch delivers no event of another cluster', async () => {
  const { watch, respond } = start(1);
  respond({ header: { cluster_id: 2 }, events: [{ kv: { key: Buffer.from('k'), mod_revision: 2 } }] });
  await assert.rejects(watch.batches().next(), { name: 'ClusterChangedError' });
});

test('events wait for the latest check of a watch that has resumed twice at a lagging member', async () => {
  const { channel, watch, respond, put, advance } = start(1);
  const reads: ((response: Uint8Array) => void)[] = [];
  channel.unary = () => new Promise(resolve => reads.push(resolve));
  for (const at of [0, 1]) {
    channel.streams[at]!.listener.end(undefined);
    await advance(100);
    respond({ created: true, header: { ...header, revision: 0 } });
  }
  put(2);
  const next = watch
    .batches()
    .next()
    .then(() => true);
  for (const [at, isDelivered] of [undefined, true].entries()) {
    reads[at]!(new Uint8Array(0));
    assert.equal(await Promise.race([next, advance(0)]), isDelivered);
  }
});

test('progress requests share a probe, and a later one gets its own round without a delay', () => {
  const { watch, stream, respond } = start(1);
  const refuseProbe = () =>
    respond({ created: true, canceled: true, watch_id: -1, header: { ...header, revision: 5 } });
  const kinds = () =>
    stream
      .sent('etcdserverpb.WatchRequest')
      .slice(1)
      .map(request => (request.progress_request ? 'request' : 'probe'));
  // The watcher starts in the future, so the probe itself answers.
  watch.requestProgress();
  respond({ created: true, canceled: true, watch_id: -1 });
  watch.requestProgress();
  watch.requestProgress();
  refuseProbe();
  respond({ watch_id: -1, header: { ...header, revision: 5 } });
  assert.deepEqual(kinds(), ['probe', 'probe', 'request', 'probe']);
});

test('an in-process watch is not probed', async () => {
  const { stream, advance } = start(1, false);
  await advance(60_000);
  assert.equal(stream.requests.length, 1);
});

test("a watch resumes if its stream ends during the removal of another watch's compacted watcher", async () => {
  const { channel, stream, respond, advance } = start(2);
  respond({ canceled: true, compact_revision: 5 });
  stream.listener.end(errorFromCode(EtcdErrorCode.NoLeader));
  await advance(1_000);
  assert.equal(channel.streams.length, 2);
});

test('a stream that is not paused is not resumed when watches come and go', t => {
  const { channel, stream } = start(1);
  const resume = t.mock.method(stream, 'resume');
  new Watch(channel, 'other', {}).cancel();
  assert.equal(resume.mock.callCount(), 0);
});

test('followFailovers() starts a timer only for a remote watch that has not ended', t => {
  const ended = start(1);
  ended.watch.cancel();
  const timers = [start(1), start(1, false), ended].map(({ channel, watch }) => {
    const setInterval = t.mock.method(channel.clock, 'setInterval');
    watch.followFailovers();
    return setInterval.mock.callCount();
  });
  assert.deepEqual(timers, [1, 0, 0]);
});
