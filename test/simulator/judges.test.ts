/** The judges, by themselves: each finds what it is for in a history made by hand, and lets the right one pass. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { Broken, type Call, type History } from './history.js';
import { judgeEpochs } from './judges/epochs.js';
import { judgeRealTime } from './judges/real-time.js';
import { judgeBySearch } from './judges/search.js';
import { judgeSnapshots } from './judges/snapshots.js';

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
    ...(returnedMs === undefined ? {} : { answer: { response, returnedMs, epoch: 0 } }),
  };
}

function get(value: string | undefined, calledMs: number, returnedMs: number, revision = 0n): Call {
  const response = full('RangeResponse', { header: { revision }, kvs: value === undefined ? [] : [kv(value)] });
  return {
    method: 'Range',
    request: full('RangeRequest', { key }),
    calledMs,
    epochMin: 0,
    answer: { response, returnedMs, epoch: 0 },
  };
}

const history = (...calls: Call[]): History => ({ calls, watched: [], leases: [], held: [], snapshots: [] });
const breaks = (judge: string) => (error: unknown) => error instanceof Broken && error.judge === judge;

test('the search: calls at one time in any order, stale reads never', () => {
  assert.equal(judgeBySearch(history(put('1', 0, 10), get(undefined, 1, 2), get('1', 3, 4))), 0);
  assert.throws(() => judgeBySearch(history(put('1', 0, 1), get(undefined, 2, 3))), breaks('search'));
  assert.throws(() => judgeBySearch(history(put('1', 0, 9), get('1', 1, 2), get(undefined, 3, 4))), breaks('search'));
});

test('the search: who has no answer may have had an effect, at any time behind, or none', () => {
  assert.equal(judgeBySearch(history(put('1', 0), get(undefined, 1, 2), get('1', 3, 4))), 0);
  assert.equal(judgeBySearch(history(put('1', 0), get(undefined, 1, 2))), 0);
  assert.throws(() => judgeBySearch(history(put('1', 5), get('1', 1, 2))), breaks('search'));
});

test('by revision: nobody sees less than what was seen before', () => {
  judgeRealTime(history(put('1', 0, 10, 2n), get(undefined, 1, 2, 1n)));
  assert.throws(() => judgeRealTime(history(put('1', 0, 1, 2n), get(undefined, 2, 3, 1n))), breaks('real time'));
  assert.throws(() => judgeRealTime(history(get('1', 0, 1, 2n), put('1', 2, 3, 2n))), breaks('real time'));
});

/** Calls on one register that happen at once somewhere between their times; `lies`: one of them may be answered wrongly. */
function randomHistory(seed: number, lies: boolean): History {
  const prng = new Prng(seed);
  const calls: Call[] = [];
  let value: string | undefined;
  let revision = 1n;
  const liar = lies ? prng.nextBelow(8) : -1;
  const past: { value: string | undefined; revision: bigint }[] = [{ value, revision }];
  for (let at = 0; at < 8; at += 1) {
    const [calledMs, returnedMs] = [at * 10 - prng.nextBelow(25), at * 10 + 1 + prng.nextBelow(25)];
    if (prng.nextBelow(2) === 0) {
      revision += 1n;
      calls.push(put(`${at}`, calledMs, returnedMs, revision, value));
      value = `${at}`;
      past.push({ value, revision });
    } else {
      const seen = at === liar ? past[prng.nextBelow(past.length)]! : { value, revision };
      calls.push(get(seen.value, calledMs, returnedMs, seen.revision));
    }
  }
  return history(...calls);
}

test('both ways to judge agree, on thousands of small histories', () => {
  const refused = { 'real time': 0, search: 0 };
  for (let seed = 0; seed < 3_000; seed += 1) {
    const given = randomHistory(seed, seed % 2 === 1);
    const verdicts = [judgeRealTime, judgeBySearch].map(judge => {
      try {
        judge(given);
        return true;
      } catch (error) {
        assert.ok(error instanceof Broken);
        refused[error.judge as keyof typeof refused] += 1;
        return false;
      }
    });
    assert.equal(verdicts[0], verdicts[1], `seed ${seed}`);
    if (seed % 2 === 0) assert.ok(verdicts[0], `seed ${seed}: nobody lied`);
  }
  assert.ok(refused.search > 100, `${refused.search} histories were refused`);
});

test('after a restore, calls see the writes up to the checkpoint and none after it', () => {
  const inEpoch = (call: Call, epoch: number): Call => ({ ...call, epochMin: 1, answer: { ...call.answer!, epoch } });
  // Revision 2 is restored, which undoes the second put.
  const judge = (last: Call): boolean => {
    const calls = [put('kept', 0, 1, 2n), put('undone', 2, 3, 3n, 'kept'), last];
    return judgeEpochs({ ...history(...calls), leases: [[], []], restoredRevisions: [2n] }, 2n);
  };
  judge(inEpoch(get('kept', 4, 5, 2n), 1));
  assert.throws(() => judge(inEpoch(get('undone', 4, 5, 3n), 1)), breaks('search'));
  assert.throws(() => judge(inEpoch(get(undefined, 4, 5, 1n), 1)), breaks('real time'));
  assert.throws(() => judge(inEpoch(get('undone', 4, 5, 3n), 0)), breaks('checkpoints'));
  assert.throws(() => judge(inEpoch(get('kept', 4, 5, 2n), 2)), breaks('checkpoints'));
});

test('a snapshot has all that was read before, less what was compacted, and nothing else', () => {
  const change = (main: bigint, value: string) => {
    return { main, sub: 0n, key: 'k', kv: { key: 'k', create: 2n, mod: main, version: main - 1n, value, lease: 0n } };
  };
  const changes = [change(2n, 'a'), change(3n, 'b'), change(4n, 'c')];
  const judge = (records: typeof changes, compactedMax = 0n): void => {
    const snapshots = [{ member: 'm1', epoch: 0, revisionMin: 3n, compactedMax, records }];
    judgeSnapshots({ ...history(), snapshots }, { changes, isWhole: true });
  };
  judge(changes.slice(0, 2));
  judge(changes.slice(1), 3n);
  assert.throws(() => judge(changes.slice(0, 1)), /lacks revision 3/);
  assert.throws(() => judge(changes.slice(1)), /lacks .*"a"/);
  assert.throws(() => judge([change(2n, 'a'), change(3n, 'other')]), /never happened/);
});
