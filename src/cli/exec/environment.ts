/** The variables in which the commands of `exec` and `drill` find their cluster. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import type { Cluster } from '../../host/cluster/cluster.js';
import type { LabServer } from '../../lab/server.js';

/** Returns this process's environment with the cluster's variables set and those of any other cluster removed. */
export function environmentFor(
  cluster: Cluster,
  urls: readonly string[],
  lab: LabServer | undefined,
): NodeJS.ProcessEnv {
  const endpoints = urls.join(',');
  const { ca, cert, key } = cluster.tls?.files ?? {};
  return {
    ...process.env,
    KVORUM_ENDPOINTS: endpoints,
    KVORUM_LAB: lab?.variable,
    // Unlike ETCD_DATA_DIR, it does not reach an etcd that the command starts.
    KVORUM_EXEC_DATA_DIR: resolve(cluster.dataDir),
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
  };
}
