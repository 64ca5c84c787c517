import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EnvelopeKind } from '../../src/transport/envelope.js';
import { type Faults, LinkFaultCells, NO_FAULTS } from '../../src/transport/faults.js';
import { assertMessage, createPair, message, type Pair } from './support.js';

const MESSAGES = 2000;

/** Sends MESSAGES messages over a faulty link, one per millisecond, then drains all delayed ones. */
function run(faults: Partial<Faults>): { pair: Pair; ids: number[]; arrivedMs: number[] } {
  const pair = createPair(4096);
  new LinkFaultCells(pair.link).set(faults);
  const arrivedMs: number[] = [];
  const tick = (nowMs: number) => {
    pair.drain(1000, nowMs);
    while (arrivedMs.length < pair.received.length) arrivedMs.push(nowMs);
  };
  for (let id = 0; id < MESSAGES; id++) {
    assert.ok(pair.sender.trySend(EnvelopeKind.Raft, 0, id, message(id, id % 300)));
    pair.sender.flush();
    tick(1000 + id);
  }
  while (pair.receiver.dueMs !== Number.POSITIVE_INFINITY) tick(pair.receiver.dueMs);
  for (const one of pair.received) assertMessage(one, one.id, one.id % 300);
  return { pair, ids: pair.received.map(({ id }) => id), arrivedMs };
}

test('a cut link delivers nothing, and delivers new messages once healed', () => {
  const { pair, ids } = run({ cut: true });
  assert.deepEqual(ids, []);
  assert.equal(pair.receiver.faultDroppedMessages, MESSAGES);
  new LinkFaultCells(pair.link).set({});
  pair.sender.send(EnvelopeKind.Raft, 0, 1, message(1, 700));
  pair.sender.flush();
  pair.drain();
  assertMessage(pair.received[0], 1, 700);
});

test('dropRate drops the given share and preserves the order', () => {
  const { pair, ids } = run({ dropRate: 0.3 });
  // 600 expected, standard deviation 20; the seed is fixed.
  assert.ok(Math.abs(pair.receiver.faultDroppedMessages - 600) < 120);
  assert.equal(ids.length + pair.receiver.faultDroppedMessages, MESSAGES);
  assert.deepEqual(
    ids,
    ids.toSorted((a, b) => a - b),
  );
  assert.deepEqual(run({ dropRate: 1 }).ids, []);
});

test('a delay holds every message within its range and preserves the order', () => {
  const { ids, arrivedMs } = run({ minDelayMs: 20, maxDelayMs: 50 });
  assert.deepEqual(
    ids,
    Array.from({ length: MESSAGES }, (_, id) => id),
  );
  let maxDelayMs = 0;
  for (const [id, at] of arrivedMs.entries()) {
    const delayMs = at - (1000 + id);
    assert.ok(delayMs >= 20 && delayMs <= 50, `message ${id} was held for ${delayMs} ms`);
    maxDelayMs = Math.max(maxDelayMs, delayMs);
  }
  assert.ok(maxDelayMs > 40);
});

test('duplicateRate delivers a second copy later', () => {
  const { ids } = run({ duplicateRate: 0.25 });
  const copies = ids.length - MESSAGES;
  assert.ok(Math.abs(copies - 500) < 120, `${copies} copies`);
  const firsts = ids.filter((id, at) => ids.indexOf(id) === at);
  assert.deepEqual(
    firsts,
    Array.from({ length: MESSAGES }, (_, id) => id),
  );
});

test('reorderRate lets later messages overtake without losing any', () => {
  const { ids } = run({ reorderRate: 0.2 });
  const overtaken = ids.filter((id, at) => at > 0 && id < ids[at - 1]!).length;
  assert.ok(overtaken > 200, `${overtaken} were overtaken`);
  assert.deepEqual(
    ids.toSorted((a, b) => a - b),
    Array.from({ length: MESSAGES }, (_, id) => id),
  );
});

test('combined faults are reproducible with the same seed', () => {
  const faults = { dropRate: 0.1, minDelayMs: 1, maxDelayMs: 9, duplicateRate: 0.1, reorderRate: 0.1 };
  assert.deepEqual(run(faults).ids, run(faults).ids);
});

