/**
 * The adapter for node:test.
 *
 * node:test has no API that returns the running test or its suite, or that runs before the hooks of a nested suite.
 * The adapter therefore wraps three methods of the runner's `Test` class. If a release of Node lacks them, the generic
 * adapter is used, which rejects concurrent tests. On etcd it also wraps `runHook`, to skip tests.
 */
import { type AsyncResource, createHook } from 'node:async_hooks';
import { createRequire } from 'node:module';
import type { TestContext } from 'node:test';
import { type Fixture, findInAncestors, runAs } from '../core/fixture.js';
import { extendTimeout, isOnEtcd } from '../core/on-etcd.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import type { Register } from '../types.js';
import { registerHooks } from './hooks.js';
import { callToCompletion, moveToEnd, type UserFunction } from './user-functions.js';

type HookName = 'before' | 'beforeEach' | 'afterEach' | 'after';

/** A test, a suite, or the root of a file. */
interface NodeTest extends AsyncResource {
  readonly parent: NodeTest | null;
  readonly signal: AbortSignal;
  error: unknown;
  readonly passed: boolean;
  readonly skipped: boolean;
  readonly expectFailure?: unknown;
  timeout: number | null;
  readonly subtests: readonly NodeTest[];
  readonly hooks: Record<HookName, NodeTest[]>;
  runHook(name: HookName, args: { readonly ctx: object }): Promise<void>;
  getRunArgs(): { readonly ctx: object };
  createHook(name: string, fn: UserFunction, options: unknown): unknown;
}

/** A call of `useCluster`. */
interface Registration {
  readonly fixture: Fixture;
  readonly afterHook: unknown;
  /** Top-level `before` hooks start as soon as they are registered. They wait for each other here. */
  setups: Promise<unknown>;
}

const registrations = new WeakMap<NodeTest, Registration[]>();
const testsByContext = new WeakMap<object, NodeTest>();
/** The errors of a test's hooks. The runner keeps only the first error of a test. */
const hookErrors = new WeakMap<NodeTest, unknown[]>();
/** The reasons of the suites whose tests must not run on etcd. */
const skippedSuites = new WeakMap<NodeTest, string>();
/** The suites whose own `after` hooks must not run either. */
const unopenedSuites = new WeakSet<NodeTest>();
/** The suite that the latest hook was added to. */
let latestOwner: NodeTest | undefined;
let isInstrumented: boolean | undefined;

export function registerNodeTest(fixture: Fixture, close: () => Promise<void>): void {
  const runner = createRequire(import.meta.url)('node:test') as typeof import('node:test');
  const options = { timeout: HOOK_TIMEOUT_MS };
  isInstrumented ??= instrument(() => runner.after(() => {}));
  if (!isInstrumented) {
    const adapt = (register: typeof runner.before | typeof runner.beforeEach): Register => {
      return hook => register(hook, options);
    };
    const [before, after] = [adapt(runner.before), adapt(runner.after)];
    const hooks = { before, after, beforeEach: adapt(runner.beforeEach), afterEach: adapt(runner.afterEach) };
    return registerHooks(hooks, fixture, close);
  }
  let opened: Promise<void> | undefined;
  const open = async (): Promise<void> => {
    const reason = await fixture.findReasonToSkipAll();
    if (reason === undefined) return await fixture.open();
    skippedSuites.set(owner, reason);
    unopenedSuites.add(owner);
  };
  runner.before(() => {
    opened = open();
    return opened;
  }, options);
  runner.beforeEach(async context => {
    const test = testsByContext.get(context) as NodeTest;
    const isSubtest = fixture.isInTest(test);
    if (!isSubtest) await fixture.beginTest(test);
    if (isOnEtcd() && test.timeout !== null) test.timeout = extendTimeout(test.timeout);
    // The signal is aborted after the test's last hook, or when the test times out.
    const end = (): void => {
      if (isOnEtcd()) skipIfUnsupported(test, fixture);
      if (!isSubtest) fixture.endTest(test, test.error !== null);
    };
    if (test.signal.aborted) end();
    else test.signal.addEventListener('abort', end, { once: true });
  }, options);
  runner.afterEach(context => {
    const test = testsByContext.get(context) as NodeTest;
    // A hook that throws cancels the later ones, so the check becomes the test's last hook.
    (context as TestContext).after(() => {
      const error = test.error === null && !test.skipped ? fixture.checkRules(test) : undefined;
      if (error !== undefined) throw error;
    });
  }, options);
  runner.after(close, options);
  const owner = latestOwner as NodeTest;
  const setups = Promise.resolve(opened).catch(() => {});
  const registration = { fixture, afterHook: owner.hooks.after.at(-1), setups };
  registrations.set(owner, [...(registrations.get(owner) ?? []), registration]);
}

