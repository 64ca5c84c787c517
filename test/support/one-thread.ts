/** The library as tests get it from host/cluster/long-one-thread.test.ts: all members of a cluster share a thread. */
import { type Cluster, type ClusterOptions, startCluster as start } from 'kvorum';

export * from 'kvorum';

export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return start({ threads: 'one', ...options });
}
