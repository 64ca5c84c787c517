/**
 * Keep-alive load: renews existing leases (grants.ts) over long-lived streams, as clients do.
 *
 * Each lease has at most one keep-alive in flight, so responses are matched by lease id and may arrive in any order. A
 * response without a TTL means that the lease has expired, and fails the run.
 */
import { Histogram, type LatencySummary } from './histogram.js';
import { cpuMicros, elapsed } from './processes.js';
import { leaseIdOf, writeVarint4 } from './request-templates.js';
import { StreamConnection } from './stream-connection.js';
import type { LoadProgress } from './unary-load.js';
import { createDeferred, delayOrReject } from './waiting.js';

export interface LeaseLoadResult {
  readonly leases: number;
  readonly connections: number;
  readonly streams: number;
  readonly outstanding: number;
  /** The total rate of the grants before the measurement, or 0 if there were none. */
  readonly grantsPerSecond: number;
  readonly seconds: number;
  readonly keepalives: number;
  readonly perSecond: number;
  readonly latencyMs: LatencySummary;
  /** The average number of CPUs that the load generator used. */
  readonly clientCpus: number;
  readonly serverCpus: number | undefined;
  readonly serverMicrosPerKeepalive: number | undefined;
}

export interface LeaseLoadOptions {
  readonly endpoints: readonly string[];
  readonly leases: number;
  readonly connections: number;
  readonly streams: number;
  readonly outstanding: number;
  readonly seconds: number;
  readonly warmup: number;
  readonly pids: readonly number[];
  /** Called once when the measurement starts, after the warm-up. */
  readonly watch?: ((progress: LoadProgress) => void) | undefined;
}

/** A LeaseKeepAliveRequest whose id (field 1) is overwritten for each request. */
const KEEP_ALIVE_REQUEST = [0x08, 0, 0, 0, 0];
const Tag = { Header: 0x0a, Id: 0x10, Ttl: 0x18 } as const;

/** The leases of one stream. They are renewed round-robin, with a fixed number of requests in flight. */
interface Renewals {
  readonly first: number;
  readonly count: number;
  readonly outstanding: number;
  next: number;
}

/** Runs one measurement on existing leases. Rejects if one expires or a connection fails. Closes all connections. */
export async function runKeepalives(options: LeaseLoadOptions, grantsPerSecond: number): Promise<LeaseLoadResult> {
  const open: StreamConnection[] = [];
  try {
    return await measureKeepalives(open, options, grantsPerSecond);
  } finally {
    for (const connection of open) connection.close();
  }
}

/** Runs the measurement. Adds each connection to `open` as soon as it is established, for the caller to close. */
async function measureKeepalives(
  open: StreamConnection[],
  options: LeaseLoadOptions,
  grantsPerSecond: number,
): Promise<LeaseLoadResult> {
  const { endpoints, leases, connections, streams, outstanding } = options;
  const histogram = new Histogram();
  const failure = createDeferred();
  const sentMs = new Float64Array(leases).fill(Number.NaN);
  const shares = Array.from({ length: streams }, (_, stream): Renewals => {
    const first = Math.floor((leases * stream) / streams);
    const count = Math.floor((leases * (stream + 1)) / streams) - first;
    const share = Math.floor(outstanding / streams) + (stream < outstanding % streams ? 1 : 0);
    return { first, count, outstanding: Math.max(1, Math.min(share, count)), next: 0 };
  });
  const request = Buffer.from(KEEP_ALIVE_REQUEST);
  let stopping = false;
  let inFlight = 0;
  const idle = createDeferred();
  const renew = (stream: number) => {
    const renewals = shares[stream]!;
    // Responses may arrive out of order, so skip leases whose previous keep-alive is still in flight.
    let lease = renewals.first + renewals.next;
    while (!Number.isNaN(sentMs[lease]!)) lease = renewals.first + ((lease + 1 - renewals.first) % renewals.count);
    renewals.next = (lease + 1 - renewals.first) % renewals.count;
    writeVarint4(request, 1, leaseIdOf(lease));
    sentMs[lease] = performance.now();
    inFlight++;
    open[stream % connections]!.send(Math.floor(stream / connections), Buffer.from(request));
  };
  const onMessage = (stream: number, bytes: Buffer, start: number, end: number, nowMs: number) => {
    const lease = readRenewedLeaseId(bytes, start, end) - leaseIdOf(0);
    const startedMs = sentMs[lease];
    if (startedMs === undefined || Number.isNaN(startedMs)) throw new Error(`unexpected response for lease ${lease}`);
    sentMs[lease] = Number.NaN;
    histogram.record(Math.max(nowMs - startedMs, 0));
    inFlight--;
    if (!stopping) renew(stream);
    else if (inFlight === 0) idle.resolve();
  };
  for (let position = 0; position < connections; position++) {
    const connection = await StreamConnection.open({
      endpoint: endpoints[position % endpoints.length]!,
      path: '/etcdserverpb.Lease/LeaseKeepAlive',
      onMessage: (stream, ...message) => onMessage(stream * connections + position, ...message),
      failed: failure.reject,
    });
    open.push(connection);
  }
  for (let stream = 0; stream < streams; stream++) open[stream % connections]!.openStream();
  for (const [stream, share] of shares.entries()) for (let i = 0; i < share.outstanding; i++) renew(stream);
  for (const connection of open) connection.flush();
  const measured = await measureFor(options, histogram, failure.promise);
  stopping = true;
  await Promise.race([failure.promise, idle.promise]);
  return { leases, connections, streams, outstanding, grantsPerSecond, ...measured };
}

/** Warms up, measures, and returns the throughput, latency and CPU usage. */
async function measureFor(options: LeaseLoadOptions, histogram: Histogram, failure: Promise<void>) {
  await delayOrReject(failure, options.warmup * 1000);
  histogram.reset();
  const [cpuBefore, serverBefore] = [process.cpuUsage(), cpuMicros(options.pids)];
  const fromMs = performance.now();
  options.watch?.({ histogram, failed: {}, fromMs });
  await delayOrReject(failure, options.seconds * 1000);
  const seconds = (performance.now() - fromMs) / 1000;
  const cpu = process.cpuUsage(cpuBefore);
  const serverMicros = elapsed(serverBefore, cpuMicros(options.pids));
  const keepalives = histogram.count;
  return {
    seconds,
    keepalives,
    perSecond: keepalives / seconds,
    latencyMs: histogram.summary(),
    clientCpus: (cpu.user + cpu.system) / 1e6 / seconds,
    serverCpus: serverMicros === undefined ? undefined : serverMicros / 1e6 / seconds,
    serverMicrosPerKeepalive: serverMicros === undefined ? undefined : serverMicros / Math.max(keepalives, 1),
  };
}

/** Returns the lease id of a LeaseKeepAliveResponse. Throws if the lease no longer exists. */
function readRenewedLeaseId(bytes: Buffer, start: number, end: number): number {
  let [position, lease, ttlSeconds] = [start, 0, 0];
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = bytes[position++]!;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  };
  while (position < end) {
    const tag = bytes[position++];
    const value = varint();
    if (tag === Tag.Header) position += value;
    else if (tag === Tag.Id) lease = value;
    else if (tag === Tag.Ttl) ttlSeconds = value;
  }
  if (ttlSeconds <= 0) throw new Error(`lease ${lease} has expired or was revoked`);
  return lease;
}
