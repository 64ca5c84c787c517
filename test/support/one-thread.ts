/** The library as host/cluster/long-one-thread.test.ts provides it to other tests: all members share one thread. */
import { type Cluster, type ClusterOptions, startCluster as start } from 'kvorum';

export * from 'kvorum';

export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return start({ threads: 'one', ...options });
}
