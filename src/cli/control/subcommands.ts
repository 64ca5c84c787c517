/** The etcdctl-compatible subcommands by name. Only the one that runs is loaded. */

import { trapNothing } from '../interruption.js';
import type { Printer } from '../terminal/printer.js';
import { runSubcommand, type Subcommand } from './command.js';

const SUBCOMMANDS = {
  get: async () => (await import('./get.js')).getSubcommand,
  put: async () => (await import('./put.js')).putSubcommand,
  del: async () => (await import('./del.js')).delSubcommand,
  txn: async () => (await import('./txn.js')).txnSubcommand,
  watch: async () => (await import('./watch.js')).watchSubcommand,
  lease: async () => (await import('./lease.js')).leaseSubcommand,
  lock: async () => (await import('./lock.js')).lockSubcommand,
  compact: async () => (await import('./maintenance.js')).compactionSubcommand,
  defrag: async () => (await import('./maintenance.js')).defragSubcommand,
  alarm: async () => (await import('./maintenance.js')).alarmSubcommand,
} as const satisfies Readonly<Record<string, () => Promise<Subcommand>>>;

export type ControlName = keyof typeof SUBCOMMANDS;

export function controlCommand(name: ControlName) {
  return async (args: readonly string[], print: Printer, trapSignals = trapNothing): Promise<number> =>
    await runSubcommand(await SUBCOMMANDS[name](), args, print, trapSignals);
}
