/** The summary that `kvorum start` prints on a terminal. It fits 80 columns, unless a single path is longer. */

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import which from 'which';
import { DEFAULT_DATA_DIR } from '../../base/default-data-dir.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { shellQuote } from '../../host/data/files.js';
import type { LabServer } from '../../lab/server.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { platform } from '../../runtime/platform.js';
import { wrapped } from '../args/help.js';
import type { RunningKubernetes } from '../kubernetes/control-plane.js';
import { shortenEndpoint } from '../terminal/members.js';
import type { Paint } from '../terminal/style.js';

const COLUMNS = 80;
const LABEL_COLUMNS = 13;

export interface BannerFacts {
  readonly tookMs: number;
  readonly isEphemeral: boolean;
  readonly requiresLogin: boolean;
  /** The lab, or the reason why it is not open. */
  readonly lab: LabServer | string;
  /** Whether to print the value of KVORUM_LAB. */
  readonly showsLabVariable: boolean;
  readonly warnings: readonly string[];
  readonly kubernetes?: Pick<RunningKubernetes, 'kubeconfig' | 'url' | 'version' | 'logFile' | 'kubectl'> | undefined;
}

export function formatBanner(cluster: Cluster, facts: BannerFacts, paint: Paint): string {
  const { lab, kubernetes } = facts;
  const row = (label: string, text: string): string => `${paint('dim', `  ${label}`.padEnd(LABEL_COLUMNS))}${text}`;
  const command = (label: string, words: readonly string[]): string => row(label, formatCommand(words, paint));
  const intact = cluster.members.filter(({ damage }) => damage === undefined);
  const count =
    intact.length < cluster.members.length ? `, with ${intact.length} of ${cluster.members.length} members` : '';
  // npm runs a script in the package's folder, which need not be the one where the user works.
  const folder = process.env.INIT_CWD ?? process.cwd();
  const dataDir = folder === process.cwd() ? cluster.dataDir : resolve(cluster.dataDir);
  const user = facts.requiresLogin ? ['--user root'] : [];
  const program = findProgram(folder);
  const kvorum = (words: string, ...flags: string[]): string[] => [
    program,
    words,
    ...flags,
    ...(dataDir === DEFAULT_DATA_DIR ? [] : [formatFlag('data-dir', dataDir)]),
  ];
  const { ca, cert, key } = cluster.tls?.files ?? {};
  const certificates = Object.entries({ cacert: ca, cert, key }).flatMap(([name, path]) =>
    path ? formatFlag(name, path) : [],
  );
  const endpoint = formatFlag('endpoints', shortenEndpoint(intact[0]?.endpoint ?? ''));
  return [
    `${paint(count === '' ? 'green' : 'yellow', 'kvorum is ready')} after ${facts.tookMs} ms${count}`,
    '',
    ...formatMembers(cluster, paint),
    '',
    row('data', paint(undefined, `${cluster.dataDir}${facts.isEphemeral ? ' (removed on exit)' : ''}`)),
    row('console', typeof lab === 'string' ? lab : paint('cyan', lab.url)),
    ...(typeof lab !== 'string' && facts.showsLabVariable ? [row('tests', `KVORUM_LAB=${lab.variable}`)] : []),
    ...(kubernetes === undefined
      ? []
      : [
          row('Kubernetes', paint(undefined, `${kubernetes.version} at ${kubernetes.url}`)),
          row('', paint(undefined, `KUBECONFIG=${shellQuote(kubernetes.kubeconfig)}`)),
          row('its log', paint(undefined, kubernetes.logFile)),
        ]),
    row('stop', 'Ctrl-C'),
    '',
    'In another terminal, in this folder:',
    '',
    ...(kubernetes === undefined
      ? []
      : [
          command('kubectl', [
            shellQuote(kubernetes.kubectl ?? 'kubectl'),
            formatFlag('kubeconfig', kubernetes.kubeconfig),
            'get namespaces',
          ]),
        ]),
    ...(kubernetes === undefined || typeof lab === 'string' ? [] : [command('reset', kvorum('lab reset'))]),
    command('status', kvorum('status', ...user)),
    command('write', kvorum('put greeting hello', ...user)),
    command('read', ['etcdctl', endpoint, ...certificates, ...user, 'get greeting']),
    command('Grafana', kvorum('dashboards --up')),
    command('benchmark', kvorum('bench --running', ...user)),
    ...(typeof lab === 'string' ? [] : [command('failover', kvorum('lab kill leader'))]),
    ...facts.warnings.flatMap(warning => [
      '',
      ...wrapped(warning, COLUMNS - LABEL_COLUMNS).map((line, at) =>
        row(at === 0 ? 'warning' : '', paint('yellow', line)),
      ),
    ]),
    '',
    '',
  ].join('\n');
}

function formatMembers(cluster: Cluster, paint: Paint): string[] {
  const leader = cluster.leader();
  const width = Math.max(...cluster.members.map(({ name }) => name.length));
  return cluster.members.map(member => {
    const { name, id, endpoint, damage } = member;
    const cells = [paint('bold', name.padEnd(width)), paint('dim', id.padStart(16)), paint(undefined, endpoint)];
    if (damage !== undefined) cells.push(paint('red', 'down (damaged)'));
    else if (member === leader) cells.push(paint('green', 'leader'));
    return `  ${cells.join('  ')}`;
  });
}

/** Joins the parts of a command, and continues a long one on the next line where the shell has a syntax for that. */
function formatCommand(parts: readonly string[], paint: Paint): string {
  const lines: string[] = [];
  for (const part of parts) {
    const joined = `${lines.at(-1)} ${part}`;
    const fits = !platform.hasPosixShell || joined.length + ' \\'.length <= COLUMNS - LABEL_COLUMNS;
    if (lines.length > 0 && fits) lines[lines.length - 1] = joined;
    else lines.push(part);
  }
  const indent = (line: string): string => ' '.repeat(Math.max(2, Math.min(LABEL_COLUMNS, COLUMNS - 2 - line.length)));
  return lines.map((line, at) => (at === 0 ? '' : indent(line)) + paint('cyan', line)).join(' \\\n');
}

function formatFlag(name: string, value: string): string {
  return `--${name}${value.startsWith('-') ? '=' : ' '}${shellQuote(value)}`;
}

/** Returns the command that runs kvorum in `folder`. It is `npx kvorum` only where npx has nothing to download. */
function findProgram(folder: string): string {
  for (let at = folder; ; at = dirname(at)) {
    if (existsSync(join(at, 'node_modules', '.bin', 'kvorum')) || readPackageName(at) === 'kvorum') return 'npx kvorum';
    if (dirname(at) === at) break;
  }
  // The folders that npm adds to the PATH are not on that of another terminal.
  const installed = which.sync('kvorum', { all: true, nothrow: true }) ?? [];
  if (installed.some(path => !path.includes('node_modules'))) return 'kvorum';
  return `node ${shellQuote(process.argv[1] ?? '')}`;
}

function readPackageName(folder: string): unknown {
  try {
    return JSON.parse(readBoundedFile(join(folder, 'package.json'), TEXT_FILE).toString()).name;
  } catch {
    return undefined;
  }
}
