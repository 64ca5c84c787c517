/**
 * Members are stopped or killed and then restarted while clients use all three endpoints. The other members keep
 * serving, no acknowledged write is lost, and the restarted member catches up from the log or, if the log was
 * compacted, from a snapshot.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { followerOf } from '../support/cluster.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { progress, underLoad } from './under-load.js';

/** Returns the highest `n` among a member's `state-<n>` directories. */
function stateGeneration(cluster: Cluster, member: ClusterMember): number {
  const names = readdirSync(join(cluster.dataDir, member.name));
  return Math.max(...names.filter(name => name.startsWith('state-')).map(name => Number(name.slice('state-'.length))));
}

for (const end of ['kill', 'stop'] as const) {
  test(`writes continue after ${end}() of a follower, and it catches up from the log`, t =>
    underLoad(t, {}, async ({ cluster, load }) => {
      const member = followerOf(cluster);
      await member[end]();
      await progress(load, 100);
      await member.start();
      await progress(load, 100);
    }));

  test(`a new leader is elected after ${end}() of the leader, and the old one catches up from the log`, t =>
    underLoad(t, FAST_ELECTIONS, async ({ cluster, load }) => {
      const member = await eventually(() => cluster.leader());
      await member[end]();
      await progress(load, 100);
      assert.notEqual(await eventually(() => cluster.leader()), member);
      await member.start();
      await progress(load, 100);
    }));
}

test('a follower catches up from a snapshot after the log was compacted', t =>
  underLoad(t, { snapshotCount: 100, snapshotCatchUpEntries: 10 }, async ({ cluster, load }) => {
    const member = followerOf(cluster);
    await member.kill();
    const before = stateGeneration(cluster, member);
    await progress(load, 400);
    await member.start();
    await progress(load, 100);
    // Each installed snapshot creates a new generation of the state.
    await eventually(
      () => stateGeneration(cluster, member),
      generation => generation > before,
    );
  }));

test('no acknowledged write is lost when random members restart repeatedly', t =>
  underLoad(
    t,
    { ...FAST_ELECTIONS, snapshotCount: 100, snapshotCatchUpEntries: 20 },
    async ({ cluster, load, prng }) => {
      for (let round = 0; round < 5; round++) {
        const member = cluster.members[prng.nextBelow(cluster.members.length)]!;
        await (prng.nextBelow(3) === 0 ? member.stop() : member.kill());
        await progress(load, 50 + prng.nextBelow(150));
        await member.start();
        if (prng.nextBelow(2) === 0) await progress(load, 50 + prng.nextBelow(100));
      }
    },
  ));

test('no acknowledged write is lost when all members are killed at once', t =>
  underLoad(t, FAST_ELECTIONS, async ({ cluster, load }) => {
    for (let round = 0; round < 2; round++) {
      await Promise.all(cluster.members.map(member => member.kill()));
      await Promise.all(cluster.members.map(member => member.start()));
      await progress(load, 100);
    }
  }));
