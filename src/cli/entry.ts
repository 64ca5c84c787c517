#!/usr/bin/env node
/**
 * The entry shim of `kvorum` and `kvorum-etcd`, which main.ts tells apart by the program name. It starts a server's first
 * worker thread early, then loads the bundle next to this file.
 */
import { enableCompileCache } from '../loader/compile-cache.js';

if (seemsToRunMembers(process.argv.slice(2))) {
  (require('./worker.bundle.js') as typeof import('../host/member/worker.js')).prestartWorker();
}
enableCompileCache();
void (require('./main.bundle.js') as typeof import('./main.js')).main(process.argv.slice(2));

/** Guesses before the flags are parsed. A wrong guess only costs an idle thread or a later start of the first one. */
function seemsToRunMembers(args: readonly string[]): boolean {
  const [subcommand = 'start'] = args;
  // The members of an --initial-cluster may run in another process.
  if (args.some(argument => /^--?(h|help|help-all|version|initial-cluster)(=|$)/.test(argument))) return false;
  // Only a client has this flag, which may precede its command.
  if (args.some(argument => /^--endpoints(=|$)/.test(argument)) && subcommand.startsWith('-')) return false;
  return ['start', 'exec', 'pool'].includes(subcommand) || subcommand.startsWith('-');
}
