/**
 * A real Kubernetes API server on a kvorum cluster in this process, for tests.
 *
 * ```ts
 * import { startKubernetes } from 'kvorum/kubernetes';
 *
 * const k8s = await startKubernetes({ manifests: ['config/crd'] });
 * ```
 *
 * @module kvorum/kubernetes
 */
import { startCluster } from 'kvorum';
import { findBaseDirectory } from '../runtime/base-directory.js';
import { startControlPlane } from './control-plane.js';
import type { Kubernetes, KubernetesOptions } from './types.js';

export type { Kubernetes, KubernetesCheckpoint, KubernetesOptions } from './types.js';

/**
 * Starts `kube-apiserver` on loopback, with generated credentials and a kvorum cluster as its etcd. The program must be
 * installed; nothing is downloaded. Neither it nor a temporary file outlives this process.
 *
 * The cluster runs in this process, so a synchronous call such as `execSync('kubectl ...')` blocks the API server.
 *
 * @param options - The manifests to install, the controllers to run, and other settings.
 * @returns The control plane, once it is ready and has its first checkpoint.
 * @throws {@link StartError} if it cannot start. The message says how to fix the problem.
 * @example
 * const k8s = await startKubernetes({ manifests: ['config/crd'] });
 * process.env.KUBECONFIG = k8s.kubeconfig;
 * await k8s.reset(); // before each test
 */
export function startKubernetes(options: KubernetesOptions = {}): Promise<Kubernetes> {
  return startControlPlane(options, startCluster, findBaseDirectory(options));
}
