/** The etcdctl-compatible subcommands by name. */

import { trapNothing } from '../interruption.js';
import type { Printer } from '../terminal/printer.js';
import { runSubcommand, type Subcommand } from './command.js';
import { delSubcommand } from './del.js';
import { getSubcommand } from './get.js';
import { leaseSubcommand } from './lease.js';
import { lockSubcommand } from './lock.js';
import { alarmSubcommand, compactionSubcommand, defragSubcommand } from './maintenance.js';
import { putSubcommand } from './put.js';
import { txnSubcommand } from './txn.js';
import { watchSubcommand } from './watch.js';

const SUBCOMMANDS = {
  get: getSubcommand,
  put: putSubcommand,
  del: delSubcommand,
  txn: txnSubcommand,
  watch: watchSubcommand,
  lease: leaseSubcommand,
  lock: lockSubcommand,
  compact: compactionSubcommand,
  defrag: defragSubcommand,
  alarm: alarmSubcommand,
} as const satisfies Readonly<Record<string, Subcommand>>;

export type ControlName = keyof typeof SUBCOMMANDS;

export function controlCommand(name: ControlName) {
  return (args: readonly string[], print: Printer, trapSignals = trapNothing): Promise<number> =>
    runSubcommand(SUBCOMMANDS[name], args, print, trapSignals);
}
