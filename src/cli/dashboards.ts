/**
 * `kvorum dashboards --out DIR`: everything to watch a cluster with Prometheus and Grafana, for the ports it runs on.
 *
 *     package's dashboards/  ──copy──>  DIR/compose.yml, DIR/prometheus/…, DIR/grafana/…
 *     members' client URLs   ──write──> DIR/prometheus/targets.json, the only file that names a port
 *
 * The targets are the members of the cluster that answers at --endpoints; where nobody listens, --endpoints as they
 * stand. A cluster that is slow is waited for: some of its members are no cluster.
 * Only unchanged files of an earlier run are replaced. Prometheus watches targets.json: run the command again after a
 * member was added, and its series appear.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { EtcdError, GrpcCode, type Member } from '../client/client.js';
import { makeDirectories } from '../host/data/files.js';
import { writeOutputFiles } from '../host/output/files.js';
import { invalidOption, StartError } from '../host/start-error.js';
import { defaultEndpoints, type Printer, readArgs } from './arguments.js';
import { dashboardFiles } from './dashboard-files.js';
import { askedHelp, type FlagTable, helpFlags } from './help.js';
import { accessFlags, connectTo, endpointsFlag, type Server, serverOf } from './server.js';

const flags = {
  out: { type: 'string', placeholder: 'DIR', help: 'where the files are written' },
  overwrite: { type: 'boolean', help: 'also replace edited files and those of other programs' },
  ...endpointsFlag,
  ...helpFlags,
} as const satisfies FlagTable;

const help = {
  usage: ['dashboards --out DIR [flags]'],
  about: 'Files for Prometheus and Grafana that watch the cluster at --endpoints.',
  examples: [
    'kvorum dashboards --out monitoring',
    'kvorum dashboards --out monitoring --endpoints 127.0.0.1:2379',
    'docker compose -f monitoring/compose.yml up',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and users': accessFlags },
};

/** How long a port may refuse before it counts as nobody's. */
const connectTimeoutMs = 2_000;
/** How long a cluster may take to say who all its members are. */
const answerTimeoutMs = 30_000;
const askEveryMs = 200;

/** Runs the verb; the exit code. Rejects with StartError for a wrong command line or a directory it cannot write. */
export async function dashboardsCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(args, { ...flags, ...accessFlags });
  const asked = askedHelp(values, help);
  if (asked !== undefined) {
    print.out(asked);
    return 0;
  }
  if (values.out === undefined) throw invalidOption('dashboards needs a directory: kvorum dashboards --out DIR');
  if (positionals.length > 0) throw invalidOption(`dashboards takes nothing but flags, not ${positionals[0]}`);
  const server = await serverOf(values, process.env, defaultEndpoints);
  const targets = await targetsAt(server, print);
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

/** `host:port` of the members of the cluster at the endpoints; these themselves when nobody listens there. */
async function targetsAt(server: Server, print: Printer): Promise<string[]> {
  const own = server.endpoints.map(hostOf);
  const asked = server.endpoints.map(endpoint => membersAt({ ...server, endpoints: [endpoint], connectTimeoutMs }));
  const answers = await Promise.allSettled(asked);
  const members = answers.find(answer => answer.status === 'fulfilled' && answer.value !== undefined);
  if (members?.status === 'fulfilled' && members.value !== undefined) return hostsOf(members.value, print);
  const failed = answers.find(answer => answer.status === 'rejected');
  if (failed !== undefined) {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `no cluster says who its members are (${(failed.reason as Error).message}); try again later`,
    );
  }
  print.error(`no cluster says who its members are (nobody listens there); taking ${own.join(', ')}\n`);
  return own;
}

/** The members, once all of them have said where they listen; undefined: nobody listens there. Rejects with EtcdError. */
async function membersAt(server: Server): Promise<Member[] | undefined> {
  const client = connectTo(server);
  const untilMs = performance.now() + answerTimeoutMs;
  const isLate = (): boolean => performance.now() >= untilMs;
  try {
    for (;;) {
      try {
        // Any member can tell, with or without a leader.
        const members = await client.memberList({ serializable: true, timeoutMs: answerTimeoutMs });
        if (isLate() || members.every(({ clientUrls }) => clientUrls.length > 0)) return members;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw new StartError('KVORUM_COMMAND_FAILED', (error as Error).message);
        if (/ECONNREFUSED|ENOTFOUND|EAI_AGAIN/.test(error.message)) return undefined;
        if (isLate() || error.code !== GrpcCode.Unavailable) throw error;
      }
      await delay(askEveryMs);
    }
  } finally {
    client.close();
  }
}

function hostsOf(members: readonly Member[], print: Printer): string[] {
  const silent = members.filter(({ clientUrls }) => clientUrls.length === 0);
  if (silent.length > 0) {
    const ids = silent.map(({ id }) => id.toString(16)).join(', ');
    print.error(`not started yet, and left out: ${ids}; run this again when they are\n`);
  }
  return members.flatMap(({ clientUrls }) => clientUrls.slice(0, 1).map(hostOf));
}

/** An endpoint as Prometheus names a target: `http://127.0.0.1:2379` and `127.0.0.1:2379` are the same. Throws StartError. */
function hostOf(endpoint: string): string {
  const host = endpoint.replace(/^https?:\/\//, '').replace(/\/$/, '');
  if (!/^[^/\s]+:\d+$/.test(host)) throw invalidOption(`${endpoint} is not HOST:PORT`);
  return host;
}

function summary(directory: string, targets: readonly string[]): string {
  return [
    `written to ${directory} for ${targets.join(', ')}`,
    '',
    `  docker compose -f ${join(directory, 'compose.yml')} up`,
    '',
    'starts Prometheus on http://127.0.0.1:9090 and Grafana on http://127.0.0.1:3000',
    '',
  ].join('\n');
}
