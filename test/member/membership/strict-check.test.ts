import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberRecord } from '../../../src/member/membership/member-record.js';
import {
  type ClusterView,
  checkAddition,
  checkPromotion,
  checkRemoval,
} from '../../../src/member/membership/strict-check.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';

const { MemberNotEnoughStarted, Unhealthy } = EtcdErrorCode;
const HEALTHY_MS = 5_000;

/**
 * Builds a cluster from one letter per member, starting with the member that receives the request: S a started voter, s
 * a started voter connected for less than five seconds, d a started voter that is down, u a voter that never started, L
 * a learner.
 */
function cluster(layout: string): ClusterView {
  const letters = [...layout];
  const members = letters.map((letter, at): MemberRecord => {
    const name = letter === 'u' ? '' : `m${at}`;
    return { id: BigInt(at + 1), name, peerUrls: [], clientUrls: [], isLearner: letter === 'L' };
  });
  const forMs: Readonly<Record<string, number | undefined>> = { S: HEALTHY_MS, L: HEALTHY_MS, s: HEALTHY_MS - 1 };
  return { self: 1n, members, connectedForMs: id => forMs[letters[Number(id) - 1] as string] };
}

for (const [layout, asVoter, asLearner] of [
  ['S', undefined, undefined],
  ['Su', MemberNotEnoughStarted, Unhealthy],
  ['SS', undefined, undefined],
  ['Ss', Unhealthy, Unhealthy],
  ['SSS', undefined, undefined],
  ['SSs', Unhealthy, Unhealthy],
  ['SSd', Unhealthy, Unhealthy],
  ['SSSL', undefined, undefined],
  ['SSSu', undefined, undefined],
  ['SSSuu', MemberNotEnoughStarted, Unhealthy],
  ['SSSSd', undefined, undefined],
  ['SSSdd', Unhealthy, Unhealthy],
] as const) {
  test(`checkAddition of a voter and of a learner to cluster ${layout}`, () => {
    assert.equal(checkAddition(cluster(layout), false), asVoter, 'a voter');
    assert.equal(checkAddition(cluster(layout), true), asLearner, 'a learner');
  });
}

for (const [layout, id, expected] of [
  ['S', 1n, MemberNotEnoughStarted],
  ['SS', 1n, undefined],
  ['SS', 2n, undefined],
  ['Ss', 2n, Unhealthy],
  ['Sd', 2n, undefined],
  ['Sd', 1n, Unhealthy],
  ['Su', 2n, undefined],
  ['Su', 1n, MemberNotEnoughStarted],
  ['SSS', 3n, undefined],
  ['SSd', 3n, undefined],
  ['SSd', 2n, Unhealthy],
  ['SSuu', 2n, MemberNotEnoughStarted],
  ['SSdd', 3n, undefined],
  ['SSSSd', 2n, undefined],
  ['SSSdd', 2n, Unhealthy],
  ['SdL', 3n, undefined],
  ['SSS', 99n, undefined],
] as const) {
  test(`checkRemoval of member ${id} from cluster ${layout}`, () => {
    assert.equal(checkRemoval(cluster(layout), id), expected);
  });
}

for (const [layout, expected] of [
  ['SL', undefined],
  ['SuL', undefined],
  ['SuuL', MemberNotEnoughStarted],
  ['SddL', undefined],
] as const) {
  test(`checkPromotion of the learner in cluster ${layout}`, () => {
    assert.equal(checkPromotion(cluster(layout)), expected);
  });
}
