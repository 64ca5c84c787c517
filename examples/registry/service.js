/**
 * A service that stays registered and follows its configuration through every incident of `kvorum drill`.
 *
 *     npx kvorum drill -- node examples/registry/service.js [USER PASSWORD]
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'kvorum/client';

const [username, password] = process.argv.slice(2);
const { ETCDCTL_ENDPOINTS = '127.0.0.1:2379', ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key } = process.env;
const tls = ca ? { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) } : undefined;
const client = connect({ endpoints: ETCDCTL_ENDPOINTS.split(','), tls, username, password, timeoutMs: 5_000 });

// A mirror reads its range again after a reconnect, a compaction or a restore.
const config = await client.mirror({ prefix: 'config/' });
config.onChange(changes => console.log('changed:', ...changes.map(change => change.key)));

// No client can revive a lease that has ended, so the service registers in a loop.
for (;;) {
  let lease;
  try {
    lease = await client.lease({ ttlSeconds: 10 });
    await client.put('services/api/1', '10.0.0.7', { lease });
    if (!lease.lost.aborted) await once(lease.lost, 'abort');
  } catch (error) {
    console.error('cannot register:', error.message);
    await sleep(500);
  } finally {
    lease?.release();
  }
}
