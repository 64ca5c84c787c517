/**
 * Moves the timers that a scenario creates onto virtual time.
 *
 * Every timer API of Node creates a Timeout object, which async_hooks reports before Node schedules it. Taking that
 * object over covers all of them, including references that a module saved when it was loaded, which replacing the
 * functions cannot reach. Validation, signals and `clearTimeout` remain Node's own.
 *
 * Immediates stay real. They run in order of creation, so they are deterministic as long as time waits for them.
 */
import { AsyncResource } from 'node:async_hooks';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import type { VirtualTime } from '../time.js';
import type { AnyFunction } from './patches.js';

/** The undocumented fields of Node's Timeout. */
interface Timeout {
  close(): unknown;
  refresh(): unknown;
  _idleTimeout: number;
  /** `clearTimeout` sets it to null, or to undefined in recent releases. */
  _onTimeout: AnyFunction | null | undefined;
  _timerArgs: unknown[] | undefined;
  /** A boolean on Deno. */
  _repeat: number | null | boolean;
}

/** The undocumented field of Node's Immediate. */
interface Immediate {
  _onImmediate: AnyFunction | null;
}

const noop = (): void => {};

/** The timers and immediates of one run. */
export class ScenarioTimers {
  readonly #time: VirtualTime;
  /** The timeouts that are in Node's lists. */
  readonly #parked = new Set<Timeout>();
  #immediates: Immediate[] = [];

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** Takes over a new Timeout. Returns false if this release of Node has changed its fields. */
  adoptTimeout(resource: object): boolean {
    const timeout = resource as Timeout;
    const { _onTimeout: callback, _idleTimeout: delayMs, _timerArgs: args = [], _repeat: repeat } = timeout;
    if (typeof callback !== 'function' || typeof delayMs !== 'number' || repeat === undefined) return false;
    // Carries the caller's AsyncLocalStorage values to the callback.
    const scope = new AsyncResource('KvorumTimeout');
    const timer = this.#time.clock.setTimeout(() => {
      const isCleared = !timeout._onTimeout;
      this.#unpark(timeout);
      if (isCleared) return;
      // Lets a later `clearTimeout` leave its mark, as an interval or a refreshed timer needs.
      timeout._onTimeout = noop;
      if (repeat) timer.refresh();
      scope.runInAsyncScope(callback, timeout, ...args);
    }, Math.trunc(delayMs));
    // Node schedules it next, too far ahead to ever fire. Deno has scheduled it already, so there it is restarted.
    const isScheduled = typeof repeat === 'boolean';
    if (isScheduled) timeout.close();
    timeout._idleTimeout = TIMER_MS_MAX;
    timeout._onTimeout = noop;
    if (isScheduled) timeout.refresh();
    timeout.refresh = () => {
      timer.refresh();
      return timeout;
    };
    this.#parked.add(timeout);
    return true;
  }

  /** Records a new Immediate. */
  addImmediate(resource: object): void {
    this.#immediates.push(resource as Immediate);
  }

  /** Returns whether an immediate may be pending, that is, whether one was created since the last call. */
  takeImmediates(): boolean {
    if (this.#immediates.length === 0) return false;
    this.#immediates = [];
    return true;
  }

  /** Cancels all pending timers and immediates. */
  close(): void {
    for (const timeout of this.#parked) timeout.close();
    for (const immediate of this.#immediates) immediate._onImmediate &&= noop;
  }

  #unpark(timeout: Timeout): void {
    // Closing it would invalidate the number that `+timeout` has returned.
    if (timeout._repeat && timeout._onTimeout) return;
    if (this.#parked.delete(timeout)) timeout.close();
  }
}
