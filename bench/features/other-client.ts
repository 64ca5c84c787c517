/**
 * The client whose stall is reported. It has its own process, so that a busy scenario does not look like a busy server.
 *
 * It gets the endpoints, responds when it is connected, and puts a key until the next message. It then responds with its
 * longest wait in milliseconds. A failed put counts as waiting.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'kvorum/client';
import { ROOT } from './feature.js';

const INTERVAL_MS = 50;

process.on('disconnect', () => process.exit());
for (;;) {
  const [endpoints] = await once(process, 'message');
  using client = connect({ endpoints, ...ROOT });
  await client.status();
  let isStopped = false;
  const stopped = once(process, 'message').then(() => (isStopped = true));
  process.send?.(0);
  let longestMs = 0;
  let waitedMs = 0;
  while (!isStopped) {
    const startMs = performance.now();
    const hasSucceeded = await client.put('other-client', '').then(Boolean, () => false);
    waitedMs += performance.now() - startMs;
    longestMs = Math.max(longestMs, waitedMs);
    waitedMs = hasSucceeded ? 0 : waitedMs + INTERVAL_MS;
    await Promise.race([sleep(INTERVAL_MS), stopped]);
  }
  process.send?.(longestMs);
}
