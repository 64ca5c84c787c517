/** Unit tests of the checkers: each rejects a constructed invalid history and accepts a valid one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { checkEpochs } from './checkers/epochs.js';
import { checkRealTime } from './checkers/real-time.js';
import { checkBySearch } from './checkers/search.js';
import { checkSnapshots } from './checkers/snapshots.js';
import { type Call, type History, Violation } from './history.js';

const full = (name: string, fields: Message): Message => decodeMessage(name, encodeMessage(name, fields));
const key = Buffer.from('k');
const kv = (value: string): Message => ({ key, value: Buffer.from(value), version: 1n });

function put(value: string, calledMs: number, returnedMs?: number, revision = 0n, previous?: string): Call {
  const request = full('PutRequest', { key, value: Buffer.from(value), prev_kv: true });
  const prev = previous === undefined ? {} : { prev_kv: kv(previous) };
  const response = full('PutResponse', { header: { revision }, ...prev });
  return {
    method: 'Put',
    request,
    calledMs,
    epochMin: 0,
    ...(returnedMs === undefined ? {} : { result: { response, returnedMs, epoch: 0 } }),
  };
}

function get(value: string | undefined, calledMs: number, returnedMs: number, revision = 0n): Call {
  const response = full('RangeResponse', { header: { revision }, kvs: value === undefined ? [] : [kv(value)] });
  return {
    method: 'Range',
    request: full('RangeRequest', { key }),
    calledMs,
    epochMin: 0,
    result: { response, returnedMs, epoch: 0 },
  };
}

const history = (...calls: Call[]): History => ({ calls, watched: [], leases: [], held: [], snapshots: [] });
const violates = (checker: string) => (error: unknown) => error instanceof Violation && error.checker === checker;

test('the search checker accepts any order of concurrent calls and rejects stale reads', () => {
  assert.equal(checkBySearch(history(put('1', 0, 10), get(undefined, 1, 2), get('1', 3, 4))), 0);
  assert.throws(() => checkBySearch(history(put('1', 0, 1), get(undefined, 2, 3))), violates('search'));
  assert.throws(() => checkBySearch(history(put('1', 0, 9), get('1', 1, 2), get(undefined, 3, 4))), violates('search'));
});

test('the search checker lets a call without a response take effect at any later time, or never', () => {
  assert.equal(checkBySearch(history(put('1', 0), get(undefined, 1, 2), get('1', 3, 4))), 0);
  assert.equal(checkBySearch(history(put('1', 0), get(undefined, 1, 2))), 0);
  assert.throws(() => checkBySearch(history(put('1', 5), get('1', 1, 2))), violates('search'));
});

test('the real-time checker rejects a revision older than one that was already returned', () => {
  checkRealTime(history(put('1', 0, 10, 2n), get(undefined, 1, 2, 1n)));
  assert.throws(() => checkRealTime(history(put('1', 0, 1, 2n), get(undefined, 2, 3, 1n))), violates('real time'));
  assert.throws(() => checkRealTime(history(get('1', 0, 1, 2n), put('1', 2, 3, 2n))), violates('real time'));
});

/** Generates atomic calls on one register. With `allowStale`, one read may return a stale value. */
function randomHistory(seed: number, allowStale: boolean): History {
  const prng = new Prng(seed);
  const calls: Call[] = [];
  let value: string | undefined;
  let revision = 1n;
  const staleAt = allowStale ? prng.nextBelow(8) : -1;
  const past: { value: string | undefined; revision: bigint }[] = [{ value, revision }];
  for (let at = 0; at < 8; at += 1) {
    const [calledMs, returnedMs] = [at * 10 - prng.nextBelow(25), at * 10 + 1 + prng.nextBelow(25)];
    if (prng.nextBelow(2) === 0) {
      revision += 1n;
      calls.push(put(`${at}`, calledMs, returnedMs, revision, value));
      value = `${at}`;
      past.push({ value, revision });
    } else {
      const seen = at === staleAt ? past[prng.nextBelow(past.length)]! : { value, revision };
      calls.push(get(seen.value, calledMs, returnedMs, seen.revision));
    }
  }
  return history(...calls);
}

test('the search and real-time checkers agree on 3,000 small histories', () => {
  const rejected = { 'real time': 0, search: 0 };
  for (let seed = 0; seed < 3_000; seed += 1) {
    const given = randomHistory(seed, seed % 2 === 1);
    const verdicts = [checkRealTime, checkBySearch].map(check => {
      try {
        check(given);
        return true;
      } catch (error) {
        assert.ok(error instanceof Violation);
        rejected[error.checker as keyof typeof rejected] += 1;
        return false;
      }
    });
    assert.equal(verdicts[0], verdicts[1], `seed ${seed}`);
    if (seed % 2 === 0) assert.ok(verdicts[0], `seed ${seed}: the history is valid`);
  }
  assert.ok(rejected.search > 100, `${rejected.search} histories were rejected`);
});

test('after a restore, calls see the writes up to the checkpoint and none after it', () => {
  const inEpoch = (call: Call, epoch: number): Call => ({ ...call, epochMin: 1, result: { ...call.result!, epoch } });
  // Revision 2 is restored, which undoes the second put.
  const check = (last: Call): boolean => {
    const calls = [put('kept', 0, 1, 2n), put('undone', 2, 3, 3n, 'kept'), last];
    return checkEpochs({ ...history(...calls), leases: [[], []], restoredRevisions: [2n] }, 2n);
  };
  check(inEpoch(get('kept', 4, 5, 2n), 1));
  assert.throws(() => check(inEpoch(get('undone', 4, 5, 3n), 1)), violates('search'));
  assert.throws(() => check(inEpoch(get(undefined, 4, 5, 1n), 1)), violates('real time'));
  assert.throws(() => check(inEpoch(get('undone', 4, 5, 3n), 0)), violates('checkpoints'));
  assert.throws(() => check(inEpoch(get('kept', 4, 5, 2n), 2)), violates('checkpoints'));
});

test('the snapshot checker requires exactly the uncompacted history up to an earlier read', () => {
  const change = (main: bigint, value: string) => {
    return { main, sub: 0n, key: 'k', kv: { key: 'k', create: 2n, mod: main, version: main - 1n, value, lease: 0n } };
  };
  const changes = [change(2n, 'a'), change(3n, 'b'), change(4n, 'c')];
  const check = (records: typeof changes, compactedMax = 0n): void => {
    const snapshots = [{ member: 'm1', epoch: 0, revisionMin: 3n, compactedMax, records }];
    checkSnapshots({ ...history(), snapshots }, { changes, isComplete: true });
  };
  check(changes.slice(0, 2));
  check(changes.slice(1), 3n);
  assert.throws(() => check(changes.slice(0, 1)), /lacks revision 3/);
  assert.throws(() => check(changes.slice(1)), /lacks .*"a"/);
  assert.throws(() => check([change(2n, 'a'), change(3n, 'other')]), /never happened/);
});
