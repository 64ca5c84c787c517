import { Etcd3, type ICompare, type Lease } from 'etcd3';
import type { Store } from './store';

/** Connects with npm's `etcd3`, to kvorum or to etcd. */
export function openEtcd3Store(endpoints: string[]): Store {
  const client = new Etcd3({ hosts: endpoints });
  const leases = new Set<Lease>();
  return {
    list: prefix => client.getAll().prefix(prefix).strings(),

    async commit({ expect = {}, put = {}, lease, delete: keys = [] }) {
      const { succeeded } = await client.kv.txn({
        compare: Object.entries(expect).map(([key, value]) => toComparison(key, value)),
        success: [
          ...Object.entries(put).map(([key, value]) => ({
            request_put: { key: Buffer.from(key), value: Buffer.from(value), lease: lease?.id },
          })),
          ...keys.map(key => ({ request_delete_range: { key: Buffer.from(key) } })),
        ],
      });
      return succeeded;
    },

    async grantLease(ttlSeconds) {
      const lease = client.lease(ttlSeconds);
      leases.add(lease);
      // If the first renewal arrives after revoke(), etcd3 leaves a timer that keeps the process alive for the TTL.
      await new Promise((resolve, reject) => lease.on('keepaliveSucceeded', resolve).on('lost', reject));
      return {
        id: await lease.grant(),
        revoke() {
          leases.delete(lease);
          return lease.revoke();
        },
      };
    },

    close() {
      // Etcd3.close() leaves keep-alive streams open.
      for (const lease of leases) lease.release();
      client.close();
    },
  };
}

function toComparison(key: string, value: string | null): ICompare {
  return value === null
    ? { key: Buffer.from(key), result: 'Equal', target: 'Version', version: 0 }
    : { key: Buffer.from(key), result: 'Equal', target: 'Value', value: Buffer.from(value) };
}
