/**
 * The endpoints of a command for which nothing names a cluster. Port 2379 may be a tunnel to an etcd in production, so
 * a command that does not imitate etcdctl first checks that the server is kvorum.
 */
import { StartError } from '../../base/start-error.js';
import { createRoute } from '../../load/route.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { reportWait } from '../terminal/waiting.js';
import { connectInternally, type Server } from './server.js';
import { readMetrics } from './server-metrics.js';

const POLL_INTERVAL_MS = 100;

/**
 * Returns `server` with only those endpoints at which kvorum listens. Waits up to `waitMs` for the first one, and then
 * rejects with StartError.
 */
export async function keepKvorumEndpoints(server: Server, waitMs: number): Promise<Server> {
  // This reports invalid TLS settings in one line.
  connectInternally(server).close();
  let other: string | undefined;
  const isKvorum = async (endpoint: string): Promise<boolean> => {
    const metrics = await readMetrics([createRoute(endpoint, server.tls)]);
    if ([...metrics.keys()].some(name => name.startsWith('kvorum_'))) return true;
    if (metrics.size > 0) other ??= endpoint;
    return false;
  };
  const findEndpoints = async () => {
    const results = await Promise.all(server.endpoints.map(isKvorum));
    return results.includes(true) && server.endpoints.filter((_, at) => results[at]);
  };
  const options = { delayMs: POLL_INTERVAL_MS, timeoutMs: waitMs };
  const endpoints = await reportWait('kvorum on a default port', poll(realClock, findEndpoints, options));
  if (endpoints !== undefined) return { ...server, endpoints };
  throw new StartError(
    'KVORUM_CLUSTER_NOT_RUNNING',
    other === undefined
      ? `no cluster responds at ${server.endpoints.join(',')}; run kvorum start, or use --data-dir or --endpoints`
      : `the server at the default endpoint ${other} is not kvorum; to use it, add --endpoints ${other}`,
  );
}
