/** A cluster with a lab, both closed when the test ends. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { type Cluster, startCluster } from '../../src/index.js';
import type { ClusterState } from '../../src/lab/responses.js';
import { type LabServer, openLab } from '../../src/lab/server.js';
import { withTestDefaults } from '../support/cluster.js';
import { requestLab } from './lab-request.js';

/**
 * Cluster options for a test that waits for an election, but assumes in its other steps that the leader stays. A thread
 * that stalls for a second causes no election.
 */
export const STABLE_ELECTIONS = { heartbeatIntervalMs: 100, electionTimeoutMs: 2_000 } as const;

export interface TestLab {
  readonly cluster: Cluster;
  readonly lab: LabServer;
  readState(): Promise<ClusterState>;
}

export async function startTestLab(t: TestContext, options: ClusterOptions = {}): Promise<TestLab> {
  const cluster = await startCluster(withTestDefaults({ logLevel: 'silent', ...options }));
  const lab = await openLab(cluster);
  t.after(async () => {
    await lab.close();
    await cluster.close();
  });
  const readState = async (): Promise<ClusterState> => {
    const { status, body } = await requestLab(lab.variable, '/lab/state');
    assert.equal(status, 200);
    return body as ClusterState;
  };
  return { cluster, lab, readState };
}
