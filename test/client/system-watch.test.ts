import assert from 'node:assert/strict';
import { CompactedError, EtcdError, type WatchEvent } from 'kvorum';
import { GrpcCode } from '../../src/wire/errors.js';
import { eventually } from '../support/wait.js';
import { againstEveryTarget, take } from './targets.js';

function formatEvent({ type, kv, revision }: WatchEvent): string {
  return `${type} ${kv.key}=${kv.value} @${revision}`;
}

againstEveryTarget({
  'a prefix watch delivers events in order, with previous values': async target => {
    const client = target.client();
    const watch = client.watch({ prefix: 'a/' }, { previous: true });
    const revision = await watch.created;
    await client.put('a/1', 'x');
    await client.put('b', 'not seen');
    await client.put('a/1', 'y');
    await client.delete('a/1');
    const events = await take(watch[Symbol.asyncIterator](), 3);
    assert.deepEqual(events.map(formatEvent), [
      `put a/1=x @${revision + 1}`,
      `put a/1=y @${revision + 3}`,
      `delete a/1= @${revision + 4}`,
    ]);
    assert.deepEqual(
      events.map(({ previous, isCreate }) => [previous?.value, isCreate]),
      [
        [undefined, true],
        ['x', false],
        ['y', false],
      ],
    );
    watch.cancel();
    assert.deepEqual(await take(watch[Symbol.asyncIterator](), 1), []);
  },

  'a watch replays history from startRevision, applies a filter, and never splits a revision': async target => {
    const client = target.client();
    const { revision } = await client.put('h/1', '1');
    await client.txn({
      success: [{ put: 'h/2', value: '2' }, { put: 'h/3', value: '3' }, { delete: 'h/1' }],
    });
    await client.put('h/4', '4');
    const seen: string[] = [];
    for await (const event of client.watch({ prefix: 'h/' }, { startRevision: revision, filter: 'noDelete' })) {
      seen.push(event.kv.key);
      if (seen.length === 4) break;
    }
    assert.deepEqual(seen, ['h/1', 'h/2', 'h/3', 'h/4']);
    const sizes = new Map<number, number>();
    for await (const { events } of client.watch({ prefix: 'h/' }, { startRevision: revision }).batches()) {
      const revisions = new Set(events.map(event => event.revision));
      for (const one of revisions) assert.equal(sizes.has(one), false, 'a revision is in one batch');
      for (const event of events) sizes.set(event.revision, (sizes.get(event.revision) ?? 0) + 1);
      if (sizes.has(revision + 2)) break;
    }
    assert.deepEqual([...sizes.values()], [1, 3, 1]);
  },

  'a watch at a future revision delivers no earlier events': async target => {
    const client = target.client();
    const { revision } = await client.put('f', '0');
    const watch = client.watch('f', { startRevision: revision + 3 });
    await watch.created;
    for (const value of ['1', '2', '3']) await client.put('f', value);
    const [event] = await take(watch[Symbol.asyncIterator](), 1);
    assert.equal(event?.kv.value, '3');
    watch.cancel();
  },

  'a watch at a compacted revision fails with CompactedError': async target => {
    const client = target.client();
    const { revision } = await client.put('c', '1');
    await client.put('c', '2');
    await client.put('c', '3');
    await client.compact(revision + 2);
    const watch = client.watch('c', { startRevision: revision });
    await assert.rejects(take(watch[Symbol.asyncIterator](), 1), (error: unknown) => {
      assert.ok(error instanceof CompactedError);
      assert.equal(error.compactRevision, revision + 2);
      assert.equal(error.code, GrpcCode.OutOfRange);
      assert.equal(error.message, 'etcdserver: mvcc: required revision has been compacted');
      return true;
    });
    using next = client.watch('c', { startRevision: revision + 2 });
    assert.equal((await take(next[Symbol.asyncIterator](), 1))[0]?.kv.value, '3');
  },

  'a watch that the server rejects fails with an EtcdError': async target => {
    const watch = target.client().watch({ from: 'b', to: 'a' });
    await assert.rejects(take(watch[Symbol.asyncIterator](), 1), EtcdError);
    await assert.rejects(watch.created, EtcdError);
  },

  'requestProgress yields a progress batch': async target => {
    const client = target.client();
    const watch = client.watch('p');
    await watch.created;
    const { revision } = await client.put('p', '1');
    const batches = watch.batches();
    assert.equal((await take(batches, 1))[0]?.events.length, 1);
    watch.requestProgress();
    const [progress] = await take(batches, 1);
    assert.deepEqual([progress?.isProgress, progress?.events.length], [true, 0]);
    assert.ok(progress!.revision >= revision);
    watch.cancel();
  },

  'a watch rejects when it is aborted before or during iteration, or times out': async target => {
    const client = target.client();
    const controller = new AbortController();
    const iterator = client.watch('x', { signal: controller.signal })[Symbol.asyncIterator]();
    const next = iterator.next();
    const reason = new Error('enough');
    controller.abort(reason);
    await assert.rejects(next, reason);
    assert.deepEqual(await iterator.next(), { value: undefined, done: true });
    await assert.rejects(take(client.watch('x', { signal: controller.signal })[Symbol.asyncIterator](), 1), reason);
    const late = take(client.watch('x', { timeoutMs: 20 })[Symbol.asyncIterator](), 1);
    await assert.rejects(late, { code: GrpcCode.DeadlineExceeded });
  },

  'a watch with a slow reader misses no event': async target => {
    const client = target.client();
    const slow = client.watch({ prefix: 's/' });
    await slow.created;
    const value = 'v'.repeat(64 * 1024);
    const count = 60;
    for (let i = 0; i < count; i++) await client.put(`s/${i}`, value);
    const seen = await take(slow[Symbol.asyncIterator](), count);
    assert.deepEqual(
      seen.map(event => event.kv.key),
      Array.from({ length: count }, (_, i) => `s/${i}`),
    );
    slow.cancel();
  },

  'a watch delivers every event once across a server restart': async target => {
    const client = target.client();
    const writer = target.client();
    const idle = client.watch('r/idle');
    const busy = client.watch({ prefix: 'r/' });
    const created = await idle.created;
    await busy.created;
    const iterator = busy[Symbol.asyncIterator]();
    await writer.put('r/1', '1');
    assert.equal((await take(iterator, 1))[0]?.kv.key, 'r/1');
    await target.down();
    await target.up();
    // There may be no leader yet. A write that fails for this reason is retried with the same value.
    await retryUnavailable(() => writer.put('r/2', '2'));
    await writer.put('r/idle', '3');
    const seen = await take(iterator, 2);
    assert.deepEqual([...new Set(seen.map(event => event.kv.key))], ['r/2', 'r/idle']);
    const [event] = await take(idle[Symbol.asyncIterator](), 1);
    assert.ok(event!.revision > created);
    assert.equal(event?.kv.value, '3');
    idle.cancel();
    busy.cancel();
  },
});

/** Retries an idempotent operation while the server is unavailable. */
async function retryUnavailable(work: () => Promise<unknown>): Promise<void> {
  const isUnavailable = (outcome: unknown) => outcome instanceof EtcdError && outcome.code === GrpcCode.Unavailable;
  await eventually(
    () => work().catch(error => (isUnavailable(error) ? error : Promise.reject(error))),
    outcome => !isUnavailable(outcome),
  );
}
