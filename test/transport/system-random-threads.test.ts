import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { createDoorbell, Doorbell } from '../../src/transport/doorbell.js';
import { EnvelopeKind } from '../../src/transport/envelope.js';
import { createLink } from '../../src/transport/layout.js';
import { Receiver } from '../../src/transport/receiver.js';
import { Sender } from '../../src/transport/sender.js';
import { requireEvents } from '../support/required-events.js';
import { fewOrMany } from '../support/seeds.js';
import type { ConsumerData } from './consumer.worker.js';
import type { FloodData } from './flood.worker.js';
import type { StressData, StressResult } from './stress.worker.js';

const INCARNATIONS = fewOrMany(3, 8);

/** Runs two threads against each other until each has received everything that the other sent. */
async function stress(capacityBytes: number, messages: number, bytesMax: number): Promise<StressResult[]> {
  // Counters cross 2^32 early on.
  const links = [createLink(capacityBytes, 2 ** 32 - 65_536), createLink(capacityBytes, 2 ** 32 - 65_536)];
  const bells = [createDoorbell(), createDoorbell()];
  const workers = [0, 1].map(side => {
    const workerData: StressData = {
      seed: capacityBytes + side,
      incarnation: 1,
      messages,
      bytesMax,
      outgoing: links[side]!,
      incoming: links[1 - side]!,
      myBell: bells[side]!,
      peerBell: bells[1 - side]!,
    };
    return new Worker(new URL('./stress.worker.js', import.meta.url), { workerData });
  });
  const failed = new Promise<never>((_, reject) => {
    for (const worker of workers) worker.once('error', reject);
  });
  const next = (): Promise<unknown[]> =>
    Promise.race([failed, Promise.all(workers.map(worker => new Promise(resolve => worker.once('message', resolve))))]);
  try {
    assert.deepEqual(await next(), ['attached', 'attached']);
    const results = next();
    for (const worker of workers) worker.postMessage('go');
    return (await results) as StressResult[];
  } finally {
    await Promise.all(workers.map(worker => worker.terminate()));
  }
}

for (const [capacityBytes, messages, bytesMax] of [
  [1024, fewOrMany(3_000, 50_000), 1000],
  [16_384, fewOrMany(5_000, 100_000), 20_000],
  [1 << 20, fewOrMany(8_000, 150_000), 100_000],
] as const) {
  test(`two threads exchange ${messages} messages each way through rings of ${capacityBytes} bytes`, async () => {
    for (const { lossless, lossy, rejected } of await stress(capacityBytes, messages, bytesMax)) {
      assert.equal(lossless, messages);
      assert.ok(lossy > 0 && lossy + rejected < messages);
    }
  });
}

test('a repeatedly terminated producer never leaves a torn message', async t => {
  const events = requireEvents(t, ['stale records']);
  const link = createLink(8192);
  const bell = createDoorbell();
  const mine = new Doorbell(bell);
  const producerBell = createDoorbell();
  const receiver = new Receiver({ link, incarnation: 1, doorbell: new Doorbell(producerBell) });
  let lastId = -1;
  let consumed = 0;
  const take = (_kind: number, _aux: number, id: number, payload: Uint8Array): void => {
    assert.ok(id > lastId, `message ${id} after ${lastId}`);
    lastId = id;
    consumed += 1;
    for (let i = 0; i < payload.length; i++) if (payload[i] !== (id & 0xff)) assert.fail(`message ${id} is torn`);
  };
  for (let incarnation = 1; incarnation <= INCARNATIONS; incarnation++) {
    const workerData: FloodData = { link, incarnation, myBell: producerBell, peerBell: bell };
    const worker = new Worker(new URL('./flood.worker.js', import.meta.url), { workerData });
    const failed = new Promise<never>((_, reject) => worker.once('error', reject));
    failed.catch(() => {});
    // Ids restart with each incarnation, and the previous one's leftover records are dropped.
    await Promise.race([failed, new Promise(resolve => worker.once('message', resolve))]);
    lastId = -1;
    const until = consumed + 1000 + incarnation * 371;
    while (consumed < until) {
      receiver.drain(take, 200);
      await Promise.race([failed, mine.wait(100) ?? new Promise(resolve => setImmediate(resolve))]);
    }
    await worker.terminate();
  }
  events.count('stale records', receiver.staleRecords);
  mine.close();
});

test('a repeatedly terminated consumer receives nothing addressed to earlier incarnations', async t => {
  const events = requireEvents(t, ['abandoned messages']);
  const link = createLink(8192);
  const bell = createDoorbell();
  const mine = new Doorbell(bell);
  const consumerBell = createDoorbell();
  const sender = new Sender({ link, incarnation: 1, doorbell: new Doorbell(consumerBell) });
  const consumed = new SharedArrayBuffer(4);
  const consumedCell = new Int32Array(consumed);
  let id = 0;
  const fill = (incarnation: number): void => {
    for (; sender.backlogBytes < 20_000; id++) {
      const length = id % 100 === 0 ? 10_000 : (id * 37) % 700;
      sender.send(EnvelopeKind.Message, incarnation, id, new Uint8Array(length).fill(id));
    }
  };
  for (let incarnation = 1; incarnation <= INCARNATIONS; incarnation++) {
    const workerData: ConsumerData = { link, incarnation, myBell: consumerBell, peerBell: bell, consumed };
    const worker = new Worker(new URL('./consumer.worker.js', import.meta.url), { workerData });
    const failed = new Promise<never>((_, reject) => worker.once('error', reject));
    failed.catch(() => {});
    await Promise.race([failed, new Promise(resolve => worker.once('message', resolve))]);
    const until = Atomics.load(consumedCell, 0) + 1000 + incarnation * 371;
    while (Atomics.load(consumedCell, 0) < until) {
      fill(incarnation);
      sender.flush();
      await Promise.race([failed, mine.wait(20) ?? new Promise(resolve => setImmediate(resolve))]);
    }
    await worker.terminate();
    // Fill the ring and the backlog for the dead consumer. The next incarnation must see neither.
    fill(incarnation);
    sender.flush();
  }
  events.count('abandoned messages', sender.abandonedMessages);
  mine.close();
});
