/**
 * The server under attack: three members in a separate process, the last with TLS, and a control port that reports
 * resource usage.
 *
 *     stderr    {"endpoints": ["127.0.0.1:…", …], "control": "127.0.0.1:…"}
 *     GET /     ResourceUsage: current, after garbage collection, and the peak since the last request
 */
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setImmediate as nextRound } from 'node:timers/promises';
import { startCluster } from 'kvorum';
import { NO_ELECTIONS } from '../../support/timeouts.js';

export interface ResourceUsage {
  /** Open connections. */
  readonly sockets: number;
  /** Bytes of heap and buffers, excluding the members' threads. */
  readonly memoryBytes: number;
  /** Peak of `memoryBytes` since the last request, including garbage. */
  readonly peakBytes: number;
}

const SAMPLE_MS = 20;

/** Run as the child's program. */
if (process.argv[1] === import.meta.filename) {
  const cluster = await startCluster({
    listenClientUrls: ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'https://127.0.0.1:0'],
    ...NO_ELECTIONS,
    tls: true,
    logLevel: 'error',
  });
  let peakBytes = 0;
  setInterval(() => {
    peakBytes = Math.max(peakBytes, memoryBytes());
  }, SAMPLE_MS);
  const control = createServer((_request, response) => {
    void usage().then(now => {
      response.setHeader('connection', 'close');
      response.end(JSON.stringify({ ...now, peakBytes } satisfies ResourceUsage));
      peakBytes = 0;
    });
  });
  await once(control.listen(0, '127.0.0.1'), 'listening');
  const endpoints = cluster.endpoints.map(url => url.replace(/^https?:\/\//, ''));
  const { port } = control.address() as AddressInfo;
  process.stderr.write(`${JSON.stringify({ endpoints, control: `127.0.0.1:${port}` })}\n`);
}

async function usage(): Promise<Omit<ResourceUsage, 'peakBytes'>> {
  for (let round = 0; round < 3; round++) {
    gc?.();
    await nextRound();
  }
  // Node lists only what keeps a process alive, and a cluster's sockets do not.
  const sockets = readdirSync('/proc/self/fd').filter(isSocket).length;
  return { sockets, memoryBytes: memoryBytes() };
}

function isSocket(descriptor: string): boolean {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith('socket:');
  } catch {
    return false; // The descriptor of the directory listing itself.
  }
}

function memoryBytes(): number {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
