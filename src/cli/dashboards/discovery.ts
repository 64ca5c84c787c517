/**
 * Finds the members to scrape: in the record of a running cluster, or in the member list of the cluster at --endpoints.
 *
 * A member that is down stays in the list, so that Prometheus reports it as down instead of forgetting it.
 */
import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { DEFAULT_DATA_DIR } from '../../base/default-data-dir.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import { type EtcdClient, EtcdError, GrpcCode, type Member } from '../../client/client.js';
import type { TlsOptions } from '../../client/connect.js';
import { connectInternally } from '../../client/connect.js';
import { type ListenAddress, parseClientUrl, urlOf } from '../../host/config/listen-address.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { type ConnectionValues, findRunningCluster, type RunningCluster } from '../connect/running-cluster.js';
import type { Server } from '../connect/server.js';
import { readTlsOptions, withRecordedTls } from '../connect/tls.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';

export interface ScrapeTarget {
  /** The value of the `member` label. */
  readonly member: string;
  readonly address: ListenAddress;
  /** True if the member is known to be down. Another program may then have its port. */
  readonly isDown?: boolean;
}

export interface ScrapedCluster {
  /** The value of the `cluster` label. */
  readonly name: string;
  readonly targets: readonly ScrapeTarget[];
  readonly tls: TlsOptions | undefined;
}

/** Returns the cluster as it is now. */
export type Discovery = () => Promise<ScrapedCluster>;

/** How long to try to connect before concluding that no server listens at an endpoint. */
const CONNECT_TIMEOUT_MS = 2_000;
/** How long to wait for the complete member list. */
const MEMBER_LIST_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 200;
/** The minimum time between two requests for the member list of a cluster that is being scraped. */
const REFRESH_INTERVAL_MS = 3_000;

/** Reads the record at every call, and so follows membership changes and restarts with other ports or certificates. */
export function followRecord(first: RunningCluster, given: ConnectionValues): Discovery {
  const name = nameCluster(first.dataDir);
  const describe = ({ members, tls: files }: RunningCluster): ScrapedCluster => {
    const tls = readTlsOptions(given);
    const targets = members.map(({ name: member, metricsUrl, isListening }) => ({
      member,
      address: parseClientUrl(metricsUrl),
      isDown: !isListening,
    }));
    return { name, targets, tls: withRecordedTls({ endpoints: [], ...(tls && { tls }) }, files).tls };
  };
  let last = describe(first);
  return async () => {
    const running = await findRunningCluster(first.dataDir);
    if (running === undefined) return { ...last, targets: last.targets.map(target => ({ ...target, isDown: true })) };
    last = describe(running);
    return last;
  };
}

/** Refreshes the member list in the background, so that a scrape never waits for a quorum. `signal` ends that. */
export function followMemberList(first: ScrapedCluster, server: Server, signal: AbortSignal): Discovery {
  let last = first;
  let nextRefreshMs = performance.now() + REFRESH_INTERVAL_MS;
  // Clients are reused, because each login costs the cluster a password hash.
  const clients = new Map<string, EtcdClient>();
  signal.addEventListener('abort', () => {
    for (const client of clients.values()) client.close();
  });
  const refresh = async (): Promise<void> => {
    nextRefreshMs = Number.POSITIVE_INFINITY;
    for (const endpoint of new Set([...server.endpoints, ...last.targets.map(({ address }) => urlOf(address))])) {
      if (signal.aborted) return;
      try {
        const client = clients.get(endpoint) ?? connectInternally({ ...server, endpoints: [endpoint] });
        clients.set(endpoint, client);
        // Linearizable, because an isolated member may have an old list.
        last = { ...last, targets: toTargets(await client.memberList({ timeoutMs: REFRESH_INTERVAL_MS })) };
        break;
      } catch {
        // If no member responds, the last list stays valid: the membership cannot change without a quorum.
      }
    }
    nextRefreshMs = performance.now() + REFRESH_INTERVAL_MS;
  };
  return async () => {
    if (performance.now() >= nextRefreshMs) void refresh();
    return last;
  };
}

/**
 * Returns the cluster at the server's endpoints, or undefined if no server listens there. Waits for a slow cluster,
 * because a partial member list would give incomplete targets. Rejects with StartError.
 */
