import type { ClusterFixtures } from 'kvorum/testing';

/** Every test starts with one job in the queue. */
export default async function seed({ client }: ClusterFixtures): Promise<void> {
  await client.put('jobs/1', 'hello');
}
