/**
 * Tests of the checker, part 2: correct and incorrect write results, read results and cache contents.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { History } from './history.js';
import { Ledger, type Operation, type ReadRecord, type WriteRecord } from './ledger.js';
import type { KeyRange, KeyValue, WatchEvent, WatchRequest } from './records.js';
import { type Listing, Reflector } from './reflector.js';
import type { WatchClient, WatchListener } from './watch-client.js';

const range: KeyRange = { key: 'a', rangeEnd: '\0' };
const TOMBSTONE_FIELDS = { value: '', createRevision: 0, version: 0, lease: 0n };

function pair(key: string, modRevision: number, value: string, more: Partial<KeyValue> = {}): KeyValue {
  return { key, value, createRevision: modRevision, modRevision, version: 1, lease: 0n, ...more };
}

function put(kv: KeyValue): WatchEvent {
  return { type: 'put', kv, prevKv: undefined };
}

function deletion(key: string, modRevision: number): WatchEvent {
  return { type: 'delete', kv: { ...TOMBSTONE_FIELDS, key, modRevision }, prevKv: undefined };
}

const a1 = pair('a', 2, 'v1');
const a2 = pair('a', 3, 'v2', { createRevision: 2, version: 2 });
const b1 = pair('b', 3, 'v3');
const leased = [pair('l1', 4, 'v4', { lease: 9n }), pair('l2', 5, 'v5', { lease: 9n })] as const;
const events = [put(a1), put(a2), put(b1), ...leased.map(put), deletion('l1', 6), deletion('l2', 6), deletion('b', 7)];
const history = new History([events]);

function operation({ key, value, lease }: KeyValue): Operation {
  return { type: 'put', key, value, lease };
}

function write(revision: number, operations: readonly Operation[], more: Partial<WriteRecord> = {}): WriteRecord {
  return { client: 'c', guard: undefined, operations, floor: revision - 1, outcome: 'acknowledged', revision, ...more };
}

const DELETE_B: Operation = { type: 'delete', key: 'b', value: '', lease: 0n };
const writes: readonly WriteRecord[] = [
  write(2, [operation(a1)], { guard: { key: 'a', modRevision: 0 } }),
  write(3, [operation(a2), operation(b1)], { guard: { key: 'a', modRevision: 2 } }),
  write(4, [operation(leased[0])]),
  write(5, [operation(leased[1])]),
  write(7, [DELETE_B], { guard: { key: 'b', modRevision: 3 } }),
  write(0, [operation(pair('a', 0, 'v6'))], { outcome: 'unknown', floor: 2 }),
];
const reads: readonly ReadRecord[] = [
  { client: 'c', range, floor: 3, revision: 3, pairs: [a2, b1] },
  { client: 'c', range: { key: 'b', rangeEnd: '' }, floor: 5, revision: 7, pairs: [] },
];

function checkLedger(changedWrites: readonly WriteRecord[], changedReads: readonly ReadRecord[] = reads): string[] {
  const ledger = new Ledger();
  ledger.writes.push(...changedWrites);
  ledger.reads.push(...changedReads);
  return ledger.check(history).map(({ text }) => text);
}

/** Returns the correct writes with one of them modified. */
function changed(at: number, more: Partial<WriteRecord>): WriteRecord[] {
  return writes.map((original, index) => (index === at ? { ...original, ...more } : original));
}

test('a correct ledger passes', () => {
  assert.deepEqual(history.validate(), []);
  assert.deepEqual(checkLedger(writes), []);
  // A write with a lost response explains a put or a deletion just as an acknowledged one does.
  assert.deepEqual(checkLedger(changed(0, { outcome: 'unknown' })), []);
  assert.deepEqual(checkLedger(changed(4, { outcome: 'unknown' })), []);
});

