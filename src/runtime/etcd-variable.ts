/** The variable with which tests run on a real etcd. The fixtures, the pool and `kvorum exec` read it. */
export const ETCD_VARIABLE = 'KVORUM_ETCD';

/** Returns the path or the name of the etcd for tests; undefined if they run on kvorum. */
export function findEtcdCommand(): string | undefined {
  return process.env[ETCD_VARIABLE] || undefined;
}
