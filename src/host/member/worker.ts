/**
 * Starts the workers in which members run. Node takes as long to start a worker as the CLI takes to load, so the CLI's
 * entry point prestarts one.
 *
 * That entry point is a separate bundle with its own copy of this module, so the worker is passed in a global.
 */
import { Worker } from 'node:worker_threads';
import { inheritedOptions } from '../../runtime/exec-argv.js';
import { attempt } from '../../runtime/file-errors.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { realClock } from '../../runtime/real-clock.js';
import { bundledPath } from '../bundled.js';
import { GuardedWorker } from '../guarded-worker.js';
import { NEEDS_GUARDS } from '../process.js';

const PRESTARTED: unique symbol = Symbol.for('kvorum: prestarted worker');
const globals = globalThis as { [PRESTARTED]?: Worker | undefined };

/** The CLI takes its threads within this time, unless another process runs its members. */
const UNCLAIMED_TIMEOUT_MS = 5_000;

/** Starts a worker for the next `takeWorker`. It does not keep the process alive, and exits if it is not taken soon. */
export function prestartWorker(): void {
  // After any failure, the replacement worker fails in the same way, and reports it.
  const worker = attempt(() => startWorker(0));
  if (worker === undefined) return;
  globals[PRESTARTED] = worker;
  const discard = (): void => {
    if (globals[PRESTARTED] !== worker) return;
    globals[PRESTARTED] = undefined;
    void worker.terminate();
  };
  worker.on('error', discard).unref();
  realClock.setTimeout(discard, UNCLAIMED_TIMEOUT_MS).unref();
}

/** Returns a worker for the member at `position`. It waits for its first message (loader/member-entry.ts). */
export function takeWorker(position: number): Worker {
  const worker = globals[PRESTARTED];
  if (worker === undefined) return startWorker(position);
  globals[PRESTARTED] = undefined;
  return worker;
}

function startWorker(position: number): Worker {
  keepNodeTicksRunning();
  const entry = bundledPath('workers/member.js');
  const name = `kvorum-${position + 1}`;
  return NEEDS_GUARDS ? new GuardedWorker({ name, entry }) : new Worker(entry, { name, ...inheritedOptions() });
}
