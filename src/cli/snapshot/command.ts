/**
 * `kvorum snapshot save|status|check|restore FILE`: works with snapshot files of kvorum or etcd.
 *
 *   save     downloads the snapshot of a running server, or reads a stopped cluster's files (save.ts)
 *   restore  creates the data directory of a new cluster (restore.ts)
 *   check    verifies every page, every record and the digest; prints each problem and exits with code 1 if any
 *   status   prints hash, revision, keys and size as etcdctl does; -w simple, json, fields, table
 */

import { invalidOption, StartError } from '../../base/start-error.js';
import { BboltError } from '../../snapshot/bbolt/format.js';
import { SnapshotError } from '../../snapshot/buckets.js';
import { SnapshotFile } from '../../snapshot/file.js';
import { formatStatus, STATUS_FORMATS, type StatusFormat, snapshotStatus } from '../../snapshot/snapshot-status.js';
import { ETCDCTL_GLOBAL_FLAGS, moveSubcommandFirst } from '../args/etcdctl-flags.js';
import type { FlagTable } from '../args/flag.js';
import { helpFlags, printHelp } from '../args/help.js';
import { oneOf, parseArguments } from '../args/parse.js';
import { etcdctlConnectionFlags } from '../connect/etcdctl-server.js';
import { accessFlags } from '../connect/server.js';
import type { Printer } from '../terminal/printer.js';
import { checkFile } from './check.js';
import { requireOneFile } from './file-argument.js';
import { restoreCommand, restoreFlags } from './restore.js';
import { saveCommand, saveFlags } from './save.js';

const flags = {
  'write-out': {
    kind: 'text',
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
  groups: { 'Flags of save': saveFlags, 'Flags of restore': restoreFlags, 'Flags of status': flags },
  rest: { 'TLS and authentication, for save': accessFlags, 'Connection, for save': etcdctlConnectionFlags },
};

/** Runs a subcommand and returns its exit code. Rejects with StartError for invalid arguments or a failed operation. */
export async function snapshotCommand(args: readonly string[], print: Printer): Promise<number> {
  const anyFlags = { ...ETCDCTL_GLOBAL_FLAGS, ...saveFlags, ...restoreFlags, ...helpFlags };
  if (printHelp(parseArguments(args, anyFlags).values, help, print)) return 0;
  const [first, ...rest] = moveSubcommandFirst(args, anyFlags);
  const subcommand = oneOf('snapshot', SUBCOMMANDS, first?.startsWith('-') ? undefined : first);
  if (subcommand === 'save') return await saveCommand(rest, print);
  if (subcommand === 'restore') return await restoreCommand(rest, print);
  const { values, words } = parseArguments(rest, { ...(ETCDCTL_GLOBAL_FLAGS as object), ...flags });
  const file = requireOneFile(subcommand, words);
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
