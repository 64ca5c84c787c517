/**
 * The types of the globals that kvorum's jest preset and environment define. Add `import 'kvorum/testing/jest'` to one
 * file of the project, or `"types": ["kvorum/testing/jest"]` to its tsconfig.json.
 *
 * The globals are `cluster`, `client` and `endpoints`, as in {@link ClusterFixtures}, and `kubernetes`, which is a
 * {@link LazyKubernetes}.
 *
 * @module kvorum/testing/jest
 */
import type { Cluster, EtcdClient } from 'kvorum';
import type { LazyKubernetes } from './types.js';

export type { ClusterFixtures, KubernetesFixtures, LazyKubernetes } from './types.js';

declare global {
  /** The test's cluster. No other test uses it at the same time. */
  const cluster: Cluster;
  /** An in-process client with all permissions. It is closed when the test ends. */
  const client: EtcdClient;
  /** The client URLs of the members, for any etcd client. */
  const endpoints: string[];
  /** A Kubernetes control plane that is reset before each test. It starts when it is first awaited. */
  const kubernetes: LazyKubernetes;
}
