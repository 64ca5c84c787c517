/**
 * Watch fan-out load: puts on one connection and watchers on many. They run in one process, so one clock times both.
 *
 * Every event is attributed to its put and verified: each watcher sees increasing revisions, and by the end each put
 * has exactly one event per watcher. Any violation fails the run.
 */
import { LoadConnection } from './connection.js';
import { Histogram, type LatencySummary } from './histogram.js';
import { cpuMicros, elapsed } from './processes.js';
import { numberedPutTemplate } from './request-templates.js';
import type { LoadProgress } from './unary-load.js';
import { createDeferred, delayOrReject, tickAtRate } from './waiting.js';
import { openWatchers, type WatchShape } from './watchers.js';

export interface WatchLoadResult {
  readonly watchers: number;
  readonly streams: number;
  readonly connections: number;
  readonly seconds: number;
  readonly puts: number;
  readonly events: number;
  readonly eventsPerSecond: number;
  readonly putsPerSecond: number;
  /** The latency from sending a put to receiving its event, over all events. */
  readonly sinceSentMs: LatencySummary;
  /** The latency from a put's response to its event. An event that arrives first counts as 0. */
  readonly sinceAcknowledgedMs: LatencySummary;
  /** The latency from sending a put to receiving its last event. */
  readonly untilLastMs: LatencySummary;
  /** The average number of CPUs that the load generator used. */
  readonly clientCpus: number;
  readonly serverCpus: number | undefined;
  readonly serverMicrosPerEvent: number | undefined;
}

export interface WatchLoadOptions extends WatchShape {
  readonly endpoints: readonly string[];
  readonly outstanding: number;
  readonly rate: number | undefined;
  readonly valueBytes: number;
  readonly seconds: number;
  readonly warmup: number;
  readonly pids: readonly number[];
  /** Called once when the measurement starts, after the warm-up. */
  readonly watch?: ((progress: LoadProgress) => void) | undefined;
}

/** Maximum number of puts in flight. Must be a power of two. */
const RING_SIZE = 2 ** 16;
const DRAIN_TIMEOUT_MS = 20_000;
const UNSET = Number.NaN;

/** Tracks the puts in flight and records the latencies of their events. */
class PutTracker {
  readonly sinceSent = new Histogram();
  readonly sinceAcknowledged = new Histogram();
  readonly untilLast = new Histogram();
  started = 0;
  delivered = 0;
  /** Acknowledged but not delivered. */
  lagging = 0;
  readonly #watchersPerKey: number;
  readonly #sentMs = new Float64Array(RING_SIZE).fill(UNSET);
  readonly #acknowledgedMs = new Float64Array(RING_SIZE).fill(UNSET);
  readonly #missing = new Int32Array(RING_SIZE);

  constructor(watchersPerKey: number) {
    this.#watchersPerKey = watchersPerKey;
  }

