/** A client's keepalive pings move it away from a paused member, as from a stopped etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { followerOf, startTestCluster } from '../../support/cluster.js';

test('a watch over a socket fails over from a paused member when its ping times out', async t => {
  const cluster = await startTestCluster(t);
  const member = followerOf(cluster);
  const others = cluster.endpoints.filter(endpoint => endpoint !== member.endpoint);
  const client = connect({ endpoints: [member.endpoint, ...others] });
  t.after(() => client.close());
  const watch = client.watch('k');
  await watch.created;
  await member.pause();
  await cluster.client().put('k', 'v');
  assert.equal((await watch[Symbol.asyncIterator]().next()).value?.kv.value, 'v');
  assert.equal(member.paused, true);
});
