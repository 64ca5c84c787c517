/**
 * One replica of a scheduler that must have a single leader. It reports its role over HTTP, for probe.js.
 *
 *     node replica.js PORT [buggy]
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'kvorum/client';

const [port, variant] = process.argv.slice(2);
const client = connect({ endpoints: process.env.ETCDCTL_ENDPOINTS.split(',') });
const election = client.election('scheduler');
let role = 'follower';
createServer((_request, response) => response.end(role)).listen(port, '127.0.0.1');

for (;;) {
  try {
    const { lost } = await election.campaign(port, { ttlSeconds: 5 });
    role = 'leader';
    if (!lost.aborted) await once(lost, 'abort');
    // The bug: the replica campaigns again, but continues the leader's work.
    if (variant !== 'buggy') role = 'follower';
    // A replica that has lost its lease may be unhealthy, so it lets another one win.
    for await (const leader of election.observe({ timeoutMs: 30_000 })) {
      if (leader.value !== port) break;
    }
  } catch (error) {
    console.error('cannot campaign:', error.message);
    await sleep(500);
  }
}
