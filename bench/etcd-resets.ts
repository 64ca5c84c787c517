/**
 * Measures a fixture's start and reset on a real etcd, after a test that writes 20 keys, a lease and a role.
 *
 *     KVORUM_ETCD=/usr/bin/etcd node dist/bench/etcd-resets.js
 */
import { TestSession } from '../src/testing/core/session.js';
import { ClusterSlots } from '../src/testing/core/slots.js';

const TESTS = 50;

for (const count of [10, 1_000, 20_000]) {
  const initialKeys = Object.fromEntries(Array.from({ length: count }, (_, at) => [`seed/${at}`, 'x'.repeat(100)]));
  const slots = new ClusterSlots({ initialKeys });
  const times: number[] = [];
  for (let test = 0; test <= TESTS; test++) {
    const fromMs = performance.now();
    const session = await TestSession.begin(slots, { initialState: slots.initial, slot: slots.primary });
    times.push(performance.now() - fromMs);
    const { client } = session;
    for (let at = 0; at < 20; at++) await client.put(`seed/${at}`, 'changed');
    await client.leaseGrant({ ttlSeconds: 60 });
    await client.role.add('reader');
    session.end();
  }
  await slots.close();
  const [start, ...resets] = times.map(Math.round);
  resets.sort((a, b) => a - b);
  console.log(`${count} keys: start ${start} ms, reset ${resets[TESTS / 2]} ms, p90 ${resets[TESTS * 0.9]} ms`);
}
