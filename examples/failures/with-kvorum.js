/** Four operations with kvorum's client, each with a classic bug and then fixed. */
import { randomUUID } from 'node:crypto';
import { CompactedError, connect } from 'kvorum/client';
import { retry } from './retry.js';

export const open = endpoints => connect({ endpoints });

export const buggy = { increment, addUnderLock, add, mirror };
export const fixed = { increment: incrementOnce, addUnderLock: addFenced, add: addAtomically, mirror: mirrorAndRelist };

async function increment(client, key) {
  await retry(async () => {
    const counter = await client.get(key);
    const { succeeded } = await client.txn({
      compare: [{ key, modRevision: counter?.modRevision ?? 0 }],
      success: [{ put: key, value: String(Number(counter?.value ?? 0) + 1) }],
    });
    if (!succeeded) throw new Error('conflict');
  });
}

async function incrementOnce(client, key) {
  const marker = `requests/${randomUUID()}`;
  await retry(() =>
    client.stm(async tx => {
      if ((await tx.get(marker)) !== undefined) return; // an earlier attempt was applied
      tx.put(key, String(Number((await tx.get(key))?.value ?? 0) + 1));
      tx.put(marker, '');
    }),
  );
}

async function addUnderLock(client, key, name) {
  await retry(async () => {
    const lock = await client.lock(`locks/${key}`, { ttlSeconds: 2 });
    try {
      await client.put(key, withName(await client.get(key), name));
    } finally {
      await lock.unlock();
    }
  });
}

async function addFenced(client, key, name) {
  await retry(async () => {
    const lock = await client.lock(`locks/${key}`, { ttlSeconds: 2 });
    try {
      const { succeeded } = await client.txn({
        compare: [{ key: lock.key, createRevision: lock.revision }],
        success: [{ put: key, value: withName(await client.get(key), name) }],
      });
      if (!succeeded) throw new Error('the lock was lost');
    } finally {
      await lock.unlock();
    }
  });
}

async function add(client, key, name) {
  await client.put(key, withName(await client.get(key), name));
}

async function addAtomically(client, key, name) {
  await client.stm(async tx => tx.put(key, withName(await tx.get(key), name)));
}

async function mirror(client, prefix, cache, options) {
  let startRevision = (await load(client, prefix, cache)) + 1;
  for (;;) {
    try {
      await follow(client, prefix, startRevision, cache, options);
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      startRevision = error.compactRevision;
    }
  }
}

async function mirrorAndRelist(client, prefix, cache, options) {
  for (;;) {
    const startRevision = (await load(client, prefix, cache)) + 1;
    try {
      await follow(client, prefix, startRevision, cache, options);
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
    }
  }
}

/** Returns the JSON list in `list` with `name` in it. */
function withName(list, name) {
  return JSON.stringify([...new Set([...JSON.parse(list?.value ?? '[]'), name])]);
}

/** Replaces the contents of `cache` with the current keys, and returns their revision. */
async function load(client, prefix, cache) {
  const { kvs, revision } = await client.getAll({ prefix });
  cache.clear();
  for (const { key, value } of kvs) cache.set(key, value);
  return revision;
}

/** Applies the changes from `startRevision` on to `cache`, until the watch fails or `signal` is aborted. */
async function follow(client, prefix, startRevision, cache, { signal, onWatching }) {
  const watch = client.watch({ prefix }, { startRevision, signal });
  await watch.created;
  onWatching();
  for await (const { type, kv } of watch) {
    if (type === 'put') cache.set(kv.key, kv.value);
    else cache.delete(kv.key);
  }
}
