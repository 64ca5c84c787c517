/**
 * Membership changes under load while members crash. Writes continue whenever a quorum is running, no acknowledged
 * write is lost, and all final members have the same data.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { followerOf, leaderOf } from '../support/cluster.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { addressesOf, progress, underLoad } from './under-load.js';

/** Frequent snapshots, so that new members catch up from both a snapshot and the log. */
const OPTIONS = { snapshotCount: 100, snapshotCatchUpEntries: 30, strictReconfigCheck: false };
const WITH_ELECTIONS = { ...OPTIONS, ...FAST_ELECTIONS };

/** Redirects the load from `endpoint` to `member`. */
function redirect(endpoints: string[], endpoint: string, member: ClusterMember): void {
  endpoints[endpoints.indexOf(endpoint.replace('http://', ''))] = member.endpoint.replace('http://', '');
}

function namesOf(cluster: Cluster): string[] {
  return cluster.members.map(({ name }) => name);
}

test('a voter that is added while a member is down catches up and counts toward the quorum', t =>
  underLoad(t, OPTIONS, async ({ cluster, load }) => {
    const down = followerOf(cluster);
    await down.kill();
    await progress(load, 200);
    const added = await cluster.addMember();
    await progress(load, 100);
    // With two of four voters down there is no quorum. Once one is back, the quorum depends on the new member.
    const second = cluster.members.find(member => ![down, added, leaderOf(cluster)].includes(member)) as ClusterMember;
    await second.kill();
    await down.start();
    await progress(load, 100);
    await second.start();
    await progress(load, 50);
  }));

test('removing the leader under load stops it and elects a new leader', t =>
  underLoad(t, WITH_ELECTIONS, async ({ cluster, load }) => {
    const leader = await eventually(() => cluster.leader());
    await Promise.all([cluster.removeMember(leader.name), progress(load, 200)]);
    assert.equal(leader.running, false);
    assert.equal(cluster.members.includes(leader), false);
    assert.notEqual(await eventually(() => cluster.leader()), leader);
    await assert.rejects(leader.start(), { code: 'KVORUM_MEMBER_REMOVED' });
    await progress(load, 100);
  }));

test('all members can be replaced one by one while others are killed', t =>
  underLoad(t, WITH_ELECTIONS, async ({ cluster, load, prng, endpoints }) => {
    for (const initialMember of [...cluster.members]) {
      const added = await cluster.addMember({ learner: prng.nextBelow(2) === 0 });
      const victim = cluster.members.filter(member => member !== added && member !== initialMember)[prng.nextBelow(2)];
      await victim?.kill();
      await progress(load, 50);
      await victim?.start();
      if (await isLearner(cluster, added)) await cluster.promoteMember(added.name);
      redirect(endpoints, initialMember.endpoint, added);
      await cluster.removeMember(initialMember.name);
      await progress(load, 50);
    }
    assert.deepEqual(namesOf(cluster), ['m4', 'm5', 'm6']);
    assert.deepEqual([...endpoints].sort(), addressesOf(cluster).sort());
  }));

async function isLearner(cluster: Cluster, member: ClusterMember): Promise<boolean> {
  const members = await cluster.client().memberList();
  return members.some(({ id, isLearner }) => isLearner && id.toString(16) === member.id);
}

test('a cluster grows from one member to three and shrinks to a different one under load', t =>
  underLoad(t, { ...OPTIONS, members: 1 }, async ({ cluster, load, endpoints }) => {
    const [initialMember] = cluster.members as [ClusterMember];
    for (let count = 2; count <= 3; count++) {
      await cluster.addMember();
      await progress(load, 100);
    }
    const last = cluster.members[2] as ClusterMember;
    redirect(endpoints, initialMember.endpoint, last);
    await cluster.removeMember(initialMember.name);
    await progress(load, 100);
    await cluster.removeMember('m2');
    assert.deepEqual(namesOf(cluster), ['m3']);
    await progress(load, 100);
  }));
