/** The Kubernetes that `--kubernetes` runs on the cluster of `kvorum start` or `kvorum exec`. */
import { dirname } from 'node:path';
import { escapeBytes } from '../../base/escape.js';
import type { KeyValue } from '../../client/kv/results.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { findBinary } from '../../kubernetes/binaries/find.js';
import { startControlPlane } from '../../kubernetes/control-plane.js';
import { DEFINITIONS } from '../../kubernetes/definitions.js';
import type { Kubernetes, KubernetesCheckpoint, KubernetesOptions } from '../../kubernetes/types.js';
import { findProgram, findProgramIn } from '../../runtime/programs.js';
import { copyKubeconfig, kubeconfigPath, removeKubeconfig } from './kubeconfig-file.js';

export interface RunningKubernetes extends Pick<Kubernetes, 'kubeconfig' | 'url' | 'version' | 'logFile' | 'failed'> {
  /** The state after the start, to which the lab's `reset` returns. */
  readonly initial: KubernetesCheckpoint;
  /** The kubectl next to the API server, if the PATH has none. */
  readonly kubectl: string | undefined;
}

interface StartSettings {
  /** Whether the kubeconfig is in the data directory, and not in a temporary one. */
  readonly savesKubeconfig?: boolean;
  /** The endpoints for the API server, if it does not use the members' own. */
  readonly endpoints?: readonly string[] | undefined;
}

export class ControlPlane {
  readonly #options: KubernetesOptions;
  readonly #binaries: string;
  readonly #closed = new AbortController();
  #starting: Promise<unknown> | undefined;
  #kubernetes: Kubernetes | undefined;
  #removeKubeconfig: (() => Promise<void>) | undefined;

  /** Throws StartError without an API server, before the caller has created a cluster and its data directory. */
  constructor(options: KubernetesOptions) {
    this.#options = options;
    this.#binaries = dirname(findBinary('kube-apiserver', { version: options.version }));
  }

  /** Rejects with StartError, or after `close`. */
  start(cluster: Cluster, settings: StartSettings): Promise<RunningKubernetes> {
    const started = this.#start(cluster, settings);
    this.#starting = started.catch(() => {});
    return started;
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Stops Kubernetes or its start. The cluster stays open. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#starting;
    // A file to which the user has added a cluster is kept.
    await this.#removeKubeconfig?.().catch(() => {});
    await this.#kubernetes?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(cluster: Cluster, { savesKubeconfig, endpoints }: StartSettings): Promise<RunningKubernetes> {
    const savedPath = savesKubeconfig ? kubeconfigPath(cluster.dataDir) : undefined;
    if (savedPath !== undefined) await removeKubeconfig(savedPath);
    const apiServerFlags = {
      ...(endpoints && { 'etcd-servers': endpoints.join(',') }),
      ...this.#options.apiServerFlags,
    };
    const options = { ...this.#options, apiServerFlags, cluster, signal: this.#closed.signal };
    const kubernetes = await startControlPlane(options, async () => cluster);
    this.#kubernetes = kubernetes;
    const initial = warnOfLostDefinitions(await kubernetes.checkpoint(), cluster);
    if (savedPath !== undefined) {
      cluster.host.resources.directory.checkOwned();
      await copyKubeconfig(kubernetes.kubeconfig, savedPath);
      cluster.host.resources.directory.addOwnPaths([savedPath]);
      this.#removeKubeconfig = async () => {
        cluster.host.resources.directory.checkOwned();
        await removeKubeconfig(savedPath);
      };
    }
    const { url, version, logFile, failed } = kubernetes;
    const kubeconfig = savedPath ?? kubernetes.kubeconfig;
    const kubectl = findProgram('kubectl') === undefined ? findProgramIn('kubectl', [this.#binaries]) : undefined;
    cluster.host.recorder.addKubernetes({ kubeconfig, kubectl });
    return { kubeconfig, url, version, logFile, failed, kubectl, initial };
  }
}

/**
 * Makes the first reset warn if it deletes CRDs. A suite that installs them and takes no checkpoint otherwise fails in
 * its second test, with an error that names neither the reset nor the remedy.
 */
function warnOfLostDefinitions(initial: KubernetesCheckpoint, cluster: Cluster): KubernetesCheckpoint {
  let isFirst = true;
  const warn = ({ kvs }: { readonly kvs: readonly KeyValue[] }): void => {
    if (kvs.length === 0) return;
    cluster.logger.warn(
      { crds: kvs.map(({ keyBytes }) => escapeBytes(keyBytes).slice(DEFINITIONS.length)) },
      'the reset deletes the CRDs that were installed after the start; to keep them, ' +
        'POST /lab/checkpoint after installing them, or pass them in --manifests',
    );
  };
  const restore = async (): Promise<void> => {
    using store = isFirst ? cluster.host.client() : undefined;
    isFirst = false;
    const filter = { keysOnly: true, minCreateRevision: initial.revision + 1 };
    // Not awaited, because only the reset has a deadline. The reset also reads before it deletes.
    store?.getAll({ prefix: DEFINITIONS }, filter).then(warn, () => {});
    await initial.restore();
  };
  return { revision: initial.revision, restore };
}
