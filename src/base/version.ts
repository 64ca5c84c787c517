/** The versions that kvorum reports: its own, and the etcd release whose behavior it follows. */

/** kvorum's own version; equal to package.json's (a test compares them). */
export const KVORUM_VERSION = '0.8.0';

/** The etcd release whose interface is served: Status.version, /version, cluster version. */
export const ETCD_VERSION = '3.7.1';

/** Cluster and storage version as etcd writes them: major.minor.0. */
export const CLUSTER_VERSION = '3.7.0';
