/** Snapshots that are large, or that are taken under load. */
import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';
import { readPuts } from './snapshot-file.js';

test('a snapshot under concurrent writes is consistent at one revision, also when streamed to a client', async t => {
  const base = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { dataDir: join(base, 'data') });
  const client = cluster.client();
  const values = new Map<number, string>();
  let isWriting = true;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    for (let at = 0; isWriting; at += 1) {
      const value = `${writer} ${at} ${'x'.repeat(at % 3_000)}`;
      values.set((await client.put(`w${writer}`, value)).revision, value);
    }
  });
  using remote = connect({ endpoints: cluster.endpoints });
  const newest = () => Math.max(0, ...values.keys());
  try {
    for (let round = 0; round < 2; round += 1) {
      await eventually(newest, revision => revision > 400 * (round + 1));
      const acknowledged = newest();
      const file = join(base, `live-${round}.db`);
      const { revision } = await cluster.snapshot(file);
      assert.ok(revision >= acknowledged, 'the snapshot includes every acknowledged write');
      const puts = readPuts(file);
      assert.equal(puts.size, revision - 1, 'every revision up to its own, and none beyond');
      for (const [at, value] of puts) if (values.has(at)) assert.equal(value, values.get(at));
      const streamed = join(base, `remote-${round}.db`);
      const chunks: Uint8Array[] = [];
      for await (const { bytes } of remote.snapshot()) chunks.push(bytes);
      writeFileSync(streamed, Buffer.concat(chunks));
      assert.ok(readPuts(streamed).size >= 400 * (round + 1));
    }
  } finally {
    isWriting = false;
    await Promise.all(writers);
  }
});

test('a snapshot of several commits is restored from the chunks that an in-process client has kept', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  for (let at = 0; at < 18; at += 1) await source.client().put(`k${at}`, Buffer.alloc(1_000_000, at));
  const chunks: Uint8Array[] = [];
  for await (const { bytes } of source.client().snapshot()) chunks.push(bytes);
  const fromSnapshot = join(base, 'large.db');
  writeFileSync(fromSnapshot, Buffer.concat(chunks));
  const restored = await startTestCluster(t, { members: 1, dataDir: join(base, 'data'), fromSnapshot });
  assert.deepEqual(
    [...(await restored.host.requests.hashes()).values()],
    [...(await source.host.requests.hashes()).values()],
  );
});

test('a client snapshot is consistent or fails while its member installs a Raft snapshot', async t => {
  const base = temporaryDirectory(t);
  const dataDir = join(base, 'data');
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 5 };
  const cluster = await startTestCluster(t, { dataDir, ...settings });
  const client = cluster.client();
  const values = new Map<number, string>();
  const put = async (at: number): Promise<void> => {
    const value = `${at} ${'x'.repeat(30_000)}`;
    values.set((await client.put(`k${at}`, value)).revision, value);
  };
  for (let at = 0; at < 60; at += 1) await put(at);
  const leader = cluster.leader();
  const lagging = cluster.members.find(member => member.id !== leader?.id)!;
  const { endpoint, name } = lagging;
  using remote = connect({ endpoints: endpoint });
  await waitUntilSettled(cluster);
  const states = (): string[] => readdirSync(join(dataDir, name)).filter(entry => entry.startsWith('state-'));
  const previous = states();

  cluster.partition([lagging]);
  const slow = remote.snapshot({ allowStale: true })[Symbol.asyncIterator]();
  const chunks: Uint8Array[] = [(await slow.next()).value?.bytes as Uint8Array];
  for (let at = 60; at < 160; at += 1) await put(at);
  let replaced = false;
  const outcomes: string[] = [];
  const trySnapshot = async (round: number): Promise<void> => {
    const taken: Uint8Array[] = [];
    try {
      for await (const { bytes } of remote.snapshot({ allowStale: true })) taken.push(bytes);
    } catch (error) {
      outcomes.push((error as Error).message);
      return;
    }
    outcomes.push('whole');
    checkPuts(join(base, `round-${round}.db`), taken, values);
  };
  const racing = [trySnapshot(0), trySnapshot(1)];
  cluster.heal();
  for (let round = 2; !replaced; round += 1) {
    assert.ok(round < 1_000, 'the member has not installed a Raft snapshot');
    await trySnapshot(round);
    replaced = states().every(state => !previous.includes(state));
  }
  await Promise.all(racing);
  for (const outcome of outcomes) assert.match(outcome, /^whole$|^etcdserver: /);

  for (let next = await slow.next(); next.done !== true; next = await slow.next()) chunks.push(next.value.bytes);
  assert.equal(checkPuts(join(base, 'slow.db'), chunks, values), 61, 'the state at the time of the request');
  assert.equal(checkPuts(join(base, 'now.db'), await readChunks(remote), values), 161);
});

async function readChunks(client: EtcdClient): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const { bytes } of client.snapshot()) chunks.push(bytes);
  return chunks;
}

/** Asserts that the chunks form a complete file with every revision up to its last, and returns that revision. */
function checkPuts(path: string, chunks: readonly Uint8Array[], values: ReadonlyMap<number, string>): number {
  writeFileSync(path, Buffer.concat(chunks));
  const puts = readPuts(path);
  const last = Math.max(...puts.keys());
  assert.equal(puts.size, last - 1, 'every revision up to its own, and none beyond');
  for (const [at, value] of puts) if (values.has(at)) assert.equal(value, values.get(at));
  return last;
}
