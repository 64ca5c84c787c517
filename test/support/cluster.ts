/** In-process clusters. Unless a test asks for another election timeout, they hold no election by accident. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { type Cluster, type ClusterMember, type ClusterOptions, startCluster } from 'kvorum';
import { type FixtureGetters, type UseClusterOptions, useCluster } from 'kvorum/testing';
import { NO_ELECTIONS } from './timeouts.js';
import { eventually } from './wait.js';

interface TestClusterChecks {
  /**
   * Asserts that all running members have the same HashKV before the cluster is closed. The test must leave the cluster
   * open and without a partition.
   */
  readonly compareHashes?: boolean;
}

/**
 * Adds the defaults of tests to cluster options: `NO_ELECTIONS`, unless the cluster has a single member.
 * With `TEST_THREADS=one`, all members share one thread.
 */
export function withTestDefaults<Options extends ClusterOptions>(options: Options): Options {
  const threads = process.env.TEST_THREADS as ClusterOptions['threads'];
  return { ...(options.members !== 1 && NO_ELECTIONS), ...(threads && { threads }), ...options };
}

/**
 * Shares one cluster between the tests of a file or suite, with a reset before each. That saves CPU time from about
 * five tests on. The saving is small, because a new cluster reuses the threads of a closed one.
 */
export function useTestCluster(options: UseClusterOptions = {}): FixtureGetters {
  return useCluster(withTestDefaults(options));
}

/** Starts a cluster for one test, silent by default, and closes it when the test ends. */
export async function startTestCluster(
  t: TestContext,
  options: ClusterOptions = {},
  { compareHashes = false }: TestClusterChecks = {},
): Promise<Cluster> {
  const cluster = await startCluster(withTestDefaults({ logLevel: 'silent', ...options }));
  t.after(async () => {
    try {
      if (compareHashes) await assertEqualHashes(cluster);
    } finally {
      await cluster.close();
    }
  });
  return cluster;
}

/**
 * Waits until the running members have one leader, one term and one applied index. Call it before a fault or a
 * promotion, unless the lag is the subject of the test: a response to a write proves only that a majority has it.
 */
export async function waitUntilSettled(cluster: Cluster): Promise<void> {
  const readState = async (member: ClusterMember) => {
    const client = cluster.client({ member });
    try {
      const { leader, raftTerm, raftIndex, raftAppliedIndex } = await client.status();
      return { leader, raftTerm, raftIndex, raftAppliedIndex };
    } finally {
      client.close();
    }
  };
  await eventually(
    () => Promise.all(cluster.members.filter(({ running, paused }) => running && !paused).map(readState)),
    states =>
      states.every(
        state =>
          state.leader !== 0n && state.raftAppliedIndex === state.raftIndex && isDeepStrictEqual(state, states[0]),
      ),
  );
}

async function assertEqualHashes(cluster: Cluster): Promise<void> {
  const hashes = [...(await cluster.host.requests.hashes()).values()];
  assert.equal(new Set(hashes).size, 1, `the members have different hashes: ${hashes.join(', ')}`);
}

export function leaderOf(cluster: Cluster): ClusterMember {
  return cluster.leader() ?? assert.fail('the cluster has no leader');
}

export function followerOf(cluster: Cluster): ClusterMember {
  return cluster.members.find(member => member !== cluster.leader()) ?? assert.fail('the cluster has no follower');
}

/** Returns the followers of a three-member cluster. */
export function followersOf(cluster: Cluster): [ClusterMember, ClusterMember] {
  return cluster.members.filter(member => member !== cluster.leader()) as [ClusterMember, ClusterMember];
}
