/**
 * `kvorum dashboards`: monitors a cluster with Prometheus and Grafana. `--up` runs both; `--out DIR` writes their
 * configuration for the user to run or to merge into an existing setup.
 */

import { join, resolve } from 'node:path';
import { invalidOption, StartError } from '../../base/start-error.js';
import { decodeText } from '../../base/text-encoding.js';
import { shellQuote } from '../../host/data/files.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import {
  type ConnectionValues,
  DEFAULT_ENDPOINTS,
  findRunningCluster,
  findTarget,
  hasEndpoints,
  targetFlags,
} from '../connect/running-cluster.js';
import { accessFlags, readServer } from '../connect/server.js';
import { type TrapSignals, trapNothing } from '../interruption.js';
import type { Printer } from '../terminal/printer.js';
import { chooseRuntime } from './choose-runtime.js';
import {
  askForMembers,
  assumeMembers,
  followMemberList,
  followRecord,
  instanceOf,
  type ScrapedCluster,
} from './discovery.js';
import { readUserJobs, type TlsFiles, writeDashboardFiles } from './files.js';
import { addUserJobs, describeJob } from './jobs.js';
import { parseServiceTargets, type ServiceTarget } from './services.js';
import { COMPOSE, listFiles, readTemplates, type Texts } from './templates.js';
import { checkTls, runServers } from './up.js';

const flags = {
  up: { kind: 'boolean', help: 'run Prometheus and Grafana until Ctrl-C' },
  runtime: {
    kind: 'text',
    placeholder: 'NAME',
    help: 'for --up: docker, podman, or binaries on the PATH (default: the first that is available)',
  },
  out: { kind: 'text', placeholder: 'DIR', help: 'write the configuration, rules and dashboards to DIR' },
  scrape: {
    kind: 'text',
    isRepeatable: true,
    placeholder: 'NAME=HOST:PORT[/PATH]',
    help: 'also scrape your service as the job NAME, by default at /metrics; repeatable',
  },
  overwrite: { kind: 'boolean', help: 'also replace edited files and those of other programs' },
  ...targetFlags,
  ...helpFlags,
} as const satisfies FlagTable;

