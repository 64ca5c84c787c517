/** The public types of `kvorum/kubernetes`. */
import type { Cluster } from '../host/cluster/cluster.js';
import type { ClusterOptions } from '../host/config/options.js';
import type { ApiClient } from './api-client.js';

/** Options of {@link startKubernetes}. */
export interface KubernetesOptions {
  /**
   * YAML or JSON files, directories of them, or kustomizations, whose objects are stored as by `kubectl apply` before
   * the first checkpoint. CRDs come first, and are established when the start resolves. A kustomization that changes
   * objects needs kubectl, and so do some changes to objects that exist. An invalid manifest fails the start with
   * `KVORUM_INVALID_MANIFEST`.
   */
  readonly manifests?: readonly string[] | undefined;
  /**
   * Deletes objects whose owners are gone.
   *
   * @default true
   */
  readonly garbageCollection?: boolean | undefined;
  /**
   * Empties a deleted namespace and then removes it.
   *
   * @default true
   */
  readonly namespaceDeletion?: boolean | undefined;
  /**
   * Simulates a node, on which pods are scheduled and report `Running`. No container runs.
   *
   * @default true
   */
  readonly node?: boolean | undefined;
  /**
   * Creates the service account `default` in every namespace.
   *
   * @default true
   */
  readonly serviceAccounts?: boolean | undefined;
  /**
   * Runs the real `kube-controller-manager` and `kube-scheduler`, which must be installed. They replace the built-in
   * controllers, and add the others, such as those of deployments and jobs. Each reset restarts them.
   *
   * @default false
   */
  readonly controllers?: boolean | undefined;
  /**
   * Enables the API server's watch cache, as in production. A list can then wait up to 100 ms for the cache.
   *
   * @default false
   */
  readonly watchCache?: boolean | undefined;
  /**
   * Additional flags of `kube-apiserver`, by name without the dashes. A flag replaces kvorum's default of the same
   * name, and any default that conflicts with it.
   *
   * @example
   * { 'feature-gates': 'MutatingAdmissionPolicy=true', v: 2 }
   */
  readonly apiServerFlags?: Readonly<Record<string, string | number | boolean>> | undefined;
  /**
   * The API server's port on 127.0.0.1.
   *
   * @default a free port
   */
  readonly port?: number | undefined;
  /**
   * The directory that contains `kube-apiserver` and the other programs.
   *
   * @default the places where envtest looks, `bin/k8s` in the working directory, and the PATH
   */
  readonly binaries?: string | undefined;
  /**
   * Selects one of the installed Kubernetes releases, as in `1.34` or `1.34.1`. If a program that is found has another
   * version, the start fails with `KVORUM_UNSUPPORTED_ENVIRONMENT`.
   */
  readonly version?: string | undefined;
  /**
   * The directory in which the data of a first start is kept to speed up later ones, or false for none.
   *
   * @default `KVORUM_CACHE_DIR`, or `kvorum` in the user's cache directory
   */
  readonly cacheDir?: string | false | undefined;
  /**
   * The options of the kvorum cluster, or a running cluster. A running cluster, or one with `reuse`, is not closed with
   * Kubernetes.
   *
   * @default one member with temporary data
   */
  readonly cluster?: ClusterOptions | Cluster | undefined;
  /**
   * How long the start, a checkpoint or a reset may take.
   *
   * @default 120000
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts the start, which then rejects with the signal's reason. It has no effect afterwards. */
  readonly signal?: AbortSignal | undefined;
}

/** The objects of a control plane at one time. They are held in memory for as long as the checkpoint is referenced. */
export interface KubernetesCheckpoint {
  /** The store's revision at the checkpoint. */
  readonly revision: number;
  /**
   * Makes this the checkpoint that {@link Kubernetes.reset} returns to, and resets. Other checkpoints stay usable.
   *
   * @throws {@link StartError} as {@link Kubernetes.reset} does.
   */
  restore(): Promise<void>;
}

/** A running Kubernetes control plane, as {@link startKubernetes} returns it. */
export interface Kubernetes extends AsyncDisposable {
  /** The path of a kubeconfig file with an administrator's credentials, for kubectl and any client. */
  readonly kubeconfig: string;
  /** The API server's URL, such as `https://127.0.0.1:41234`. */
  readonly url: string;
  /** The certificate of the CA that signed the API server's certificate, in PEM format. */
  readonly ca: string;
  /** The administrator's bearer token. */
  readonly token: string;
  /** The API server's version, such as `v1.34.3`. */
  readonly version: string;
  /** The path of the API server's log, which is removed on close. */
  readonly logFile: string;
  /** The kvorum cluster that stores the objects. */
  readonly cluster: Cluster;
  /**
   * Makes the current objects the state that {@link Kubernetes.reset} returns to. The start takes the first checkpoint.
   * Resolves when their roles, webhooks and policies are in force, and the API server no longer delays new CRDs.
   *
   * @returns The checkpoint, with which nested test suites can return to it after later ones.
   * @throws {@link StartError} with `KVORUM_KUBERNETES_TIMEOUT`, `KVORUM_KUBERNETES_EXITED` or `KVORUM_CLUSTER_CLOSED`,
   * or with `KVORUM_MEMBER_UNRESPONSIVE` if a member stays paused or partitioned.
   */
  checkpoint(): Promise<KubernetesCheckpoint>;
  /**
   * Returns all objects to the last checkpoint, regardless of finalizers and webhooks. Watches stay open and receive
   * ordinary events. Resolves when the API server no longer acts on the previous objects.
   *
   * @throws {@link StartError} as {@link Kubernetes.checkpoint} does, or with `KVORUM_KUBERNETES_BUSY` if a client keeps
   * writing.
   * @example
   * beforeEach(() => k8s.reset());
   */
  reset(): Promise<void>;
  /** Stops the programs, closes the cluster unless other code shares it, and removes the temporary files. */
  close(): Promise<void>;
  /**
   * An administrator's client.
   *
   * @internal
   */
  readonly api: ApiClient;
  /**
   * Resolves with the error if the API server exits before `close`. Otherwise it stays pending.
   *
   * @internal
   */
  readonly failed: Promise<Error>;
}
