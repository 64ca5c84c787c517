/** Connects Node's globals and modules to the simulation, and disconnects them again. */
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import perfHooks from 'node:perf_hooks';
import timers from 'node:timers';
import timersPromises from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { redirectClocks } from './clocks.js';
import { releaseContexts } from './context.js';
import { bypassFakeTimers, NODE_TIMERS, NODE_TIMERS_PROMISES } from './fake-timers.js';
import { Patches } from './patches.js';
import { emptyUuidCache, redirectRandom } from './random.js';
import { forbidOpenHandles } from './real-io.js';
import { REPORTS_TIMERS, redirectUnreportedTimers } from './timer-functions.js';

type Exports = readonly (readonly [module: object, values: object])[];

/** The exports that ES modules see during a simulation in place of those of fake timers. */
const TIMER_EXPORTS: Exports = [
  [timers, NODE_TIMERS],
  [timersPromises, NODE_TIMERS_PROMISES],
  snapshot(perfHooks, ['performance']),
  snapshot(process, ['nextTick']),
];

/** The exports that ES modules see after a simulation. */
const ORIGINAL_EXPORTS: Exports = [
  ...TIMER_EXPORTS,
  snapshot(process, ['hrtime', 'uptime']),
  snapshot(crypto, ['randomUUID', 'randomBytes', 'randomInt', 'randomFill', 'randomFillSync']),
];

/** Not the global, which is a copy in jest's sandbox. */
const realProcess: NodeJS.Process = runInThisContext('process');

/** Runs `work` while the code of a run gets virtual time and seeded random values. */
export async function withSimulatedNode<Result>(work: () => Promise<Result>): Promise<Result> {
  const patches = new Patches();
  try {
    bypassFakeTimers(patches);
    redirectUnreportedTimers(patches);
    redirectClocks(patches);
    redirectRandom(patches);
    forbidOpenHandles(patches);
    catchUncaughtErrors(patches);
    // Where the timer functions are redirected, the named imports need the redirected ones.
    syncNamedImports(REPORTS_TIMERS ? TIMER_EXPORTS : []);
    emptyUuidCache();
    return await work();
  } finally {
    patches.restore();
    syncNamedImports(ORIGINAL_EXPORTS);
    releaseContexts();
  }
}

/**
 * Makes an uncaught error of a scenario fail its run. A listener could not hide it from the test runner's
 * listeners.
 */
function catchUncaughtErrors(patches: Patches): void {
  patches.redirect(realProcess, 'emit', ({ run, args, original }) => {
    const [event, error] = args;
    if (event !== 'uncaughtException' && event !== 'unhandledRejection') return original(...args);
    run.fail(error);
    return true;
  });
}

/**
 * Updates the named imports of Node's modules, with `exports` in place of the current values. Otherwise the imports
 * would keep the user's fake timers, which are removed without such an update.
 */
function syncNamedImports(exports: Exports): void {
  const patches = new Patches();
  for (const [module, values] of exports) {
    for (const [key, value] of Object.entries(values)) patches.set(module, key, value);
  }
  syncBuiltinESMExports();
  patches.restore();
}

function snapshot<Module extends object>(module: Module, keys: readonly (keyof Module)[]): Exports[number] {
  return [module, Object.fromEntries(keys.map(key => [key, module[key]]))];
}
