/** Real and simulated clusters implement `TestCluster` alike. */
import { describe, test } from 'node:test';
import { simulate } from 'kvorum/simulator';
import { useTestCluster } from '../support/cluster.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { WITH_ELECTIONS, WITH_ONE_LEADER } from './contract.js';

describe('a real cluster', () => {
  const etcd = useTestCluster();
  for (const [title, body] of Object.entries(WITH_ONE_LEADER)) test(title, () => body(etcd.cluster));
});

describe('a real cluster with elections', () => {
  const etcd = useTestCluster(FAST_ELECTIONS);
  for (const [title, body] of Object.entries(WITH_ELECTIONS)) test(title, () => body(etcd.cluster));
});

describe('a simulated cluster', () => {
  for (const [title, body] of Object.entries({ ...WITH_ONE_LEADER, ...WITH_ELECTIONS })) {
    test(title, async () => {
      await simulate({ seed: 1, faults: false }, world => body(world.cluster));
    });
  }
});
