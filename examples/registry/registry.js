/** A service registry. Instances register under a lease, get a unique number, and look each other up without a request. */
import { connect } from 'kvorum/client';

const TTL_SECONDS = 10;

/** Opens the registry of one environment, such as `staging`. Environments share a cluster and do not see each other. */
export async function openRegistry(endpoints, environment) {
  const client = connect({ endpoints, timeoutMs: 30_000 }).namespace(`${environment}/`);
  const instances = await client.mirror({ prefix: 'instances/' }).catch(error => {
    client.close();
    throw error;
  });
  return {
    /** Registers an instance until the registry is closed or the returned lease is revoked. */
    async register(service, address) {
      const lease = await client.lease({ ttlSeconds: TTL_SECONDS });
      const taking = client.stm(async tx => {
        const number = Number((await tx.get(`counters/${service}`))?.value ?? 0) + 1;
        tx.put(`counters/${service}`, String(number));
        tx.put(`instances/${service}/${number}`, address, { lease });
        return number;
      });
      // After an unknown outcome the instance may be registered. Revoking the lease undoes that.
      const number = await taking.catch(error => lease.revoke().then(() => Promise.reject(error)));
      return { number, lease };
    },

    /** Returns the addresses of a service from memory. They may lag behind the cluster. */
    lookUp: service =>
      [...instances.values()].filter(({ key }) => key.startsWith(`instances/${service}/`)).map(({ value }) => value),

    /** Waits until `lookUp` sees every registration that has completed. */
    refresh: () => instances.sync(),

    /** Runs `task` unless another instance is running it. Returns true if it has run. */
    async runExclusively(name, task) {
      const lock = await client.tryLock(`tasks/${name}`, { ttlSeconds: TTL_SECONDS });
      if (lock === undefined) return false;
      try {
        await task(lock.lost);
        return true;
      } finally {
        await lock.unlock();
      }
    },

    close: () => client.close(),
  };
}
