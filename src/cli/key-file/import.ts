/** `kvorum import FILE`: validates a key file, compares it with kvorum or etcd, and writes the differences. */

import { invalidOption, StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
import { digestKeyFile, digestKeys, noteImport } from '../../host/data/loaded-key-file.js';
import {
  applyImport,
  type ImportPlan,
  KEY_FILE,
  KEY_FILE_LIMITS,
  type KeyFile,
  parseKeyFile,
  planImport,
  readKeyFile,
} from '../../key-file/index.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { targetFlags } from '../connect/running-cluster.js';
import { accessFlags } from '../connect/server.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import { escapeLine } from '../terminal/escape.js';
import { readInput, readInputLine } from '../terminal/input.js';
import type { Printer } from '../terminal/printer.js';
import { clearProgress, showProgress, trackKeys } from '../terminal/progress.js';
import { findDestination } from './destination.js';
import { explainError } from './errors.js';
import { countKeys, formatPlan, formatResult, listKeys } from './report.js';

const STDIN = '-';

const flags = {
  'dry-run': { kind: 'boolean', help: 'show the changes, and write nothing' },
  replace: { kind: 'boolean', help: 'also delete the unleased keys that the file lacks' },
  prefix: { kind: 'text', placeholder: 'PREFIX', help: 'with --replace, delete only keys with this prefix' },
  yes: { kind: 'boolean', short: 'y', help: 'delete without a confirmation' },
  ...targetFlags,
  'data-dir': { ...targetFlags['data-dir'], help: 'use the cluster in DIR, even if it is stopped' },
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['import FILE [flags]'],
  about:
    'Writes the keys of a file to kvorum or etcd. FILE is a YAML or JSON mapping from key to value, or the output of ' +
    'etcdctl get -w json; - is standard input. Unchanged and leased keys are not written. A file is limited to ' +
    `${KEY_FILE_LIMITS}.`,
  examples: [
    'kvorum import keys.yaml --dry-run',
    'kvorum import keys.yaml --replace --prefix app/',
    'etcdctl get app/ --prefix -w json | kvorum import -',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

/** Runs the command and returns its exit code. Rejects with StartError. */
export async function importCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, { ...flags, ...accessFlags });
  if (printHelp(values, help, print)) return 0;
  const [path = ''] = words;
  if (path === '' || words.length > 1) throw invalidOption('import takes one file, or - for standard input');
  if (values.prefix !== undefined && !values.replace) {
    throw invalidOption('--prefix limits the keys that --replace deletes; add --replace, or remove --prefix');
  }
  // An unset shell variable must not widen the deletion to every key.
  if (values.prefix === '') throw invalidOption('--prefix is empty; remove it to replace all keys');
  // A password precedes the file on standard input. Otherwise an invalid file is reported without a cluster.
  const earlyDestination = path === STDIN ? await findDestination(values) : undefined;
  const { file, sha256 } = await readFile(path);
  const { name, dataDir, withClient } = earlyDestination ?? (await findDestination(values));
  const replacePrefix = values.replace ? (values.prefix ?? '') : undefined;
  await withClient(async client => {
    const plan = await compare(client, file, replacePrefix, print);
    if (values['dry-run']) {
      exitWhenOutputCloses();
      for (const part of formatPlan(plan)) print.out(part);
      return;
    }
    if (!values.yes) await confirmDeletions(plan, name, path !== STDIN && process.stdin.isTTY === true, print);
    await write(client, plan, print);
    if (dataDir !== undefined && sha256 !== undefined) noteImport(dataDir, sha256);
  });
  return 0;
}

/** Returns the keys, and the digest of the file unless it is a named pipe or a device. */
async function readFile(path: string): Promise<{ file: KeyFile; sha256: string | undefined }> {
  try {
    const input = path === STDIN ? await readInput(KEY_FILE) : undefined;
    showProgress('reading the file');
    if (input === undefined) return { sha256: digestKeyFile(path), file: await readKeyFile(path) };
    return { sha256: digestKeys(input), file: await parseKeyFile(input, 'stdin') };
  } catch (error) {
    throw explainError(error, 'cannot read the file');
  } finally {
    // A password prompt may follow.
    clearProgress();
  }
}

async function compare(
  client: EtcdClient,
  file: KeyFile,
  replacePrefix: string | undefined,
  print: Printer,
): Promise<ImportPlan> {
  const plan = await planImport(client, file, { replacePrefix, onProgress: trackKeys('comparing') }).catch(error => {
    const remedy = replacePrefix === undefined ? '' : ', and those that --replace covers, which --prefix limits';
    throw explainError(error, 'cannot import', `the user must be allowed to read every key of the file${remedy}`);
  });
  for (const warning of file.warnings) print.error(`kvorum: ${warning}\n`);
  if (plan.leased.length > 0) {
    print.error(
      `kvorum: not writing ${countKeys(plan.leased.length)} with a lease in the cluster: ${listKeys(plan.leased)}\n`,
    );
  }
  return plan;
}

/** Resolves if the plan deletes nothing or the user agrees, and otherwise rejects with StartError. */
async function confirmDeletions(
  { changes }: ImportPlan,
  destination: string,
  canAsk: boolean,
  print: Printer,
): Promise<void> {
  const keys = changes.filter(({ kind }) => kind === 'delete').map(({ key }) => key);
  if (keys.length === 0) return;
  const deletion = `--replace deletes ${countKeys(keys.length)} in ${escapeLine(destination)}: ${listKeys(keys)}`;
  if (!canAsk) throw invalidOption(`${deletion}; add --yes to confirm, or --dry-run to see all changes`);
  print.error(`${deletion}\nContinue? [y/N] `);
  if (/^y(es)?$/i.test((await readInputLine()).toString().trim())) return;
  throw new StartError('KVORUM_COMMAND_FAILED', 'canceled; nothing was written');
}

async function write(client: EtcdClient, plan: ImportPlan, print: Printer): Promise<void> {
  let written = 0;
  const report = trackKeys('writing');
  const onProgress = (done: number, total: number): void => {
    written = done;
    report(done, total);
  };
  const result = await applyImport(client, plan, { onProgress }).catch(error => {
    const failure = `the import stopped after ${written} of ${plan.changes.length} changes`;
    throw explainError(error, failure, 'the user must be allowed to write every key that changes');
  });
  print.out(formatResult(result, plan.unchanged));
  const { conflicts } = result;
  if (conflicts.length === 0) return;
  throw new StartError(
    'KVORUM_COMMAND_FAILED',
    `did not write ${countKeys(conflicts.length)} that another client changed meanwhile: ${listKeys(conflicts)}; ` +
      'run this command again to overwrite that',
  );
}
