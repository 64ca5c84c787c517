/** Watches that share a stream. The same cases run against etcd and kvorum. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { CompactedError, type EtcdClient, GrpcCode, type Watch } from 'kvorum';
import { eventually } from '../support/wait.js';
import { connectTestClient, nextEvent } from './servers.js';
import { take } from './targets.js';

export const STREAMS_MAX = 8;
const WATCHES = 30;
export const LARGE_VALUE = 'v'.repeat(256 * 1024);

async function readMetric(endpoint: string, name: string): Promise<number> {
  const text = await (await fetch(`http://${endpoint.replace('http://', '')}/metrics`)).text();
  return Number(new RegExp(`^etcd_debugging_mvcc_${name}(?:\\{.*\\})? (\\S+)$`, 'm').exec(text)?.[1]);
}

async function created(...watches: Watch[]): Promise<void> {
  await Promise.all(watches.map(watch => watch.created));
}

/** Writes `count` large values, each of which `fast` receives before the next one is written. */
export async function writeLargeValues(client: EtcdClient, key: string, count: number): Promise<number[]> {
  using fast = client.watch(key);
  await fast.created;
  const revisions: number[] = [];
  for (let i = 0; i < count; i++) {
    revisions.push((await client.put(key, LARGE_VALUE)).revision);
    assert.equal((await nextEvent(fast))?.revision, revisions.at(-1));
  }
  return revisions;
}

/** Runs the cases as subtests. The server must be new, and allow `STREAMS_MAX` streams on a connection. */
export async function runSharingCases(t: TestContext, endpoint: string): Promise<void> {
  await t.test('30 watches, locks and observers fit into a limit of 8 streams, and are released', async t => {
    const client = connectTestClient(t, endpoint);
    const watches = Array.from({ length: WATCHES }, (_, i) => client.watch(`many/${i}`));
    await created(...watches);
    const locks = await Promise.all(watches.map((_, i) => client.lock(`lock/${i}`, { ttlSeconds: 600 })));
    const observers = watches.map(() => client.election('election').observe());
    const leaders = Promise.all(observers.map(async observer => (await observer.next()).value?.value));
    const leadership = await client.election('election').campaign('me', { ttlSeconds: 600 });
    assert.deepEqual(new Set(await leaders), new Set(['me']));
    await client.txn({ success: watches.map((_, i) => ({ put: `many/${i}`, value: String(i) })) });
    for (const [i, watch] of watches.entries()) assert.equal((await nextEvent(watch))?.kv.value, String(i));
    assert.equal(await readMetric(endpoint, 'watch_stream_total'), 1);

    await Promise.all([...observers.map(each => each.return()), ...locks.map(lock => lock.unlock())]);
    await leadership.resign();
    for (const watch of watches.splice(1)) watch.cancel();
    client.watch('canceled before it is created').cancel();
    await eventually(
      () => readMetric(endpoint, 'watcher_total'),
      count => count === 1,
    );
    watches[0]?.cancel();
    await eventually(
      () => readMetric(endpoint, 'watch_stream_total'),
      count => count === 0,
    );
  });

  await t.test('a slow reader stalls no other watch and misses no event', async t => {
    const client = connectTestClient(t, endpoint);
    const slow = client.watch('slow');
    await slow.created;
    const revisions = await writeLargeValues(client, 'slow', 12);
    const events = await take(slow[Symbol.asyncIterator](), revisions.length);
    assert.deepEqual(
      events.map(event => event.revision),
      revisions,
    );
  });

  await t.test("a slow reader's unread events stay on the server, where a compaction removes them", async t => {
    const client = connectTestClient(t, endpoint);
    const [slow, other] = [client.watch('slow'), client.watch('other')];
    await created(slow, other);
    const revisions = await writeLargeValues(client, 'slow', 10);
    await client.compact(revisions.at(-1)!);
    const seen: number[] = [];
    await assert.rejects(async () => {
      for await (const { revision } of slow) seen.push(revision);
    }, CompactedError);
    assert.deepEqual(seen, revisions.slice(0, 5));
    await client.put('other', '1');
    assert.equal((await nextEvent(other))?.kv.value, '1');
  });

  await t.test('a watch that is canceled, compacted, invalid or too large leaves the others open', async t => {
    const client = connectTestClient(t, endpoint);
    const [canceled, invalid, compacted, tooLarge, kept] = [
      client.watch('kept'),
      client.watch({ from: 'b', to: 'a' }),
      client.watch('kept', { startRevision: 1 }),
      client.watch('k'.repeat(3 * 1024 * 1024)),
      client.watch('kept'),
    ] as const;
    await created(canceled, kept);
    canceled.cancel();
    await assert.rejects(nextEvent(invalid), { message: 'mvcc: watcher range is empty' });
    await assert.rejects(nextEvent(compacted), CompactedError);
    await assert.rejects(nextEvent(tooLarge), { code: GrpcCode.ResourceExhausted });
    await client.put('kept', '1');
    assert.equal((await nextEvent(kept))?.kv.value, '1');
  });

  await t.test('a progress request is answered only to its watch, whatever the others wait for', async t => {
    const client = connectTestClient(t, endpoint);
    const [asking, silent] = [client.watch('progress'), client.watch('progress')];
    await created(asking, silent);
    const { revision } = await client.put('unrelated', '');
    const future = client.watch('progress', { startRevision: revision + 1 });
    for (const watch of [asking, asking, future]) watch.requestProgress();
    const progress = [...(await take(asking.batches(), 2)), ...(await take(future.batches(), 1))];
    assert.deepEqual(
      progress.map(batch => [batch.isProgress, batch.revision]),
      Array(3).fill([true, revision]),
    );
    await client.put('progress', '1');
    for (const watch of [asking, silent, future]) {
      assert.equal((await watch.batches().next()).value?.events[0]?.kv.value, '1');
    }
  });

  await t.test('a denied permission and an invalid token affect only the watch that is created', async t => {
    const root = connectTestClient(t, endpoint, { username: 'root', password: 'secret' });
    await root.user.add('root', 'secret');
    await root.user.grantRole('root', 'root');
    await root.role.add('readers');
    await root.role.grantPermission('readers', { prefix: 'public/' }, 'read');
    await root.user.add('ann', 'wonder');
    await root.user.grantRole('ann', 'readers');
    await root.auth.enable();
    const ann = connectTestClient(t, endpoint, { username: 'ann', password: 'wonder' });
    const [first, denied] = [ann.watch('public/a'), ann.watch('private')];
    await assert.rejects(denied.created, { code: GrpcCode.PermissionDenied });
    await first.created;
    // This invalidates the token of the open stream.
    await root.user.changePassword('ann', 'wonder');
    const second = ann.watch('public/a');
    await second.created;
    await root.put('public/a', '1');
    for (const watch of [first, second]) assert.equal((await nextEvent(watch))?.kv.value, '1');
    first.requestProgress();
    assert.equal((await first.batches().next()).value?.isProgress, true);
  });
}