export async function askForMembers(server: Server, print: Printer): Promise<ScrapedCluster | undefined> {
  for (const endpoint of server.endpoints) parseEndpoint(endpoint, false);
  const lists = server.endpoints.map(endpoint =>
    listMembers({ ...server, endpoints: [endpoint], connectTimeoutMs: CONNECT_TIMEOUT_MS }),
  );
  const results = await reportWait(
    `the list of started members from ${server.endpoints.join(',')}`,
    Promise.allSettled(lists),
  );
  const [members] = results.flatMap(result => (result.status === 'fulfilled' && result.value ? [result.value] : []));
  if (members === undefined) {
    const failed = results.find(result => result.status === 'rejected');
    if (failed === undefined) return undefined;
    const { message } = failed.reason as Error;
    throw new StartError('KVORUM_COMMAND_FAILED', `cannot list the members (${message}); try again later`);
  }
  const unstarted = members.filter(({ clientUrls }) => clientUrls.length === 0).map(({ id }) => id.toString(16));
  if (unstarted.length > 0) print.error(`skipping unstarted members: ${unstarted.join(', ')}\n`);
  return toCluster(toTargets(members), server);
}

/** Returns a cluster whose members are the server's endpoints, named by their position. Throws StartError. */
export function assumeMembers(server: Server): ScrapedCluster {
  const targets = server.endpoints.map((endpoint, index) => ({
    member: `m${index + 1}`,
    address: parseEndpoint(endpoint, server.tls !== undefined),
  }));
  return toCluster(targets, server);
}

/** Returns the value of a target's `instance` label: `host:port`, or the path of a unix socket. */
export function instanceOf({ address }: ScrapeTarget): string {
  return urlOf(address).replace(/^\w+:\/\//, '');
}

/**
 * Names a cluster after its project folder or data directory. The suffix is a hash of the path, not the cluster id,
 * which is the same for all clusters with default options.
 */
function nameCluster(dataDir: string): string {
  const path = realpathSync(dataDir);
  const folder = basename(basename(path) === DEFAULT_DATA_DIR ? dirname(path) : path);
  // Dashboards put the name into regular expressions and quoted strings.
  const words = folder.match(/[\p{L}\p{N}_]+/gu) ?? ['kvorum'];
  return [...words, createHash('sha256').update(path).digest('hex').slice(0, 6)].join('-');
}

/** Returns a cluster whose directory is not known, and so cannot give it a name. */
function toCluster(targets: readonly ScrapeTarget[], { tls }: Server): ScrapedCluster {
  return { name: 'dev', targets, tls };
}

/** Returns the members once all have published their client URLs, or undefined if no server listens. */
async function listMembers(server: Server): Promise<Member[] | undefined> {
  using client = connectInternally(server);
  const untilMs = performance.now() + MEMBER_LIST_TIMEOUT_MS;
  const isTimedOut = (): boolean => performance.now() >= untilMs;
  const findOutcome = async () => {
    try {
      // A serializable request works without a leader.
      const members = await client.memberList({ serializable: true, timeoutMs: MEMBER_LIST_TIMEOUT_MS });
      return (isTimedOut() || members.every(({ clientUrls }) => clientUrls.length > 0)) && { members };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (/ECONNREFUSED|ENOENT|ENOTFOUND|EAI_AGAIN/.test(error.message)) return { members: undefined };
      if (isTimedOut() || error.code !== GrpcCode.Unavailable) throw error;
      return false;
    }
  };
  return (await poll(realClock, findOutcome, { delayMs: POLL_INTERVAL_MS })).members;
}

function toTargets(members: readonly Member[]): ScrapeTarget[] {
  return members
    .flatMap(({ name, clientUrls }) =>
      clientUrls.slice(0, 1).map(url => ({ member: name, address: parseEndpoint(url, false) })),
    )
    .sort((a, b) => a.member.localeCompare(b.member, 'en', { numeric: true }));
}

/** `isSecure` applies to an endpoint without a scheme. Throws StartError. */
function parseEndpoint(endpoint: string, isSecure: boolean): ListenAddress {
  const hasScheme = /^(https?|unixs?):/.test(endpoint);
  try {
    return parseClientUrl(hasScheme ? endpoint : `${isSecure ? 'https' : 'http'}://${endpoint}`);
  } catch {
    throw invalidOption(`invalid endpoint ${endpoint}: expected HOST:PORT`);
  }
}
