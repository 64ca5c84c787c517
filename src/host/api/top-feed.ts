/**
 * The samples of `kvorum top`, from a trace with its reader's permissions.
 *
 * The host sums the records itself. Sending each to the reader would cost more than the trace does, and sampling them
 * would miss the rare, slow request that the reader looks for.
 */
import { escapeLine } from '../../base/escape.js';
import { invalidOption } from '../../base/start-error.js';
import { TOP_GROUPINGS, TOP_SECONDS, type TopGrouping, type TopSample } from '../../base/top-sample.js';
import { EtcdError } from '../../client/channel.js';
import { realClock } from '../../runtime/real-clock.js';
import type { Message } from '../../wire/schema.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { countByClient, type OpenWatch, summarizeClients } from '../top/client-counts.js';
import { RequestTable } from '../top/request-table.js';
import { filterWhenAvailable, pollTrace, type TraceReader } from './trace-feed.js';

const ROWS_MAX = 100;
const CLIENTS_MAX = 100;
/** The records wait while a member checks their permissions or lists the leases. */
const UNREAD_RECORDS_MAX = 50_000;
/** Records that wait longer leave the CPU's cache, and the garbage collector copies them. */
const BUSY_POLL_INTERVAL_MS = 1;
const LEASES_TIMEOUT_MS = 1_000;

/**
 * Yields undefined once the trace has started, and then a sample after each interval, until `signal` aborts. Rejects with
 * StartError for invalid options, and with EtcdError if the reader is not logged in or may not read the prefix.
 */
export async function* followTop(
  interceptor: Interceptor,
  request: Message<'kvorumpb.TopRequest'>,
  reader: TraceReader,
  signal: AbortSignal,
): AsyncGenerator<TopSample | undefined, void> {
  const { by, depth, prefix, intervalMs } = parseRequest(request);
  await reader.access.require({ prefix });
  let before = await readClients(interceptor, reader, signal);
  const trace = interceptor.trace({ prefix, keepAlives: true, limit: UNREAD_RECORDS_MAX });
  try {
    let startMs = realClock.nowMs();
    let table = new RequestTable(by, depth);
    let dropped = 0;
    yield undefined;
    for await (const poll of pollTrace(trace, reader.access, signal, BUSY_POLL_INTERVAL_MS)) {
      for (const record of poll.readable) table.add(record);
      dropped += poll.dropped;
      if (poll.atMs - startMs < intervalMs) continue;
      const seconds = (poll.atMs - startMs) / 1_000;
      const now = await readClients(interceptor, reader, signal);
      const clients = summarizeClients(before.counts, now.counts, CLIENTS_MAX, depth);
      const { leasesError } = now;
      yield {
        by,
        depth,
        seconds,
        calls: table.calls,
        dropped,
        ...table.summarize(seconds, ROWS_MAX),
        ...clients,
        leasesError,
      };
      before = now;
      startMs = poll.atMs;
      table = new RequestTable(by, depth);
      dropped = 0;
    }
  } finally {
    trace.stop();
  }
}

function parseRequest({ by, depth, prefix, interval_ms: intervalMs }: Message<'kvorumpb.TopRequest'>) {
  if (!TOP_GROUPINGS.includes(by as TopGrouping)) {
    throw invalidOption(`unknown grouping '${escapeLine(by.slice(0, 40))}'; use one of ${TOP_GROUPINGS.join(', ')}`);
  }
  const { min, max } = TOP_SECONDS;
  if (intervalMs < 1_000 * min || intervalMs > 1_000 * max) {
    throw invalidOption(`the interval must be from ${min} to ${max} seconds, not ${intervalMs / 1_000}`);
  }
  return {
    by: by as TopGrouping,
    depth: depth || undefined,
    prefix: prefix.length > 0 ? prefix : undefined,
    intervalMs,
  };
}

/** Counts the watches and leases that the reader may see. */
async function readClients(interceptor: Interceptor, reader: TraceReader, signal: AbortSignal) {
  const open = interceptor.streams.flatMap(stream =>
    (stream.listWatchedRanges?.() ?? []).map((range): OpenWatch => ({ origin: stream.origin, keys: [range] })),
  );
  const watches = await filterWhenAvailable(reader.access, open, signal);
  const leases = await listLeases(reader, signal);
  if (typeof leases === 'string') return { counts: countByClient(watches, undefined), leasesError: leases };
  return {
    counts: countByClient(
      watches,
      leases.map(id => interceptor.renewals.leases.entries.get(id)?.owner),
    ),
  };
}

/** Returns the ids of all leases, or the reason why they are unknown. */
async function listLeases({ access, client }: TraceReader, signal: AbortSignal): Promise<bigint[] | string> {
  // A lease is like a request without keys.
  const readable = await filterWhenAvailable(access, [{ keys: [] }], signal);
  if (readable.length === 0) return 'the user may not read all keys';
  try {
    return await client.leases({ timeoutMs: LEASES_TIMEOUT_MS });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return error.message;
  }
}