const WRONG_WRITES: readonly [string, readonly WriteRecord[]][] = [
  ['acknowledged at the wrong revision', changed(0, { revision: 4 })],
  ['acknowledged but missing', [...writes, write(8, [operation(pair('x', 8, 'v8'))])]],
  ['operations in the wrong order', changed(1, { operations: [operation(b1), operation(a2)] })],
  ['wrong value', changed(0, { operations: [operation({ ...a1, value: 'other' })] })],
  ['missing lease', changed(2, { operations: [operation({ ...leased[0], lease: 0n })] })],
  ['only one of two operations', changed(1, { operations: [operation(a2)] })],
  ['applied although its guard was false', changed(1, { guard: { key: 'a', modRevision: 0 } })],
  ['applied before it was sent', changed(1, { floor: 3 })],
  ['rejected but applied', changed(0, { outcome: 'rejected' })],
  ['unknown outcome, applied before it was sent', changed(0, { outcome: 'unknown', floor: 5 })],
  ['a put that no client requested', writes.slice(1)],
  ['a delete that no client requested', changed(4, { outcome: 'rejected' })],
];
for (const [text, list] of WRONG_WRITES) {
  test(`the ledger detects an incorrect write: ${text}`, () => assert.notDeepEqual(checkLedger(list), []));
}

const WRONG_READS: readonly [string, Partial<ReadRecord>][] = [
  ['stale', { floor: 4 }],
  ['a key is missing', { pairs: [a2] }],
  ['an extra key', { pairs: [a2, b1, leased[0]] }],
  ['a duplicate key', { pairs: [a2, b1, b1] }],
  ['an older pair', { pairs: [a1, b1] }],
  ['wrong value', { pairs: [{ ...a2, value: 'other' }, b1] }],
];
for (const [text, more] of WRONG_READS) {
  test(`the ledger detects an incorrect read: ${text}`, () =>
    assert.notDeepEqual(checkLedger(writes, [{ ...reads[0]!, ...more }]), []));
}

test('the ledger detects a write that was applied twice', () => {
  const again = new History([[...events, put(pair('a', 8, 'v2', { createRevision: 2, version: 3 }))]]);
  const ledger = new Ledger();
  ledger.writes.push(...changed(1, { outcome: 'unknown' }));
  assert.deepEqual(again.validate(), []);
  assert.match(ledger.check(again)[0]!.text, /v2 is revision 3 and revision 8/);
});

/** Returns the violations of a reflector that listed at revision 3 and then received `batches`. */
async function checkReflector(batches: readonly (readonly WatchEvent[])[]): Promise<string[]> {
  let listener: WatchListener | undefined;
  const client = {
    add(request: WatchRequest, added: WatchListener) {
      assert.equal(request.startRevision, 4);
      listener = added;
    },
  };
  const listed: Listing = { revision: 3, pairs: [a2, b1] };
  const list = async () => listed;
  const reflector = new Reflector({ name: 'r', range, client: client as unknown as WatchClient, list });
  await reflector.start();
  for (const group of batches) listener?.events(group);
  return reflector.check(history, 7).map(({ text }) => text);
}

const LATER_EVENTS = events.slice(3);

test('a cache that received every event once and in order passes', async () => {
  assert.deepEqual(await checkReflector([LATER_EVENTS]), []);
  assert.deepEqual(await checkReflector(LATER_EVENTS.map(event => [event])), []);
});

const WRONG_DELIVERIES: readonly [string, readonly (readonly WatchEvent[])[]][] = [
  ['the last event is missing', [LATER_EVENTS.slice(0, -1)]],
  ['an event in the middle is missing', [[...LATER_EVENTS.slice(0, 1), ...LATER_EVENTS.slice(2)]]],
  ['an event is repeated after a resume', [LATER_EVENTS.slice(0, 2), LATER_EVENTS.slice(1)]],
  ['two events are swapped', [[LATER_EVENTS[1]!, LATER_EVENTS[0]!, ...LATER_EVENTS.slice(2)]]],
  ['an event from before the list', [[events[2]!], LATER_EVENTS]],
];
for (const [text, batches] of WRONG_DELIVERIES) {
  test(`the reflector detects an incorrect cache: ${text}`, async () =>
    assert.notDeepEqual(await checkReflector(batches), []));
}
