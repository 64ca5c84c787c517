#!/usr/bin/env node
/** Stands in the place of the command, and runs the bundled file beside it. A server's first thread starts before that. */
import { prestartWorker } from '../host/member/worker.js';
import { loadBundle } from '../loader/code-cache.js';

if (seemsToRunMembers(process.argv.slice(2))) prestartWorker();
loadBundle(__filename, module, require)();

/** A guess, because the flags are not read yet. A wrong one costs an idle thread, or starts the first one later. */
function seemsToRunMembers(args: readonly string[]): boolean {
  const [verb = 'start'] = args;
  // The members of an --initial-cluster may run in another process.
  if (args.some(argument => /^--?(h|help|help-all|version|initial-cluster)(=|$)/.test(argument))) return false;
  return verb === 'start' || verb === 'exec' || verb.startsWith('-');
}
