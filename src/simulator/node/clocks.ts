/** Makes the clocks that a scenario reads show virtual time. Members in a simulation read them, too. */
import perfHooks from 'node:perf_hooks';
import { EPOCH_MS } from '../time.js';
import { currentRun, type RunContext } from './context.js';
import type { AnyFunction, Patches } from './patches.js';

const NS_PER_SECOND = 1_000_000_000n;

// Fake timers replace the object, and modules keep the one that they found when they were loaded.
const nodePerformance = perfHooks.performance;
const nodeHrtime = process.hrtime;

/** Redirects `Date`, `performance.now`, `process.hrtime` and `process.uptime`. */
export function redirectClocks(patches: Patches): void {
  redirectDate(patches);
  for (const target of new Set([nodePerformance, perfHooks.performance, globalThis.performance])) {
    const { timeOrigin } = target;
    patches.redirect(target, 'now', ({ run }) => run.time.nowMs);
    patches.define(target, 'timeOrigin', { get: () => (currentRun() === undefined ? timeOrigin : EPOCH_MS) });
  }
  for (const target of new Set([nodeHrtime, process.hrtime])) {
    patches.redirect(target, 'bigint', ({ run }) => nowNs(run));
  }
  patches.redirect(process, 'hrtime', ({ run, args }) => {
    const [seconds, nanoseconds] = (args[0] as [number, number] | undefined) ?? [0, 0];
    const elapsedNs = nowNs(run) - BigInt(seconds) * NS_PER_SECOND - BigInt(nanoseconds);
    return [Number(elapsedNs / NS_PER_SECOND), Number(elapsedNs % NS_PER_SECOND)];
  });
  patches.redirect(process, 'uptime', ({ run }) => run.time.nowMs / 1_000);
}

function redirectDate(patches: Patches): void {
  const PreviousDate = Date;
  const construct = (target: AnyFunction, args: unknown[], newTarget: unknown): object => {
    const run = args.length === 0 ? currentRun() : undefined;
    return Reflect.construct(target, run === undefined ? args : [run.time.clock.wallMs()], newTarget as AnyFunction);
  };
  patches.redirect(Date, 'now', ({ run }) => run.time.clock.wallMs());
  patches.redirect(globalThis, 'Date', ({ run }) => new PreviousDate(run.time.clock.wallMs()).toString(), {
    construct,
  });
  // Libraries test for `value.constructor === Date`.
  if (Date.prototype.constructor === PreviousDate) patches.set(Date.prototype, 'constructor', Date);
}

function nowNs({ time }: RunContext): bigint {
  return BigInt(Math.round(time.nowMs * 1e6));
}