test('delayed messages still arrive in order after the faults are cleared', () => {
  const pair = createPair(4096);
  const faults = new LinkFaultCells(pair.link);
  faults.set({ minDelayMs: 100, maxDelayMs: 100 });
  const send = (id: number) => {
    pair.sender.send(EnvelopeKind.Raft, 0, id, message(id, 20));
    pair.sender.flush();
  };
  send(1);
  assert.equal(pair.drain(10, 1000), 1);
  faults.set({});
  send(2);
  pair.drain(10, 1050);
  assert.equal(pair.received.length, 0);
  assert.equal(pair.receiver.dueMs, 1100);
  assert.equal(pair.drain(10, 1100), 2);
  send(3);
  pair.drain(); // No clock is needed any more.
  assert.deepEqual(
    pair.received.map(({ id }) => id),
    [1, 2, 3],
  );
});

test('delayed messages are dropped when the link is cut', () => {
  const pair = createPair(4096);
  const faults = new LinkFaultCells(pair.link);
  faults.set({ minDelayMs: 10, maxDelayMs: 10 });
  pair.sender.send(EnvelopeKind.Raft, 0, 1, message(1, 20));
  pair.sender.flush();
  pair.drain(10, 1000);
  faults.set({ cut: true });
  pair.drain(10, 2000);
  assert.deepEqual(pair.received, []);
  assert.equal(pair.receiver.faultDroppedMessages, 1);
});

test('the queue of delayed messages is bounded', () => {
  const pair = createPair(65536);
  new LinkFaultCells(pair.link).set({ minDelayMs: 1000, maxDelayMs: 1000 });
  for (let id = 0; id < 5000; id++) {
    pair.sender.send(EnvelopeKind.Raft, 0, id, message(id, 8));
    pair.sender.flush();
    pair.drain(10, 1);
  }
  pair.drain(10, 1001);
  assert.equal(pair.received.length, 4096);
  assert.equal(pair.receiver.faultDroppedMessages, 5000 - 4096);
});

test('a throwing handler loses only the delayed message that it was given', () => {
  const pair = createPair(4096);
  new LinkFaultCells(pair.link).set({ minDelayMs: 1, maxDelayMs: 1 });
  for (let id = 0; id < 3; id++) pair.sender.send(EnvelopeKind.Raft, 0, id, message(id, 8));
  pair.sender.flush();
  pair.drain(10, 1000);
  assert.throws(() => {
    pair.receiver.drain(() => assert.fail('no'), 10, 1001);
  }, /no/);
  pair.drain(10, 1001);
  assert.deepEqual(
    pair.received.map(({ id }) => id),
    [1, 2],
  );
});

test('fault settings read back as set, and invalid values are rejected', () => {
  const { link } = createPair(1024);
  const faults = new LinkFaultCells(link);
  assert.deepEqual(faults.get(), NO_FAULTS);
  const all = { cut: true, dropRate: 0.001, minDelayMs: 2, maxDelayMs: 3, duplicateRate: 0.004, reorderRate: 0.005 };
  faults.set(all);
  assert.deepEqual(new LinkFaultCells(link).get(), all);
  faults.set({ cut: false });
  assert.deepEqual(faults.get(), NO_FAULTS);
  assert.throws(() => faults.set({ dropRate: 1.001 }), /rate/);
  assert.throws(() => faults.set({ minDelayMs: 5, maxDelayMs: 4 }), /delay/);
});

test('draining a link with faults requires a clock', () => {
  const { link, drain } = createPair(1024);
  new LinkFaultCells(link).set({ dropRate: 0.001 });
  assert.throws(() => drain(), /clock/);
});

test('a link rounds a rate to 0.001, but never to 0 or 1', () => {
  const cells = new LinkFaultCells(createPair(4096).link);
  const round = (dropRate: number): number => {
    cells.set({ dropRate });
    return cells.get().dropRate;
  };
  assert.deepEqual([0, 0.0004, 0.0254, 0.9999, 1].map(round), [0, 0.001, 0.025, 0.999, 1]);
});
