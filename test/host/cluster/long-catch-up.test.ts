/** A member that restarts under load catches up in bounded turns. Uses real threads and the member's own metrics. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterMember, connect, startCluster } from 'kvorum';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { scrape } from '../../support/exposition.js';

test('a restarted member appends the entries that it missed in bounded batches', async context => {
  const dataDir = temporaryDirectory(context);
  await using cluster = await startCluster(withTestDefaults({ dataDir, logLevel: 'silent', snapshotCount: 1_000_000 }));
  const follower = cluster.members.find(member => member !== cluster.leader()) as ClusterMember;
  const client = cluster.client();
  await client.put('first', '');
  await follower.kill();
  const missed = 12_000;
  const value = Buffer.alloc(300, 'v');
  for (let from = 0; from < missed; from += 1_000) {
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.put(`key-${from + at}`, value)));
  }
  await follower.start();
  const followerClient = connect({ endpoints: [follower.endpoint] });
  // A linearizable read completes when the member has caught up.
  assert.equal((await followerClient.get(`key-${missed - 1}`))?.value.length, value.length);
  await followerClient.close();
  const metrics = await scrape(follower.endpoint);
  const writes = (upTo: string): number => metrics.value(`kvorum_turn_entries_bucket{le="${upTo}"}`);
  assert.ok(metrics.value('kvorum_turn_entries_sum') >= missed, 'the member caught up by log entries');
  assert.equal(writes('+Inf') - writes('4096'), 0, 'no write of more than 4096 entries');
});
