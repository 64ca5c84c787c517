/** `healAll` in a simulation with random faults: work completes once the faults end. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulate, type TestCluster } from '../../src/simulator/index.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';

/** Faults that a scenario adds to the random ones. */
const FAULTS: readonly ((cluster: TestCluster, member: string) => unknown)[] = [
  (cluster, member) => cluster.member(member).kill(),
  (cluster, member) => void cluster.member(member).pause(),
  (cluster, member) => cluster.partition(member),
  (cluster, member) => cluster.setLinkFaults(member, member === 'm1' ? 'm2' : 'm1', { minDelayMs: 60_000 }),
  cluster => cluster.inject({ hold: true, times: Number.POSITIVE_INFINITY }),
  cluster => cluster.proxies[0]?.cut(),
  cluster => void cluster.advance({ seconds: 100 }).catch(() => {}),
];

test('after healAll, no write fails, no election follows, and a holder knows whether its lease exists', async t => {
  const events = requireEvents(t, ['heals with a stopped member', 'leases kept'], ['leases lost']);
  for (const seed of seeds(10, 100)) {
    await simulate({ seed }, async ({ cluster, random, sleep }) => {
      const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)] as Item;
      const proxy = await cluster.proxy('app');
      const lease = await cluster
        .client({ member: pick(cluster.members) })
        .lease({ ttlSeconds: 90 })
        .catch(() => undefined);
      for (let fault = 0; fault < 4; fault += 1) {
        await sleep(3_000 * random());
        await pick(FAULTS)(cluster, pick(cluster.members).name);
      }
      if (cluster.members.some(({ running }) => !running)) events.count('heals with a stopped member');
      await cluster.healAll();
      const proxies = [proxy, await cluster.proxy('opened-later')];
      const { raftTerm } = await cluster.client().status();
      for (let write = 0; write < 15; write += 1) {
        await pick(proxies)
          .client({ member: pick(cluster.members) })
          .put('k', 'v', { timeoutMs: 200 });
        await sleep(1_000);
      }
      assert.equal((await cluster.client().status()).raftTerm, raftTerm);
      if (lease === undefined) return;
      assert.equal(lease.lost.aborted, (await lease.timeToLive()) === undefined);
      events.count(lease.lost.aborted ? 'leases lost' : 'leases kept');
    });
  }
});
