/**
 * Starts the workers in which members run. Node takes as long to start one as the command takes to load, so the command's
 * entry starts one ahead.
 *
 * That entry is a bundle of its own with its own copy of this module, so the worker is handed over in a global.
 */
import { Worker } from 'node:worker_threads';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { realClock } from '../../runtime/real-clock.js';
import { bundledPath } from '../bundled.js';
import { inherited } from '../inherited.js';

const ahead: unique symbol = Symbol.for('kvorum: worker started ahead');
const globals = globalThis as { [ahead]?: Worker | undefined };

/** The command asks for its threads within this time, unless another process runs its members. */
const unclaimedMs = 5_000;

/** Starts a worker for the next call of `takeWorker`. It does not keep the process alive, and ends if none comes soon. */
export function startWorkerAhead(): void {
  const worker = startWorker(0);
  globals[ahead] = worker;
  const drop = (): void => {
    if (globals[ahead] !== worker) return;
    globals[ahead] = undefined;
    void worker.terminate();
  };
  // The worker that is started in its place meets the same error, and reports it.
  worker.on('error', drop).unref();
  realClock.setTimeout(drop, unclaimedMs).unref();
}

/** A worker for the member at `position`. It waits for its first message (loader/member-entry.ts). */
export function takeWorker(position: number): Worker {
  const worker = globals[ahead];
  if (worker === undefined) return startWorker(position);
  globals[ahead] = undefined;
  return worker;
}

function startWorker(position: number): Worker {
  keepNodeTicksRunning();
  return new Worker(bundledPath('workers/member.js'), { name: `kvorum-${position + 1}`, ...inherited() });
}