const help = {
  usage: ['dashboards --up [flags]', 'dashboards --out DIR [flags]'],
  about: 'Shows the running cluster in Grafana, or writes the files for your own Prometheus and Grafana.',
  examples: [
    'kvorum dashboards --up',
    'kvorum dashboards --up --scrape shop=127.0.0.1:8080',
    'kvorum dashboards --out monitoring',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

type Values = ConnectionValues & FlagValues<typeof flags>;

/** Runs the command and returns its exit code. Rejects with StartError. */
export async function dashboardsCommand(
  args: readonly string[],
  print: Printer,
  trapSignals = trapNothing,
): Promise<number> {
  const { values, words } = parseArguments(args, { ...flags, ...accessFlags });
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`dashboards takes only flags, got ${words[0]}`);
  if (values.out === '') throw invalidOption('--out must not be empty');
  if (values.overwrite && values.out === undefined) throw invalidOption('--overwrite requires --out');
  const services = parseServiceTargets(values.scrape);
  if (values.up) return await runUp(values, services, print, trapSignals);
  if (values.runtime !== undefined) throw invalidOption('--runtime requires --up');
  if (values.out === undefined) {
    throw invalidOption('dashboards requires --up or --out: kvorum dashboards --up, or kvorum dashboards --out DIR');
  }
  const password = await writeFiles(values.out, await findClusterOrAssume(values, print), services, values, print);
  print.out(
    [
      '',
      `  docker compose -f ${shellQuote(join(values.out, COMPOSE))} up`,
      '',
      'starts Prometheus on http://127.0.0.1:9090 and Grafana on http://127.0.0.1:3000',
      'if Docker has host networking. kvorum dashboards --up works without it.',
      `To edit a dashboard, sign in as admin with the password ${password}.`,
      '',
    ].join('\n'),
  );
  return 0;
}

async function runUp(
  values: Values,
  services: readonly ServiceTarget[],
  print: Printer,
  trapSignals: TrapSignals,
): Promise<number> {
  const runtime = await chooseRuntime(values.runtime, findConsoleCommand(values), print);
  // The default endpoints may belong to the cluster of another project.
  const { server, cluster: running } = await findTarget(values, process.env, { requiresCluster: true });
  const finished = new AbortController();
  const listed = running === undefined ? await askForMembers(server, print) : undefined;
  const discover = running
    ? followRecord(running, values)
    : listed && followMemberList(listed, server, finished.signal);
  if (discover === undefined) {
    const cause = `no server is listening at ${server.endpoints.join(',')}`;
    throw new StartError('KVORUM_CLUSTER_NOT_RUNNING', `${cause}; start the cluster, or correct the endpoints`);
  }
  try {
    const cluster = await discover();
    await checkTls(cluster);
    if (values.out !== undefined) await writeFiles(values.out, cluster, services, values, print);
    const stop = trapSignals({ alwaysCleansUp: true });
    return await runServers(runtime, readFilesToRun(values.out, services), discover, print, stop);
  } finally {
    finished.abort();
  }
}

/** Returns the command that prints the URL of the cluster's console. A cluster at given endpoints may have none. */
function findConsoleCommand(values: Values): string | undefined {
  if (hasEndpoints(values, process.env)) return undefined;
  return `kvorum console${values['data-dir'] === undefined ? '' : ` --data-dir ${shellQuote(values['data-dir'])}`}`;
}

/** Files can be written before the cluster starts. Its members are then assumed to be at the endpoints. */
async function findClusterOrAssume(values: Values, print: Printer): Promise<ScrapedCluster> {
  const target = await findTarget(values, process.env).catch((error: unknown) => {
    const isStopped = error instanceof StartError && error.code === 'KVORUM_CLUSTER_NOT_RUNNING';
    if (!isStopped || values['data-dir'] !== undefined) throw error;
    return undefined;
  });
  if (target?.cluster !== undefined) return await followRecord(target.cluster, values)();
  const listed = target && (await askForMembers(target.server, print));
  if (listed !== undefined) return listed;
  // No request is made, so no password is asked for a second time.
  const assumed = assumeMembers(
    target?.server ?? (await readServer({ ...values, user: '', password: undefined }, process.env, DEFAULT_ENDPOINTS)),
  );
  print.error(`cannot list the members (found no running cluster); using ${listInstances(assumed)}\n`);
  return assumed;
}

/** Resolves with Grafana's password. */
async function writeFiles(
  directory: string,
  cluster: ScrapedCluster,
  services: readonly ServiceTarget[],
  values: Values,
  print: Printer,
): Promise<string> {
  const { password, jobs } = await writeDashboardFiles(
    directory,
    cluster,
    services,
    await findTlsFiles(cluster, values),
    values.overwrite === true,
  );
  const sockets = cluster.targets.filter(({ address }) => address.path !== undefined).map(({ member }) => member);
  if (sockets.length > 0) {
    print.error(`the files omit ${sockets.join(', ')}: only kvorum dashboards --up can scrape a unix socket\n`);
  }
  print.out(`written to ${directory} for ${[listInstances(cluster), ...jobs.map(describeJob)].join(', ')}\n`);
  return password;
}

/** Returns the paths from which the cluster's TLS settings were read: a flag, a variable or the cluster's record. */
async function findTlsFiles({ tls }: ScrapedCluster, values: Values): Promise<TlsFiles> {
  const running = await findRunningCluster(values['data-dir']).catch(() => undefined);
  const files: TlsFiles = {};
  for (const [name, flag] of [
    ['ca', 'cacert'],
    ['cert', 'cert'],
    ['key', 'key'],
  ] as const) {
    const path = values[flag] ?? running?.tls?.[name];
    if (tls?.[name] !== undefined && path !== undefined) files[name] = resolve(path);
  }
  return files;
}

/** Returns the package's files, with `services` and with the user's jobs, dashboards and rules in `directory`. */
function readFilesToRun(directory: string | undefined, services: readonly ServiceTarget[]): Texts {
  const texts = readTemplates();
  addUserJobs(texts, directory === undefined ? [] : readUserJobs(directory), services);
  if (directory === undefined) return texts;
  try {
    const names = [...listFiles(directory, 'grafana/dashboards'), ...listFiles(directory, 'prometheus/rules')];
    for (const name of names.filter(each => /\.(json|yml)$/.test(each))) {
      const path = join(directory, name);
      texts.set(name, decodeText(readBoundedFile(path, TEXT_FILE), path));
    }
  } catch (error) {
    throw new StartError('KVORUM_FILE_ACCESS', `cannot read ${directory}: ${(error as Error).message}`);
  }
  return texts;
}

function listInstances({ targets }: ScrapedCluster): string {
  return targets.map(instanceOf).join(', ');
}
