/** Range streams, slow readers, short deadlines and wrong endpoints, and their checks. */
import {
  CompactedError,
  type EtcdClient,
  EtcdError,
  GrpcCode,
  UnknownOutcomeError,
} from '../../../src/client/client.js';
import { isTimeout } from '../../../src/client/errors.js';
import { isTransient } from '../../../src/client/retry/failure.js';
import type { Verify } from './data-workload.js';
import { SLOW_KEY } from './request-faults.js';
import { NEVER, type World } from './world.js';

export const TABLE = { prefix: 'table/' };
/** A range stream sends them in two messages. */
export const TABLE_KEYS = [...'abcdefghijkl'].map(name => TABLE.prefix + name);

/** Gives all keys of the table one value. */
export function writeTable(world: World, value: string): Promise<unknown> {
  return world.retry(options => world.direct.txn({ success: TABLE_KEYS.map(put => ({ put, value })) }, options));
}

/** Streams the table with a slow reader, while its value changes. */
export async function scan(world: World, client: EtcdClient, mayLoseHistory: () => boolean): Promise<void> {
  for (; world.isRunning; await world.pause(0, 15_000)) {
    const startMs = world.nowMs;
    const keys: string[] = [];
    const values = new Set<string>();
    try {
      for await (const { key, value } of client.stream(TABLE, { timeoutMs: 10_000 })) {
        values.add(value);
        if (keys.push(key) === 1) await world.pause(0, 3_000);
      }
      world.note('a range was streamed');
      world.expect('ranges', String(keys) === String(TABLE_KEYS), () => `a stream had the keys ${keys}`);
    } catch (error) {
      const isHistoryLost = error instanceof EtcdError && error.code === GrpcCode.OutOfRange && mayLoseHistory();
      const hasCause = isHistoryLost || isTimeout(error) || (isTransient(error) && startMs < world.healthySinceMs);
      world.expect('ranges', hasCause, () => `a stream failed with ${error}`);
    }
    world.expect('ranges', values.size <= 1, () => `a stream mixed the values ${[...values]}`);
  }
}

/** Watches large values, and does not read until the watch's queue is full. */
export async function readSlowly(world: World, client: EtcdClient, signal: AbortSignal): Promise<Verify> {
  const watch = client.watch('large', { previous: true, signal });
  const seen: number[] = [];
  await watch.created;
  for (let puts = 0; puts < 8 && world.isRunning; puts++) {
    await world.direct.put('large', new Uint8Array(128 * 1024), { timeoutMs: 500 }).catch(() => {});
    await world.pause(0, 3_000);
  }
  world.note('a slow reader began to read');
  let end: unknown;
  try {
    for await (const { revision } of watch) seen.push(revision);
  } catch (error) {
    end = error;
  }
  return history => {
    const isCompacted = end instanceof CompactedError && history.compactedRevision > 0;
    const expected = history
      .under('large')
      .slice(0, isCompacted ? seen.length : undefined)
      .map(({ revision }) => revision);
    world.expect(
      'watches',
      String(seen) === String(expected),
      () => `a slow reader got ${seen}, not ${expected}: ${end}`,
    );
  };
}

/** Sends slow puts without a timeout, each followed by a read that times out. */
export async function mixDeadlines(world: World, client: EtcdClient): Promise<void> {
  await world.pause(0, world.pick([0, 30_000]));
  const startMs = world.nowMs;
  const puts: Promise<unknown>[] = [];
  for (let count = world.pick([5, 20, 55]); count > 0; count--) {
    const put = client.put(SLOW_KEY, '');
    puts.push(
      put.catch(error => world.expect('calls', startMs < world.healthySinceMs, () => `a put failed with ${error}`)),
    );
    await world.pause(5);
    await client.get(SLOW_KEY, { timeoutMs: 20 }).catch(() => world.note('a read timed out next to a put'));
  }
  await Promise.all(puts);
}

/** Makes calls with a client whose endpoints never accept a connection. */
export async function callWrongEndpoints(world: World): Promise<void> {
  const tokenTtlMs = world.pick([undefined, 10_000]);
  const { client, network } = world.connect({ tokenTtlMs, connectTimeoutMs: world.pick([100, 500]) });
  for (const link of network.links) link.refuses = true;
  const calls = [
    client.lock('job', { signal: NEVER }),
    client.mirror('key', { signal: NEVER }),
    client.stm(tx => tx.put('key', ''), world.pick([{}, { timeoutMs: 50 }])),
  ];
  const errors = Promise.all(calls.map(call => call.catch((error: unknown) => error)));
  for (const error of (await Promise.race([errors, world.pause(5_000)])) ?? ['no result']) {
    const isReported = error instanceof EtcdError && !(error instanceof UnknownOutcomeError);
    world.expect('calls', isReported, () => `a call at a wrong endpoint gave ${error}`);
  }
}
