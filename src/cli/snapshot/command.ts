/**
 * `kvorum snapshot save|status|check|restore FILE`: works with snapshot files of kvorum or etcd.
 *
 *   save     downloads the snapshot of a running server (snapshot-save.ts)
 *   restore  creates the data directory of a new cluster (snapshot-restore.ts)
 *   check    verifies every page, every record and the digest; prints each problem and exits with code 1 if any
 *   status   prints hash, revision, keys and size as etcdctl does; -w simple, json, fields, table
 */
import { invalidOption, StartError } from '../../host/start-error.js';
import { BboltError } from '../../snapshot/bbolt/format.js';
import { SnapshotError } from '../../snapshot/buckets.js';
import { SnapshotFile } from '../../snapshot/file.js';
import { formatStatus, STATUS_FORMATS, type StatusFormat, snapshotStatus } from '../../snapshot/snapshot-status.js';
import { oneOf, readArgs, requireOneFile } from '../args/arguments.js';
import { askedHelp, type FlagTable, helpFlags } from '../args/help.js';
import { targetFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import type { Printer } from '../terminal/printer.js';
import { checkFile } from './check.js';
import { restoreArguments, restoreCommand, restoreFlags } from './restore.js';
import { saveCommand } from './save.js';

const flags = {
  'write-out': {
    type: 'string',
    short: 'w',
    placeholder: 'FORMAT',
    help: 'simple (default), json, fields or table',
  },
  ...helpFlags,
} as const satisfies FlagTable;

const SUBCOMMANDS = ['save', 'status', 'check', 'restore'] as const;

const help = {
  usage: SUBCOMMANDS.map(subcommand => `snapshot ${subcommand} FILE [flags]`),
  about: 'Saves, inspects, verifies and restores snapshot files of kvorum and etcd.',
  examples: [
    'kvorum snapshot save backup.db --endpoints 127.0.0.1:2379',
    'kvorum snapshot status backup.db -w table',
    'kvorum snapshot restore backup.db --data-dir restored',
  ],
  groups: { 'Flags of save': targetFlags, 'Flags of restore': restoreFlags, 'Flags of status': flags },
  rest: { 'TLS and authentication, for save': accessFlags },
};

/** Runs a subcommand and returns its exit code. Rejects with StartError for invalid arguments or a failed operation. */
export async function snapshotCommand(args: readonly string[], print: Printer): Promise<number> {
  const helpValues = { help: args.includes('--help') || args.includes('-h'), 'help-all': args.includes('--help-all') };
  const helpText = askedHelp(helpValues, help);
  if (helpText !== undefined) {
    print.out(helpText);
    return 0;
  }
  if (args[0] === 'save') return await saveCommand(args.slice(1), print);
  const forRestore = restoreArguments(args);
  if (forRestore !== undefined) return await restoreCommand(forRestore, print);
  const { values, positionals } = readArgs(args, flags);
  const subcommand = oneOf('snapshot', SUBCOMMANDS, positionals[0]);
  const file = requireOneFile(subcommand, positionals.slice(1));
  const format = parseFormat(values['write-out']);
  try {
    return subcommand === 'check' ? check(file, print) : status(file, format, print);
  } catch (error) {
    if (error instanceof SnapshotError) throw new StartError('KVORUM_SNAPSHOT_FAILED', error.message);
    if (error instanceof BboltError) throw new StartError('KVORUM_SNAPSHOT_FAILED', `${file}: ${error.message}`);
    throw error;
  }
}

function parseFormat(wanted = 'simple'): StatusFormat {
  const format = STATUS_FORMATS.find(name => name === wanted);
  if (format !== undefined) return format;
  throw invalidOption(`${wanted} is not an output format of snapshot status; use one of ${STATUS_FORMATS.join(', ')}`);
}

function check(path: string, print: Printer): number {
  const { problems, pages, records, revision, hasDigest } = checkFile(path);
  for (const line of problems) print.error(`${path}: ${line}\n`);
  if (problems.length > 0) return 1;
  const digest = hasDigest ? 'digest verified' : 'without a digest';
  print.out(`${path}: whole; revision ${revision}, ${records} records, ${pages} pages, ${digest}\n`);
  return 0;
}

function status(path: string, format: StatusFormat, print: Printer): number {
  const file = SnapshotFile.open(path);
  try {
    print.out(formatStatus(snapshotStatus(file), format));
    return 0;
  } finally {
    file.close();
  }
}
