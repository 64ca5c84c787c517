import { connect } from 'kvorum';
import type { Store } from './store';

/** Connects with kvorum's client, to kvorum or to etcd. */
export function openKvorumStore(endpoints: string[]): Store {
  const client = connect({ endpoints });
  return {
    async list(prefix) {
      const { kvs } = await client.getAll({ prefix });
      return Object.fromEntries(kvs.map(({ key, value }) => [key, value]));
    },

    async commit({ expect = {}, put = {}, lease, delete: keys = [] }) {
      const attachment = lease === undefined ? {} : { lease: BigInt(lease.id) };
      const { succeeded } = await client.txn({
        compare: Object.entries(expect).map(([key, value]) => (value === null ? { key, version: 0 } : { key, value })),
        success: [
          ...Object.entries(put).map(([key, value]) => ({ put: key, value, ...attachment })),
          ...keys.map(key => ({ delete: key })),
        ],
      });
      return succeeded;
    },

    async grantLease(ttlSeconds) {
      const lease = await client.lease({ ttlSeconds });
      return { id: String(lease.id), revoke: () => lease.revoke() };
    },

    close: () => client.close(),
  };
}
