/** A cluster with a lab, both closed when the test ends. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { Cluster } from '../../src/host/cluster/cluster.js';
import type { ClusterState } from '../../src/lab/responses.js';
import { type LabServer, openLab } from '../../src/lab/server.js';
import { requestLab } from './lab-request.js';

export interface TestLab {
  readonly cluster: Cluster;
  readonly lab: LabServer;
  readState(): Promise<ClusterState>;
}

export async function startTestLab(t: TestContext, options: ClusterOptions = {}): Promise<TestLab> {
  const cluster = await Cluster.start({ logLevel: 'silent', ...options });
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
