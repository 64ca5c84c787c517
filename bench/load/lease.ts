/**
 * Keep-alive load: grants leases and renews them over long-lived streams, as clients do.
 *
 *   node dist/bench/load/lease.js --endpoints 127.0.0.1:2379,127.0.0.1:22379 --leases 10000 --outstanding 100
 *
 *   --endpoints      connections are distributed round-robin over these
 *   --leases         number of leases; each stream renews its share in turn      (default 10000)
 *   --granted        the leases already exist
 *   --connections    connections                                                 (default one per endpoint)
 *   --streams        gRPC streams over all connections                           (default one per connection)
 *   --outstanding    keepalives in flight over all streams, at least one on each (default 100)
 *   --ttl            in seconds; long enough that no lease expires               (default 3600)
 *   --seconds        measured time after the warm-up                             (default 5)
 *   --warmup         warm-up time in seconds                                     (default 1)
 *   --pids           server processes whose CPU time is measured
 *
 * A lease has at most one keep-alive in flight, so responses are matched by lease ID in any order. A response without a
 * TTL means that the lease is gone, and fails the run. Prints one JSON object.
 */
import { parseArgs } from 'node:util';
import { grantLeases } from '../../src/load/grants.js';
import { runKeepalives } from '../../src/load/keepalive-load.js';

async function main(): Promise<void> {
  const options = readOptions(process.argv.slice(2));
  const grantsPerSecond = options.granted
    ? 0
    : await grantLeases(options.endpoints, options.leases, options.ttlSeconds);
  const result = await runKeepalives(options, grantsPerSecond);
  process.stdout.write(`${JSON.stringify(result)}\n`);
}

function readOptions(args: string[]) {
  const { values } = parseArgs({
    args,
    options: {
      endpoints: { type: 'string' },
      leases: { type: 'string', default: '10000' },
      granted: { type: 'boolean', default: false },
      connections: { type: 'string' },
      streams: { type: 'string' },
      outstanding: { type: 'string', default: '100' },
      ttl: { type: 'string', default: '3600' },
      seconds: { type: 'string', default: '5' },
      warmup: { type: 'string', default: '1' },
      pids: { type: 'string', default: '' },
    },
  });
  if (values.endpoints === undefined) throw new Error('--endpoints host:port,… is missing');
  const endpoints = values.endpoints.split(',');
  const outstanding = Number(values.outstanding);
  const connections = Math.min(Number(values.connections ?? endpoints.length), outstanding);
  const streams = Math.max(connections, Number(values.streams ?? connections));
  const leases = Number(values.leases);
  if (outstanding > leases || streams > leases) throw new Error('more keepalives or streams than leases');
  return {
    endpoints,
    leases,
    connections,
    streams,
    outstanding,
    granted: values.granted,
    ttlSeconds: Number(values.ttl),
    seconds: Number(values.seconds),
    warmup: Number(values.warmup),
    pids: values.pids === '' ? [] : values.pids.split(',').map(Number),
  };
}

await main();
