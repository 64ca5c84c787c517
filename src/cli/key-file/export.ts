/** `kvorum export [PREFIX]`: prints the keys of kvorum or etcd as a key file. */
import { invalidOption } from '../../base/start-error.js';
import { exportKeys } from '../../key-file/index.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { prepareServer } from '../connect/prepare-server.js';
import { findTarget, targetFlags } from '../connect/running-cluster.js';
import { accessFlags, connectTo } from '../connect/server.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import type { Printer } from '../terminal/printer.js';
import { trackKeys } from '../terminal/progress.js';
import { explainError } from './errors.js';
import { countKeys } from './report.js';

const flags = {
  'write-out': {
    kind: 'text',
    short: 'w',
    placeholder: 'FORMAT',
    choices: ['yaml', 'json'],
    default: 'yaml',
    help: 'yaml or json',
  },
  ...targetFlags,
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['export [PREFIX] [flags]'],
  about:
    'Prints the keys of kvorum or etcd at one revision, as a file for kvorum import and --initial-keys. ' +
    'Keys with a lease are left out.',
  examples: [
    'kvorum export > keys.yaml',
    'kvorum export app/ -w json',
    'kvorum export --endpoints 127.0.0.1:2379 --user root | kvorum import -',
  ],
  groups: { Flags: flags },
  rest: { 'TLS and authentication': accessFlags },
};

/** Runs the command and returns its exit code. Rejects with StartError. */
export async function exportCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, { ...flags, ...accessFlags });
  if (printHelp(values, help, print)) return 0;
  if (words.length > 1) throw invalidOption('export takes one prefix; to write a file, add > FILE');
  const [prefix = ''] = words;
  using client = connectTo(await prepareServer(await findTarget(values, process.env)));
  const options = { prefix, format: values['write-out'], onProgress: trackKeys('reading') };
  const { contents, exported, leased } = await exportKeys(client, options).catch(error => {
    throw explainError(error, 'cannot export', 'name a prefix that the user may read: kvorum export PREFIX');
  });
  exitWhenOutputCloses();
  // The format escapes every control character itself.
  print.out(Buffer.from(contents).toString());
  if (leased > 0) print.error(`kvorum: left out ${countKeys(leased, 'leased')}\n`);
  // `kvorum export keys.yaml` is an easy mistake.
  else if (exported === 0 && prefix !== '')
    print.error('kvorum: no key has this prefix; to write a file, add > FILE\n');
  return 0;
}