  start(): number {
    const slot = this.started & (RING_SIZE - 1);
    if (this.#missing[slot] !== 0) throw new Error('too many puts in flight');
    this.#sentMs[slot] = performance.now();
    this.#acknowledgedMs[slot] = UNSET;
    this.#missing[slot] = this.#watchersPerKey;
    return this.started++;
  }

  /** Records a put's response. Returns true if every watcher has already received its event. */
  acknowledge(number: number): boolean {
    const slot = number & (RING_SIZE - 1);
    this.#acknowledgedMs[slot] = performance.now();
    if (this.#missing[slot] === 0) return true;
    this.lagging++;
    return false;
  }

  /** Records an event. Returns true if it is the last event of an acknowledged put. */
  event(number: number, nowMs: number): boolean {
    const slot = number & (RING_SIZE - 1);
    if (number >= this.started || this.#missing[slot]! <= 0) throw new Error(`unexpected event for put ${number}`);
    const latencyMs = nowMs - this.#sentMs[slot]!;
    const acknowledgedMs = this.#acknowledgedMs[slot]!;
    this.sinceSent.record(Math.max(latencyMs, 0));
    this.sinceAcknowledged.record(acknowledgedMs < nowMs ? nowMs - acknowledgedMs : 0);
    if (--this.#missing[slot]! > 0) return false;
    this.untilLast.record(latencyMs);
    this.delivered++;
    if (Number.isNaN(acknowledgedMs)) return false;
    this.lagging--;
    return true;
  }

  reset(): void {
    for (const histogram of [this.sinceSent, this.sinceAcknowledged, this.untilLast]) histogram.reset();
  }
}

/** Runs one measurement. Rejects on a failed put, a wrong event or a failed connection. Closes all connections. */
export async function runWatchLoad(options: WatchLoadOptions): Promise<WatchLoadResult> {
  const open: { close(): void }[] = [];
  try {
    return await measureWatches(open, options);
  } finally {
    for (const connection of open) connection.close();
  }
}

/** Runs the measurement. Adds each connection to `open` as soon as it is established, for the caller to close. */
async function measureWatches(open: { close(): void }[], options: WatchLoadOptions): Promise<WatchLoadResult> {
  const puts = new PutTracker(options.watchers / options.keys);
  const failure = createDeferred();
  const drained = createDeferred();
  let stopping = false;
  let allowed = 0;
  let writer: LoadConnection | undefined;
  const allow = (more: number) => {
    allowed += more;
    if (writer !== undefined && !stopping) writer.run(allowed);
  };
  const onEvent = (number: number, nowMs: number) => {
    const isComplete = puts.event(number, nowMs);
    if (isComplete && options.rate === undefined) allow(1);
    if (stopping && puts.delivered === puts.started) drained.resolve();
  };
  open.push(...(await openWatchers(options.endpoints, options, onEvent, failure.reject)));
  writer = await LoadConnection.open({
    endpoint: options.endpoints[0]!,
    templates: [numberedPutTemplate(options.valueBytes, options.keys)],
    nextKey: () => puts.start(),
    finished: (status, _, call) => {
      if (status !== 0) return failure.reject(new Error(`put ${call} failed with status ${status}`));
      // With a rate, only the timer admits calls. Otherwise a put occupies its slot until all its events have arrived.
      const isComplete = puts.acknowledge(call);
      if (options.rate !== undefined || !isComplete) allow(-1);
    },
    failed: failure.reject,
  });
  open.push(writer);
  const rateTimer = options.rate === undefined ? undefined : tickAtRate(options.rate, allow);
  allowed = options.rate === undefined ? options.outstanding - puts.lagging : 0;
  allow(0);
  await delayOrReject(failure.promise, options.warmup * 1000);
  puts.reset();
  const [putsBefore, cpuBefore, serverBefore] = [puts.delivered, process.cpuUsage(), cpuMicros(options.pids)];
  const fromMs = performance.now();
  options.watch?.({ histogram: puts.sinceSent, failed: {}, fromMs });
  await delayOrReject(failure.promise, options.seconds * 1000);
  const seconds = (performance.now() - fromMs) / 1000;
  const cpu = process.cpuUsage(cpuBefore);
  const serverAfter = cpuMicros(options.pids);
  const serverMicros = elapsed(serverBefore, serverAfter);
  const result = summarize(options, puts, seconds, puts.delivered - putsBefore, cpu.user + cpu.system, serverMicros);
  stopping = true;
  clearInterval(rateTimer);
  await Promise.race([failure.promise, writer.drain()]);
  if (puts.delivered < puts.started) {
    await Promise.race([failure.promise, drained.promise, drainTimeout(() => `${puts.started - puts.delivered} puts`)]);
  }
  return result;
}

function summarize(
  options: WatchLoadOptions,
  puts: PutTracker,
  seconds: number,
  delivered: number,
  clientMicros: number,
  serverMicros: number | undefined,
): WatchLoadResult {
  const events = puts.sinceSent.count;
  return {
    watchers: options.watchers,
    streams: options.streams,
    connections: options.connections,
    seconds,
    puts: delivered,
    events,
    eventsPerSecond: events / seconds,
    putsPerSecond: delivered / seconds,
    sinceSentMs: puts.sinceSent.summary(),
    sinceAcknowledgedMs: puts.sinceAcknowledged.summary(),
    untilLastMs: puts.untilLast.summary(),
    clientCpus: clientMicros / 1e6 / seconds,
    serverCpus: serverMicros === undefined ? undefined : serverMicros / 1e6 / seconds,
    serverMicrosPerEvent: serverMicros === undefined ? undefined : serverMicros / Math.max(events, 1),
  };
}

/** Rejects if draining takes too long. The timer does not keep the process alive. */
function drainTimeout(missing: () => string): Promise<never> {
  return new Promise((_, reject) => {
    const onTimeout = () => reject(new Error(`${missing()} not delivered to every watcher in ${DRAIN_TIMEOUT_MS} ms`));
    setTimeout(onTimeout, DRAIN_TIMEOUT_MS).unref();
  });
}
