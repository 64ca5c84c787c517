/** The adapter for any runner with four hooks. It knows nothing about suites, and runs one test at a time. */
import { KvorumError } from 'kvorum';
import { argumentError } from '../../base/errors.js';
import type { Fixture, Task } from '../core/fixture.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import type { Hooks, Register } from '../types.js';
import { withoutParameters } from './user-functions.js';

const HOOK_NAMES = ['before', 'beforeEach', 'afterEach', 'after'] as const;

/** The parts of node:test's and vitest's contexts, and of mocha's `this`, that are read here. */
interface Context {
  readonly error?: unknown;
  readonly signal?: AbortSignal;
  readonly name?: string;
  readonly task?: { readonly name: string };
  readonly currentTest?: { readonly state?: string; readonly title: string };
}

export function registerHooks(hooks: Hooks, fixture: Fixture, close: () => Promise<void>): void {
  const missing = HOOK_NAMES.find(name => typeof hooks?.[name] !== 'function');
  if (missing !== undefined) {
    throw argumentError('KVORUM_INVALID_OPTION', `hooks.${missing} must be a function; pass ${HOOK_NAMES.join(', ')}`);
  }
  let test: Task = {};
  /** The context of the test that is between its beforeEach and afterEach hooks. */
  let running: Context | undefined;
  const beforeEach = async (args: unknown[], self: unknown): Promise<void> => {
    const [context] = args as Context[];
    if (context !== undefined && running !== undefined && running.signal?.aborted !== true) {
      throw new KvorumError(
        'KVORUM_UNSUPPORTED_RUNNER',
        'useCluster({ hooks }) cannot isolate concurrent tests or subtests; omit hooks, or run the tests one by one',
      );
    }
    running = context;
    // The previous test ends only now, because the user's afterEach hooks may run after the fixture's.
    fixture.endTest(test);
    test = { name: context?.task?.name ?? context?.name ?? (self as Context | undefined)?.currentTest?.title };
    await fixture.beginTest(test);
  };
  const afterEach = async (args: unknown[], self: unknown): Promise<void> => {
    const [context] = args as Context[];
    if (context !== undefined && running !== undefined && context !== running) return;
    running = undefined;
    const state = (self as Context | undefined)?.currentTest?.state;
    const hasFailed = Boolean(context?.error) || state === 'failed';
    const error = hasFailed || state === 'pending' ? undefined : fixture.checkRules(test);
    if (hasFailed || error !== undefined) fixture.printLog(test);
    if (error !== undefined) throw error;
  };
  hooks.before(() => fixture.open(), HOOK_TIMEOUT_MS);
  hooks.beforeEach(withoutParameters(beforeEach), HOOK_TIMEOUT_MS);
  hooks.afterEach(withoutParameters(afterEach), HOOK_TIMEOUT_MS);
  hooks.after(close, HOOK_TIMEOUT_MS);
}

/** Returns the global hooks of a runner with jest's API, such as Jasmine. */
export function findGlobalHooks(global: object): Hooks | undefined {
  const { beforeAll, beforeEach, afterEach, afterAll } = global as Record<string, Register | undefined>;
  if (!beforeAll || !beforeEach || !afterEach || !afterAll) return undefined;
  return { before: beforeAll, beforeEach, afterEach, after: afterAll };
}
