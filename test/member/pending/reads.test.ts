import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Read, Reads } from '../../../src/member/pending/reads.js';
import type { Raft } from '../../../src/member/raft/raft.js';
import type { ProposalResult } from '../../../src/member/raft/types.js';
import { etcdErrorName } from '../../../src/wire/errors.js';

function fakeRaft(answer: () => ProposalResult): { raft: Raft; contexts: number[] } {
  const contexts: number[] = [];
  const readIndex = (context: number): ProposalResult => {
    contexts.push(context);
    return answer();
  };
  return { raft: { readIndex } as unknown as Raft, contexts };
}

/** Reads by number: which are confirmed, and which fail. */
class Outcomes {
  readonly over = new Set<number>();
  #heard: string[] = [];

  read(id: number): Read {
    const { over } = this;
    return {
      get over() {
        return over.has(id);
      },
      confirmed: () => void this.#heard.push(`${id}`),
      failed: error => void this.#heard.push(`${id}: ${etcdErrorName(error)}`),
    };
  }

  heard(): string[] {
    return this.#heard.splice(0);
  }
}

test('reads of one turn share a question and wait for its index', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  reads.add(outcomes.read(1));
  reads.add(outcomes.read(2));
  reads.ask(raft, 0);
  reads.ask(raft, 1);
  assert.equal(contexts.length, 1);
  reads.applied(100);
  assert.deepEqual(outcomes.heard(), [], 'not confirmed');
  reads.confirm(contexts[0] as number, 7);
  reads.applied(6);
  assert.deepEqual(outcomes.heard(), [], 'not applied');
  reads.applied(7);
  assert.deepEqual(outcomes.heard(), ['1', '2']);
  reads.applied(8);
  assert.deepEqual(outcomes.heard(), []);
  assert.equal(reads.size, 0);
});

test('the member hears of every confirmed read but those of keys', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  const confirm = (...batch: Read[]): boolean => {
    for (const read of batch) reads.add(read);
    reads.ask(raft, 0);
    reads.confirm(contexts.at(-1) as number, 7);
    assert.equal(reads.applied(6), false);
    return reads.applied(7);
  };
  const ofKeys = (id: number): Read => ({ ...outcomes.read(id), isOfKeys: true });
  assert.equal(confirm(ofKeys(1), ofKeys(2)), false);
  assert.equal(confirm(outcomes.read(3), ofKeys(4)), true);
  assert.deepEqual(outcomes.heard(), ['1', '2', '3', '4']);
});

test('a retry has a context of its own, and an answer to the old one counts for nothing', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'forwarded');
  reads.add(outcomes.read(1));
  reads.ask(raft, 0);
  reads.ask(raft, 499);
  assert.equal(contexts.length, 1);
  reads.ask(raft, 500);
  assert.equal(contexts.length, 2);
  assert.notEqual(contexts[0], contexts[1]);
  reads.confirm(contexts[0] as number, 1);
  reads.applied(10);
  assert.deepEqual(outcomes.heard(), []);
  reads.confirm(contexts[1] as number, 1);
  reads.applied(10);
  assert.deepEqual(outcomes.heard(), ['1']);
});

test('a leader change ends what was asked of the former leader, not what waits for one', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  let result: ProposalResult = 'accepted';
  const { raft } = fakeRaft(() => result);
  reads.add(outcomes.read(1));
  reads.ask(raft, 0);
  result = 'dropped';
  reads.add(outcomes.read(2));
  reads.ask(raft, 1);
  reads.leaderChanged();
  assert.deepEqual(outcomes.heard(), ['1: LeaderChanged']);
  assert.equal(reads.size, 1);
});

test('cancelled reads are dropped, late ones fail', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  let result: ProposalResult = 'dropped';
  const { raft } = fakeRaft(() => result);
  reads.add(outcomes.read(1));
  reads.ask(raft, 0);
  result = 'accepted';
  for (const id of [2, 3]) reads.add(outcomes.read(id));
  reads.ask(raft, 10);
  outcomes.over.add(3);
  assert.equal(reads.size, 3);
  reads.tick(100, 7000);
  assert.equal(reads.size, 2, 'what nobody waits for is kept for a tick');
  reads.tick(7009, 7000);
  assert.deepEqual(outcomes.heard(), ['1: Timeout']);
  reads.tick(7010, 7000);
  assert.deepEqual(outcomes.heard(), ['2: Timeout']);
  assert.equal(reads.size, 0);
});

test('a cancelled read does not run', () => {
  const reads = new Reads(1);
  const outcomes = new Outcomes();
  const { raft, contexts } = fakeRaft(() => 'accepted');
  for (const id of [1, 2]) reads.add(outcomes.read(id));
  reads.ask(raft, 0);
  reads.confirm(contexts[0] as number, 1);
  outcomes.over.add(1);
  reads.applied(1);
  assert.deepEqual(outcomes.heard(), ['2']);
});

test('an answer to a former incarnation’s question means nothing to the next', () => {
  const contextOf = (incarnation: number): number => {
    const reads = new Reads(incarnation);
    const { raft, contexts } = fakeRaft(() => 'forwarded');
    reads.add(new Outcomes().read(1));
    reads.ask(raft, 0);
    return contexts[0] as number;
  };
  assert.notEqual(contextOf(1), contextOf(2));
  assert.ok(Number.isSafeInteger(contextOf(2 ** 20)));
});
