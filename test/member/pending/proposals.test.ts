import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Proposals } from '../../../src/member/pending/proposals.js';
import { RequestIds } from '../../../src/member/pending/request-ids.js';
import type { Raft } from '../../../src/member/raft/raft.js';
import type { ProposalResult, Proposal as RaftProposal } from '../../../src/member/raft/types.js';
import { PROPOSED_WEIGHT_PER_TURN } from '../../../src/member/turn-limits.js';
import { RecordingCalls } from '../../support/open-calls.js';

/** Creates a fake Raft that returns the given result and records the entries that it accepts. */
function fakeRaft(getResult: () => ProposalResult): { raft: Raft; accepted: Uint8Array[] } {
  const accepted: Uint8Array[] = [];
  const propose = (batch: readonly RaftProposal[]): ProposalResult => {
    const result = getResult();
    if (result !== 'dropped') accepted.push(...batch.map(({ data }) => data));
    return result;
  };
  return { raft: { propose } as unknown as Raft, accepted };
}

const ids = new RequestIds(1n, 0n);
const STABLE_LEADER = { electedMs: Number.NEGATIVE_INFINITY, electionTimeoutMs: 1000 };
const data = (byte: number): Uint8Array => new Uint8Array([byte]);

test('a dropped proposal is retried, and an accepted one never is', () => {
  const proposals = new Proposals();
  let result: ProposalResult = 'dropped';
  const { raft, accepted } = fakeRaft(() => result);
  proposals.add(ids.nextCounter(), data(1), 0);
  proposals.offer(raft);
  assert.equal(accepted.length, 0);
  result = 'forwarded';
  proposals.add(ids.nextCounter(), data(2), 0);
  proposals.offer(raft);
  proposals.offer(raft);
  assert.deepEqual(accepted, [data(1), data(2)]);
});

test('a backlog of proposals is offered in order, in batches limited per turn', () => {
  const proposals = new Proposals();
  const { raft, accepted } = fakeRaft(() => 'accepted');
  const sent = Array.from({ length: 6 }, (_, at) => new Uint8Array(PROPOSED_WEIGHT_PER_TURN / 2).fill(at));
  for (const bytes of sent) proposals.add(ids.nextCounter(), bytes, 0);
  const batchSizes: number[] = [];
  let more = true;
  while (more) {
    const before = accepted.length;
    more = proposals.offer(raft);
    batchSizes.push(accepted.length - before);
  }
  assert.deepEqual(batchSizes, [2, 2, 2]);
  assert.deepEqual(accepted, sent);
});

test('proposals beyond sentBytesMax wait until others are applied, and an oversized one is rejected', () => {
  const proposals = new Proposals();
  const { raft, accepted } = fakeRaft(() => 'accepted');
  const counters = [90, 30, 40, 50].map(bytes => {
    const counter = ids.nextCounter();
    proposals.add(counter, new Uint8Array(bytes), 0);
    return counter;
  });
  assert.equal(proposals.offer(raft, 80), false);
  assert.equal(proposals.offer(raft, 80), false);
  assert.deepEqual(
    accepted.map(({ length }) => length),
    [30, 40],
  );
  proposals.applied(counters[2] as number);
  proposals.offer(raft, 80);
  assert.equal(accepted.length, 3);
  assert.equal(proposals.bytes, 80);
});

test('Proposals.applied returns a proposal only once', () => {
  const proposals = new Proposals();
  const call = new RecordingCalls().make(7);
  const counter = ids.nextCounter();
  proposals.add(counter, data(1), 0, call, { authRevision: 5 });
  const proposal = proposals.applied(counter);
  assert.deepEqual([proposal?.call, proposal?.authRevision], [call, 5]);
  assert.equal(proposals.applied(counter), undefined);
  assert.equal(proposals.size, 0);
  call.reply(data(1));
  assert.equal(proposals.failed, 0);
});

