import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Read, Reads } from '../../../src/member/pending/reads.js';
import type { Raft } from '../../../src/member/raft/raft.js';
import type { ProposalResult } from '../../../src/member/raft/types.js';
import { etcdErrorName } from '../../../src/wire/errors.js';

function fakeRaft(getResult: () => ProposalResult): { raft: Raft; contexts: number[] } {
  const contexts: number[] = [];
  const readIndex = (context: number): ProposalResult => {
    contexts.push(context);
    return getResult();
  };
  return { raft: { readIndex } as unknown as Raft, contexts };
}

/** Creates numbered reads and records which are confirmed and which fail. */
class Outcomes {
  readonly closed = new Set<number>();
  #log: string[] = [];

  read(id: number): Read {
    const { closed } = this;
    return {
      get closed() {
        return closed.has(id);
      },
      confirmed: () => void this.#log.push(`${id}`),
      failed: error => void this.#log.push(`${id}: ${etcdErrorName(error)}`),
    };
  }

  take(): string[] {
    return this.#log.splice(0);
  }
}

test('reads of one turn share a ReadIndex request and wait until its index is applied', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  reads.add(outcomes.read(1));
  reads.add(outcomes.read(2));
  reads.requestReadIndex(raft, 0);
  reads.requestReadIndex(raft, 1);
  assert.equal(contexts.length, 1);
  reads.applied(100);
  assert.deepEqual(outcomes.take(), [], 'not confirmed');
  reads.confirm(contexts[0] as number, 7);
  reads.applied(6);
  assert.deepEqual(outcomes.take(), [], 'not applied');
  reads.applied(7);
  assert.deepEqual(outcomes.take(), ['1', '2']);
  reads.applied(8);
  assert.deepEqual(outcomes.take(), []);
  assert.equal(reads.size, 0);
});

test('Reads.applied returns true only if it confirmed a read that is not a key read', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  const confirm = (...batch: Read[]): boolean => {
    for (const read of batch) reads.add(read);
    reads.requestReadIndex(raft, 0);
    reads.confirm(contexts.at(-1) as number, 7);
    assert.equal(reads.applied(6), false);
    return reads.applied(7);
  };
  const keyRead = (id: number): Read => ({ ...outcomes.read(id), isKeyRead: true });
  assert.equal(confirm(keyRead(1), keyRead(2)), false);
  assert.equal(confirm(outcomes.read(3), keyRead(4)), true);
  assert.deepEqual(outcomes.take(), ['1', '2', '3', '4']);
});

test('a ReadIndex request is retried, and a late response proves the leadership only as of the first request', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'forwarded');
  reads.add(outcomes.read(1));
  reads.requestReadIndex(raft, 0);
  reads.requestReadIndex(raft, 499);
  assert.equal(contexts.length, 1);
  reads.requestReadIndex(raft, 500);
  assert.equal(contexts.length, 2);
  for (const context of contexts) {
    reads.confirm(context, 1);
    reads.applied(10);
    assert.equal(reads.size, 0);
  }
  assert.deepEqual(outcomes.take(), ['1']);
  assert.equal(reads.leaderConfirmedMs, 0);
});

test('a ReadIndex response confirms the reads that arrived before its request, and no later one', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'forwarded');
  for (const id of [1, 2, 3]) {
    reads.add(outcomes.read(id));
    reads.requestReadIndex(raft, id);
  }
  reads.requestReadIndex(raft, 600);
  const [first, second, third] = contexts as [number, number, number];
  assert.deepEqual(contexts.slice(3), [third], 'only the newest batch is retried');
  for (const context of [third + 1, second, second, first]) reads.confirm(context, 1);
  reads.applied(10);
  assert.deepEqual(outcomes.take(), ['1', '2']);
});

test('a leader change fails in-flight reads but not those that wait for a leader', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  let result: ProposalResult = 'accepted';
  const { raft } = fakeRaft(() => result);
  reads.add(outcomes.read(1));
  reads.requestReadIndex(raft, 0);
  result = 'dropped';
  reads.add(outcomes.read(2));
  reads.requestReadIndex(raft, 1);
  reads.leaderChanged();
  assert.deepEqual(outcomes.take(), ['1: LeaderChanged']);
  assert.equal(reads.size, 1);
});

test('Reads.tick drops canceled reads and fails those that have timed out', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  let result: ProposalResult = 'dropped';
  const { raft } = fakeRaft(() => result);
  reads.add(outcomes.read(1));
  reads.requestReadIndex(raft, 0);
  result = 'accepted';
  for (const id of [2, 3]) reads.add(outcomes.read(id));
  reads.requestReadIndex(raft, 10);
  outcomes.closed.add(3);
  assert.equal(reads.size, 3);
  reads.tick(100, 7000);
  assert.equal(reads.size, 2, 'a canceled read must be dropped at the next tick');
  reads.tick(7009, 7000);
  assert.deepEqual(outcomes.take(), ['1: Timeout']);
  reads.tick(7010, 7000);
  assert.deepEqual(outcomes.take(), ['2: Timeout']);
  assert.equal(reads.size, 0);
});

test('a canceled read is not confirmed', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  for (const id of [1, 2]) reads.add(outcomes.read(id));
  reads.requestReadIndex(raft, 0);
  reads.confirm(contexts[0] as number, 1);
  outcomes.closed.add(1);
  reads.applied(1);
  assert.deepEqual(outcomes.take(), ['2']);
});

test('ReadIndex contexts differ between incarnations of a member', () => {
  const contextOf = (incarnation: number): number => {
    const reads = new Reads(incarnation);
    const { raft, contexts } = fakeRaft(() => 'forwarded');
    reads.add(new Outcomes().read(1));
    reads.requestReadIndex(raft, 0);
    return contexts[0] as number;
  };
  assert.notEqual(contextOf(1), contextOf(2));
  assert.ok(Number.isSafeInteger(contextOf(2 ** 20)));
});
