/** `kvorum import FILE`: validates a key file, compares it with kvorum or etcd, and writes the differences. */

import { invalidOption, StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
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
import { prepareServer } from '../connect/prepare-server.js';
import { findTarget, type Target, targetFlags } from '../connect/running-cluster.js';
import { accessFlags, connectTo } from '../connect/server.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import { escapeLine } from '../terminal/escape.js';
import { readInput, readInputLine } from '../terminal/input.js';
import type { Printer } from '../terminal/printer.js';
import { clearProgress, showProgress, trackKeys } from '../terminal/progress.js';
import { explainError } from './errors.js';
import { countKeys, formatPlan, formatResult, listKeys } from './report.js';

const STDIN = '-';

const flags = {
  'dry-run': { kind: 'boolean', help: 'show the changes, and write nothing' },
  replace: { kind: 'boolean', help: 'also delete the unleased keys that the file lacks' },
  prefix: { kind: 'text', placeholder: 'PREFIX', help: 'with --replace, delete only keys with this prefix' },
  yes: { kind: 'boolean', short: 'y', help: 'delete without a confirmation' },
  ...targetFlags,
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
  const earlyTarget = path === STDIN ? await findTarget(values, process.env) : undefined;
  const file = await readFile(path);
  const target = earlyTarget ?? (await findTarget(values, process.env));
  using client = connectTo(await prepareServer(target));
  const replacePrefix = values.replace ? (values.prefix ?? '') : undefined;
  const plan = await compare(client, file, replacePrefix, print);
  if (values['dry-run']) {
    exitWhenOutputCloses();
    for (const part of formatPlan(plan)) print.out(part);
    return 0;
  }
  if (!values.yes) await confirmDeletions(plan, target, path !== STDIN && process.stdin.isTTY === true, print);
  await write(client, plan, print);
  return 0;
}

async function readFile(path: string): Promise<KeyFile> {
  try {
    const input = path === STDIN ? await readInput(KEY_FILE) : undefined;
    showProgress('reading the file');
    return await (input === undefined ? readKeyFile(path) : parseKeyFile(input, 'stdin'));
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
  { cluster, server }: Target,
  canAsk: boolean,
  print: Printer,
): Promise<void> {
  const keys = changes.filter(({ kind }) => kind === 'delete').map(({ key }) => key);
  if (keys.length === 0) return;
  const where = escapeLine(cluster?.dataDir ?? server.endpoints.join(','));
  const deletion = `--replace deletes ${countKeys(keys.length)} in ${where}: ${listKeys(keys)}`;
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
