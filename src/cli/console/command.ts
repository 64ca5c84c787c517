/** `kvorum console`: prints the URL of a running cluster's web console. */
import { invalidOption } from '../../base/start-error.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { findLab } from '../connect/find-lab.js';
import { dataDirFlag } from '../connect/running-cluster.js';
import type { Printer } from '../terminal/printer.js';

const flags = { ...dataDirFlag, ...helpFlags };

const help: HelpText = {
  usage: ['console [flags]'],
  about: "Prints the URL of the cluster's web console. It contains the lab's token, so treat it as a password.",
  examples: ['kvorum console', 'kvorum console --data-dir my.data', 'open "$(kvorum console)"'],
  groups: { Flags: flags },
};

/** Runs the command and returns its exit code. Rejects with StartError if no cluster runs, or if it has no lab. */
export async function consoleCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, flags);
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`console takes only flags, got ${words[0]}`);
  const { url, token } = await findLab(values['data-dir'], 'KVORUM_LAB');
  print.out(`${url}/#${token}\n`);
  return 0;
}
