/** The variables in which the commands of `exec` and `drill` find their cluster. */
import { randomUUID } from 'node:crypto';
import { delimiter, dirname, resolve } from 'node:path';
import type { RecordedKubernetes, RecordedTls } from '../../host/data/running-record.js';

/** The addresses and files with which a command reaches a cluster. */
export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly tls?: RecordedTls | undefined;
  readonly dataDir: string;
  /** The lab's URL for programs: `http://lab:TOKEN@127.0.0.1:PORT`. */
  readonly labUrl?: string | undefined;
  readonly kubernetes?: RecordedKubernetes | undefined;
}

/** Returns this process's environment with the cluster's variables set and those of any other cluster removed. */
export function environmentFor({
  endpoints: urls,
  tls,
  dataDir,
  labUrl,
  kubernetes,
}: ClusterAccess): NodeJS.ProcessEnv {
  const endpoints = urls.join(',');
  const { ca, cert, key } = tls ?? {};
  return {
    ...process.env,
    KVORUM_ENDPOINTS: endpoints,
    KVORUM_LAB: labUrl,
    // Unlike ETCD_DATA_DIR, it does not reach an etcd that the command starts.
    KVORUM_EXEC_DATA_DIR: resolve(dataDir),
    ETCDCTL_ENDPOINTS: endpoints,
    // etcdctl prefers these records to the endpoints.
    ETCDCTL_DISCOVERY_SRV: undefined,
    ETCDCTL_DISCOVERY_SRV_NAME: undefined,
    ETCDCTL_API: '3',
    ETCDCTL_CACERT: ca,
    ETCDCTL_CERT: cert,
    ETCDCTL_KEY: key,
    ETCDCTL_USER: undefined,
    ETCDCTL_PASSWORD: undefined,
    ETCDCTL_AUTH_JWT_TOKEN: undefined,
    // Go's test cache misses the variables that TestMain reads, but always compares this one, whose unknown settings Go
    // ignores. -count=1 in GOFLAGS would hide those of `go env -w`, and break a Makefile's `go build $(GOFLAGS)`.
    GODEBUG: [process.env.GODEBUG, `kvorumrun=${randomUUID()}`].filter(Boolean).join(','),
    ...(kubernetes && listKubernetesVariables(kubernetes)),
  };
}

/** Returns the changes to the environment that point a command at this Kubernetes, and at no other. */
function listKubernetesVariables({ kubeconfig, kubectl }: RecordedKubernetes): NodeJS.ProcessEnv {
  // Windows spells it Path.
  const pathName = Object.keys(process.env).find(name => name.toUpperCase() === 'PATH') ?? 'PATH';
  const folders = [process.env.PATH, kubectl && dirname(kubectl)].filter(Boolean);
  return {
    KUBECONFIG: kubeconfig,
    // envtest then starts no control plane of its own.
    USE_EXISTING_CLUSTER: process.env.USE_EXISTING_CLUSTER || 'true',
    // In a pod, as on many CI runners, a client may otherwise prefer the real cluster around it.
    KUBERNETES_SERVICE_HOST: undefined,
    KUBERNETES_SERVICE_PORT: undefined,
    KUBERNETES_MASTER: undefined,
    ...(kubectl !== undefined && { [pathName]: folders.join(delimiter) }),
  };
}
