/**
 * The workload for the console's screenshots: a small shop. Orders are written through every member, so that an
 * isolated leader accumulates uncommitted entries. Services hold leases, jobs watch keys, and flags are edited.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type Cluster, connect, type EtcdClient } from 'kvorum';
import { Prng } from '../../src/base/prng.js';

const STATES = ['received', 'paid', 'packed', 'shipped', 'delivered'];
const BANNERS = [null, 'Summer sale', 'Back at 14:00'];
const SERVICES = ['api/a1', 'api/a2', 'search/s1', 'mail/x1'];
const CUSTOMERS = ['ada', 'grace', 'barbara', 'leslie', 'diego', 'heidi', 'nancy', 'edsger'];

/** Writes the initial users and catalog entries. */
export async function fillShop(client: EtcdClient, users: number): Promise<void> {
  const batch = 100;
  for (let from = 0; from < users; from += batch) {
    const success = Array.from({ length: batch }, (_, at) => {
      const id = String(from + at).padStart(6, '0');
      const name = CUSTOMERS[(from + at) % CUSTOMERS.length];
      return { put: `users/${id}`, value: JSON.stringify({ id, name, plan: (from + at) % 7 === 0 ? 'team' : 'free' }) };
    });
    await client.txn({ success });
  }
  for (const color of ['teal', 'ink', 'white']) await client.put(`catalogue/shirts/${color}`, '{"price":19}');
  await client.put('config/database', 'postgres://shop@db.internal:5432/shop');
  await client.put('config/limits', '{"cartItems":50,"requestsPerMinute":600}');
}

/** Starts the workload. Returns a function that stops it. */
export function openShop(cluster: Cluster): () => void {
  const prng = new Prng(7);
  const clients = cluster.endpoints.map(endpoint => connect({ endpoints: endpoint }));
  const [first] = clients as [EtcdClient];
  let isOpen = true;
  const put = async (client: EtcdClient, key: string, value: unknown): Promise<void> => {
    // Puts are expected to fail during an election.
    await client.put(key, JSON.stringify(value), { timeoutMs: 1_500 }).catch(() => {});
  };
  const orders = async (): Promise<void> => {
    for (let at = 0; isOpen; at += 1) {
      const order = 4700 + Math.floor(at / 3) - (at % 3) * 5;
      const value = { order, state: STATES[(at % 3) + 1], total: (order * 37) % 900 };
      void put(clients[at % clients.length] as EtcdClient, `orders/${order}`, value);
      await delay(90 + prng.nextBelow(60));
    }
  };
  const flags = async (): Promise<void> => {
    while (isOpen) {
      const banner = BANNERS[prng.nextBelow(BANNERS.length)];
      await put(first, 'config/flags', { checkout: 'new', searchShards: 2 + prng.nextBelow(6), banner, retryMs: 200 });
      await delay(1_500);
    }
  };
  const leases = async (): Promise<void> => {
    await first.put('config/owner', 'api/a1', { lease: await first.lease({ ttlSeconds: 15 }) });
    for (const service of SERVICES) {
      const lease = await first.lease({ ttlSeconds: 15 });
      await first.put(`services/${service}`, '10.0.0.7:8080', { lease });
    }
    for (const [at, ttlSeconds] of [600, 90, 300, 45].entries()) {
      const lease = await first.leaseGrant({ ttlSeconds });
      await first.put(`sessions/${CUSTOMERS[at]}`, 'signed in', { lease });
    }
  };
  const watch = async (prefix: string): Promise<void> => {
    for await (const _ of first.watch({ prefix }).batches()) if (!isOpen) break;
  };
  // These reject when the cluster closes.
  for (const work of [orders(), flags(), leases(), watch('orders/'), watch('services/')]) work.catch(() => {});
  return () => {
    isOpen = false;
    for (const client of clients) client.close();
  };
}