test('a canceled proposal is never offered, or is forgotten if Raft has already accepted it', () => {
  const proposals = new Proposals();
  const calls = new RecordingCalls();
  const { raft, accepted } = fakeRaft(() => 'accepted');
  const [first, second] = [ids.nextCounter(), ids.nextCounter()];
  proposals.add(first, data(1), 0, calls.make(1));
  proposals.add(second, data(2), 0, calls.make(2));
  calls.cancel(1);
  assert.equal(proposals.offer(raft), false);
  assert.deepEqual(accepted, [data(2)]);
  calls.cancel(2);
  assert.equal(proposals.applied(second), undefined);
  assert.deepEqual([proposals.size, proposals.failed], [0, 2]);
  assert.equal(proposals.offer(raft), false);
  assert.deepEqual(accepted, [data(2)]);
});

test('proposals that are canceled while Raft drops entries are not offered after the next tick', () => {
  const proposals = new Proposals();
  const calls = new RecordingCalls();
  let result: ProposalResult = 'dropped';
  const { raft, accepted } = fakeRaft(() => result);
  for (const id of [1, 2, 3]) proposals.add(ids.nextCounter(), data(id), 0, calls.make(id));
  proposals.offer(raft);
  for (const id of [1, 3]) calls.cancel(id);
  proposals.tick(100, 7000, STABLE_LEADER);
  result = 'accepted';
  assert.equal(proposals.offer(raft), false);
  assert.deepEqual(accepted, [data(2)]);
});

test("a proposal times out with etcd's error for an accepted or an unsent entry", () => {
  const proposals = new Proposals();
  const calls = new RecordingCalls();
  let result: ProposalResult = 'accepted';
  const { raft } = fakeRaft(() => result);
  proposals.add(ids.nextCounter(), data(1), 100, calls.make(1));
  proposals.offer(raft);
  result = 'dropped';
  proposals.add(ids.nextCounter(), data(2), 200, calls.make(2));
  proposals.offer(raft);
  proposals.add(ids.nextCounter(), data(3), 5000, calls.make(3));
  proposals.tick(7099, 7000, STABLE_LEADER);
  assert.deepEqual(calls.told(), []);
  proposals.tick(7200, 7000, STABLE_LEADER);
  assert.deepEqual(calls.told(), ['1: Timeout', '2: ContextDeadlineExceeded']);
  assert.equal(proposals.size, 1);
});

test('a proposal made around a leader failure times out with TimeoutDueToLeaderFail', () => {
  const proposals = new Proposals();
  const calls = new RecordingCalls();
  const { raft } = fakeRaft(() => 'forwarded');
  proposals.add(ids.nextCounter(), data(1), 100, calls.make(1));
  proposals.offer(raft);
  proposals.tick(7200, 7000, { electedMs: 1500, electionTimeoutMs: 1000 });
  assert.deepEqual(calls.told(), ['1: TimeoutDueToLeaderFail']);
});

test('reserved bytes delay later proposals until their entry is applied or the term changes', () => {
  const proposals = new Proposals();
  const { raft, accepted } = fakeRaft(() => 'accepted');
  const admission = {
    reservedBytes: 10,
    decide: (inFlightBytes: number) => (inFlightBytes > 0 ? 'wait' : 'admit'),
  } as const;
  for (const counter of [1, 2, 3, 4]) proposals.add(counter, data(counter), 0, undefined, { admission });
  const offerInTerm = (term: number): number => {
    proposals.offer(Object.assign(raft, { term }));
    return accepted.length;
  };
  assert.deepEqual([offerInTerm(1), offerInTerm(1)], [1, 1]);
  proposals.applied(1);
  assert.deepEqual([offerInTerm(1), offerInTerm(2)], [2, 3]);
  proposals.applied(2);
  assert.equal(offerInTerm(2), 3, 'an entry of the earlier term releases nothing');
});

test('applying a proposal with reserved bytes restarts the timeouts of later proposals only', () => {
  const proposals = new Proposals();
  const admission = { reservedBytes: 10, decide: () => 'admit' as const };
  for (const counter of [1, 2, 3]) proposals.add(counter, data(counter), 0, undefined, { admission });
  proposals.offer(fakeRaft(() => 'accepted').raft);
  proposals.applied(2);
  const sizes = [7_000, 13_999, 14_000].map(nowMs => {
    proposals.tick(nowMs, 7_000, STABLE_LEADER);
    return proposals.size;
  });
  assert.deepEqual(sizes, [1, 1, 0]);
});
