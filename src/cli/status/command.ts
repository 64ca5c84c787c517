/** `kvorum status`: prints the members of a kvorum or etcd cluster and one sentence on its health. */
import { invalidOption, StartError } from '../../base/start-error.js';
import { describeSpace } from '../../lab/space.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { ETCDCTL_DEFAULTS } from '../connect/etcdctl-server.js';
import {
  type ConnectionValues,
  connectionFlags,
  findTarget,
  requireRunningCluster,
  selectDataDir,
  targetFlags,
} from '../connect/running-cluster.js';
import { accessFlags, readServer } from '../connect/server.js';
import { withRecordedTls } from '../connect/tls.js';
import { formatClientFaults } from '../terminal/client-faults.js';
import { escapeLine } from '../terminal/escape.js';
import { roleCell, shortenEndpoint } from '../terminal/members.js';
import { megabytes, type Printer } from '../terminal/printer.js';
import { type Cell, createPaint, formatHealth, formatTable, type Paint } from '../terminal/style.js';
import { collectStatus } from './collect.js';
import { formatQuota } from './quota.js';
import { reportUnavailable, type StatusReport } from './report.js';

const flags = {
  json: { kind: 'boolean', help: 'print JSON, for programs' },
  'command-timeout': {
    kind: 'duration',
    min: 1,
    default: ETCDCTL_DEFAULTS.commandMs,
    variable: 'ETCDCTL_COMMAND_TIMEOUT',
    help: 'how long to wait for a member',
  },
  ...targetFlags,
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['status [flags]'],
  about: 'Prints the members of a kvorum or etcd cluster and its health. Exits with code 1 if it is unavailable.',
  examples: ['kvorum status', 'kvorum status --data-dir my.data --json', 'kvorum status --endpoints 10.0.0.1:2379'],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

const TITLES = ['member', 'endpoint', 'role', 'term', 'index', 'size', 'faults', 'alarms'];

/** Runs the command and returns its exit code. Rejects with StartError for invalid arguments or denied access. */
export async function statusCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, { ...flags, ...connectionFlags });
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`status takes only flags, got ${words[0]}`);
  const report = await collect(values, values['command-timeout']);
  const paint = createPaint(print.isTerminal === true);
  print.out(`${values.json === true ? formatJson(report) : formatReport(report, paint)}\n`);
  return report.level === 'unavailable' ? 1 : 0;
}

async function collect(values: ConnectionValues, timeoutMs: number): Promise<StatusReport> {
  const dataDir = await selectDataDir(values, process.env);
  // Unlike other commands, this one has a result if the cluster is not running or all of its members are down.
  try {
    if (dataDir === undefined)
      return await collectStatus(await findTarget(values, process.env, { waitMs: 0 }), timeoutMs);
    const server = await readServer(values, process.env, '');
    const cluster = await requireRunningCluster(dataDir, 0);
    return await collectStatus({ server: withRecordedTls(server, cluster.tls), cluster }, timeoutMs);
  } catch (error) {
    if (!(error instanceof StartError && error.code === 'KVORUM_CLUSTER_NOT_RUNNING')) throw error;
    return reportUnavailable(`${error.message.charAt(0).toUpperCase()}${error.message.slice(1)}.`);
  }
}

function formatJson(report: StatusReport): string {
  return JSON.stringify({ ...report, space: describeSpace(report) || null }, undefined, 2);
}

function formatReport(report: StatusReport, paint: Paint): string {
  const rows = report.members.map((member): Cell[] => [
    member.name,
    shortenEndpoint(member.endpoint ?? ''),
    roleCell(member),
    member.term ?? '',
    member.index ?? '',
    member.sizeBytes === null ? '' : megabytes(member.sizeBytes),
    { text: member.faults.join('; '), color: 'yellow' },
    { text: member.alarms.join(','), color: 'red' },
  ]);
  const table =
    rows.length === 0
      ? []
      : [...formatTable(TITLES, rows, paint), '', ...formatQuota(report, paint), ...formatCheckpoints(report)];
  return [...table, ...formatClientFaults(report, paint), formatHealth(report, paint)].join('\n');
}

function formatCheckpoints({ checkpoints = [] }: StatusReport): string[] {
  const names = checkpoints.map(({ name, revision }) => `${name} (revision ${revision})`);
  return names.length === 0 ? [] : [escapeLine(`checkpoints: ${names.join(', ')}`)];
}
