/**
 * `kvorum dashboards --out DIR`: writes the Prometheus and Grafana configuration for a running cluster.
 *
 *     package's dashboards/  ──copy──>  DIR/compose.yml, DIR/prometheus/…, DIR/grafana/…
 *     members' client URLs   ──write──> DIR/prometheus/targets.json, the only file that names a port
 *
 * The targets are the members of the cluster at --endpoints, or the endpoints themselves if no server listens there.
 * The command waits for a slow cluster, because a partial member list would give incomplete targets.
 *
 * Only unchanged files of an earlier run are replaced. Prometheus watches targets.json, so running the command again
 * after adding a member is enough for its series to appear.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { EtcdError, GrpcCode, type Member } from '../client/client.js';
import { makeDirectories } from '../host/data/files.js';
import { writeOutputFiles } from '../host/output/files.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { DEFAULT_ENDPOINTS, type Printer, readArgs } from './arguments.js';
import { dashboardFiles, type Target } from './dashboard-files.js';
import { askedHelp, type FlagTable, helpFlags } from './help.js';
import { accessFlags, connectTo, endpointsFlag, readServer, type Server } from './server.js';

const flags = {
  out: { type: 'string', placeholder: 'DIR', help: 'output directory' },
  overwrite: { type: 'boolean', help: 'also replace edited files and those of other programs' },
  ...endpointsFlag,
  ...helpFlags,
} as const satisfies FlagTable;

const help = {
  usage: ['dashboards --out DIR [flags]'],
  about: 'Writes Prometheus and Grafana files that monitor the cluster at --endpoints.',
  examples: [
    'kvorum dashboards --out monitoring',
    'kvorum dashboards --out monitoring --endpoints 127.0.0.1:2379',
    'docker compose -f monitoring/compose.yml up',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

/** How long to try to connect before concluding that no server listens at an endpoint. */
const connectTimeoutMs = 2_000;
/** How long to wait for the complete member list. */
const MEMBER_LIST_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 200;

/** Runs the command and returns its exit code. Rejects with StartError for invalid arguments or a failed write. */
export async function dashboardsCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, { ...flags, ...accessFlags });
  const helpText = askedHelp(values, help);
  if (helpText !== undefined) {
    print.out(helpText);
    return 0;
  }
  if (values.out === undefined)
    throw invalidOption('dashboards requires an output directory: kvorum dashboards --out DIR');
  if (positionals.length > 0) throw invalidOption(`dashboards takes only flags, got ${positionals[0]}`);
  const server = await readServer(values, process.env, DEFAULT_ENDPOINTS);
  const targets = await discoverTargets(server, print);
  try {
    makeDirectories(values.out);
    await writeOutputFiles(values.out, dashboardFiles(values.out, targets), {
      remedy: 'choose another --out, move the file away, or replace it with --overwrite',
      overwrite: values.overwrite === true,
    });
  } catch (error) {
    if (error instanceof StartError) throw error;
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `cannot write ${values.out}: ${(error as Error).message}; choose another with --out`,
    );
  }
  print.out(summary(values.out, targets));
  return 0;
}

/** Returns `host:port` of each member, or of the endpoints themselves if no server listens at any of them. */
async function discoverTargets(server: Server, print: Printer): Promise<Target[]> {
  const own = server.endpoints.map(toTarget);
  const requests = server.endpoints.map(endpoint =>
    listMembers({ ...server, endpoints: [endpoint], connectTimeoutMs }),
  );
  const results = await Promise.allSettled(requests);
  const members = results.find(result => result.status === 'fulfilled' && result.value !== undefined);
  if (members?.status === 'fulfilled' && members.value !== undefined) return toTargets(members.value, print);
  const failed = results.find(result => result.status === 'rejected');
  if (failed !== undefined) {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `cannot list the members (${(failed.reason as Error).message}); try again later`,
    );
  }
  print.error(`cannot list the members (no server is listening); using ${own.join(', ')}\n`);
  return own.map((address, index) => ({ member: `m${index + 1}`, address }));
}

/**
 * Returns the members once all have published their client URLs, or undefined if no server listens. Rejects with
 * EtcdError.
 */
async function listMembers(server: Server): Promise<Member[] | undefined> {
  const client = connectTo(server);
  const untilMs = performance.now() + MEMBER_LIST_TIMEOUT_MS;
  const isTimedOut = (): boolean => performance.now() >= untilMs;
  try {
    for (;;) {
      try {
        // A serializable request works without a leader.
        const members = await client.memberList({ serializable: true, timeoutMs: MEMBER_LIST_TIMEOUT_MS });
        if (isTimedOut() || members.every(({ clientUrls }) => clientUrls.length > 0)) return members;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw new StartError('KVORUM_COMMAND_FAILED', (error as Error).message);
        if (/ECONNREFUSED|ENOTFOUND|EAI_AGAIN/.test(error.message)) return undefined;
        if (isTimedOut() || error.code !== GrpcCode.Unavailable) throw error;
      }
      await delay(POLL_INTERVAL_MS);
    }
  } finally {
    client.close();
  }
}

function toTargets(members: readonly Member[], print: Printer): Target[] {
  const unstarted = members.filter(({ clientUrls }) => clientUrls.length === 0);
  if (unstarted.length > 0) {
    const ids = unstarted.map(({ id }) => id.toString(16)).join(', ');
    print.error(`skipping unstarted members: ${ids}; run this command again when they have started\n`);
  }
  return members
    .flatMap(({ name, clientUrls }) => clientUrls.slice(0, 1).map(url => ({ member: name, address: toTarget(url) })))
    .sort((a, b) => a.member.localeCompare(b.member, 'en', { numeric: true }));
}

/** Converts an endpoint, with or without a scheme, to a Prometheus target. Throws StartError if it is invalid. */
function toTarget(endpoint: string): string {
  const host = endpoint.replace(/^https?:\/\//, '').replace(/\/$/, '');
  if (!/^[^/\s]+:\d+$/.test(host)) throw invalidOption(`invalid endpoint ${endpoint}: expected HOST:PORT`);
  return host;
}

function summary(directory: string, targets: readonly Target[]): string {
  return [
    `written to ${directory} for ${targets.map(({ address }) => address).join(', ')}`,
    '',
    `  docker compose -f ${join(directory, 'compose.yml')} up`,
    '',
    'starts Prometheus on http://127.0.0.1:9090 and Grafana on http://127.0.0.1:3000',
    '',
  ].join('\n');
}