/** Wraps the methods of the `Test` class, which `addHook` reveals. Returns false if they do not exist. */
function instrument(addHook: () => void): boolean {
  let resource: object | undefined;
  const capture = createHook({
    init(_id, type, _trigger, created) {
      if (type === 'Test') resource = created;
    },
  }).enable();
  addHook();
  capture.disable();
  // The resource is a TestHook, a subclass of Test.
  const prototype: NodeTest | undefined = resource && Object.getPrototypeOf(Object.getPrototypeOf(resource));
  if (!prototype?.createHook || !prototype.getRunArgs) return false;
  const { createHook: createRunnerHook, getRunArgs, runInAsyncScope } = prototype;
  prototype.getRunArgs = function (this: NodeTest) {
    const args = getRunArgs.call(this);
    testsByContext.set(args.ctx, this);
    return args;
  };
  // Calls the function of a test or a hook, with the test's context as `this`.
  prototype.runInAsyncScope = function (this: NodeTest, fn, context, ...args) {
    const call = () => runAs(testsByContext.get(context as object), () => fn.apply(context as never, args));
    return runInAsyncScope.call(this, call) as ReturnType<typeof fn>;
  };
  prototype.createHook = function (this: NodeTest, name, fn, options) {
    latestOwner = this;
    const isSetup = name === 'before' && typeof fn === 'function';
    const hook = createRunnerHook.call(this, name, isSetup ? wrapSetup(this, fn) : fn, options);
    for (const { afterHook } of registrations.get(this) ?? []) moveToEnd(this.hooks.after, afterHook);
    return hook;
  };
  if (isOnEtcd()) prototype.runHook = wrapRunHook(prototype.runHook);
  return true;
}

/** Marks a finished test as skipped if it has needed a feature that etcd lacks. */
function skipIfUnsupported(test: NodeTest, fixture: Fixture): void {
  const own = test.expectFailure ? [] : [test.error, ...(hookErrors.get(test) ?? [])].filter(error => error !== null);
  const ofSubtests = test.subtests.filter(({ passed }) => !passed).map(({ error }) => error);
  const reason = fixture.findSkipReason(test, [...own, ...ofSubtests]);
  if (reason === undefined) return;
  // After an uncaught error, the runner would fail the test again, as aborted.
  Object.assign(test, { skipped: true, message: reason, error: null, passed: true, fail() {} });
}

/** Returns a `runHook` that skips the tests and hooks of skipped suites, and records the errors of hooks. */
function wrapRunHook(runHook: NodeTest['runHook']): NodeTest['runHook'] {
  return async function (this: NodeTest, name, args) {
    const test = testsByContext.get(args.ctx) ?? this;
    const reason = findInAncestors(test.parent ?? undefined, skippedSuites);
    if (reason !== undefined && name === 'beforeEach') {
      Object.assign(test, { skipped: true, message: reason, fn() {}, plan: null });
    }
    if (reason !== undefined || (name === 'after' && unopenedSuites.has(this))) return;
    try {
      await runHook.call(this, name, args);
    } catch (error) {
      hookErrors.set(test, [...(hookErrors.get(test) ?? []), error]);
      // The runner would throw the same error for all later tests, also for those that etcd can run.
      const isUnsupported = Object(error).cause?.code === 'KVORUM_UNSUPPORTED_ON_ETCD';
      if (isUnsupported && name.endsWith('Each')) for (const hook of this.hooks[name]) hook.error = null;
      throw error;
    }
  };
}

/** Makes a `before` hook of `suite` run as a setup of each fixture that was registered for the suite earlier. */
function wrapSetup(suite: NodeTest, hook: UserFunction): UserFunction {
  const enclosing: Registration[] = [];
  for (let owner: NodeTest | null = suite; owner; owner = owner.parent) {
    enclosing.push(...(registrations.get(owner) ?? []));
  }
  if (enclosing.length === 0) return hook;
  return async function (this: unknown, context) {
    const fixtures = enclosing.map(({ fixture }) => fixture).filter(fixture => !fixture.isInTest(suite));
    const run = async (): Promise<void> => {
      if (findInAncestors(suite, skippedSuites) !== undefined) return;
      try {
        await Promise.all(fixtures.map(fixture => fixture.beginSetup(suite)));
        await runAs(suite, () => callToCompletion(hook, this, [context]));
      } catch (error) {
        const reason = fixtures.map(fixture => fixture.findSkipReason(suite, [error])).find(Boolean);
        if (reason === undefined) throw error;
        skippedSuites.set(suite, reason);
      } finally {
        await Promise.all(fixtures.map(fixture => fixture.endSetup(suite)));
      }
    };
    const own = enclosing.filter(registration => registrations.get(suite)?.includes(registration));
    const result = Promise.all(own.map(({ setups }) => setups)).then(run);
    for (const registration of own) registration.setups = result.catch(() => {});
    await result;
  };
}
