/** Starts a cluster for tests: of kvorum, or of the etcd that the environment names. */
import type { ClusterOptions } from 'kvorum';
import type { KubernetesOptions } from 'kvorum/kubernetes';
import { findEtcdCommand } from '../../runtime/etcd-variable.js';
import type { InitialState } from './initial-state.js';
import type { RunningCluster } from './running-cluster.js';
import { RunningEtcd } from './running-etcd.js';
import { RunningKvorum } from './running-kvorum.js';

/** Starts a cluster, optionally with Kubernetes. A snapshot of kvorum must be in `options` as a file. */
export function startRunningCluster(
  options: ClusterOptions,
  kubernetes: KubernetesOptions | undefined,
  { snapshot }: InitialState,
): Promise<RunningCluster> {
  const command = findEtcdCommand();
  if (command === undefined) return RunningKvorum.start(options, kubernetes);
  return RunningEtcd.start(command, options, ArrayBuffer.isView(snapshot) ? undefined : snapshot);
}
