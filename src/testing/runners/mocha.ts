/** The adapter for mocha, which runs one test at a time. It adds hooks to the suites below the fixture's. */
import { bindToTask, type Fixture } from '../core/fixture.js';
import { extendTimeout, isOnEtcd, printSkip } from '../core/on-etcd.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import { moveToEnd } from './user-functions.js';

interface Runnable {
  fn?: object | undefined;
  readonly parent: Suite;
  readonly title: string;
  readonly state?: string;
  /** Set by `this.skip()`. In a hook, it skips the hook's tests. */
  pending: boolean;
  run(done: (error?: unknown) => void): void;
  timeout(...ms: unknown[]): number;
}

interface Suite {
  readonly parent?: Suite;
  readonly suites: readonly Suite[];
  readonly tests: readonly Runnable[];
  readonly _beforeAll: Runnable[];
  readonly _beforeEach: Runnable[];
  readonly _afterEach: Runnable[];
  readonly _afterAll: Runnable[];
  beforeAll(hook: Hook): void;
  afterAll(hook: Hook): void;
  eachTest(visit: (test: Runnable) => void): void;
}

interface Context {
  /** The running hook. Its `error` fails the current test; a hook that throws would also cancel the remaining tests. */
  readonly test: Runnable & { error(error: Error): void };
  readonly currentTest: Runnable;
  timeout(ms: number): void;
}

type Hook = (this: Context) => Promise<void>;
type MochaGlobals = Record<'before' | 'beforeEach' | 'afterEach' | 'after', (hook: Hook) => void>;

/** Registers the fixture's hooks. Returns false if mocha's hooks are not globals. */
export function registerMocha(fixture: Fixture, close: () => Promise<void>): boolean {
  const { before, beforeEach, afterEach, after } = globalThis as Partial<MochaGlobals>;
  if (!before || !beforeEach || !afterEach || !after) return false;
  /** The test that is running. A retry is another object. */
  let test: Runnable | undefined;
  const endTest = (): void => {
    if (test !== undefined) fixture.endTest(test, test.state === 'failed');
    test = undefined;
  };
  const explainTest = (errors: readonly unknown[]): string | undefined => {
    const reason = test && fixture.findSkipReason(test, errors);
    if (test !== undefined && reason !== undefined) printSkip(test.title, reason);
    return reason;
  };
  const instrument = (suite: Suite, isNested: boolean): void => {
    // Mocha calls the next function from a `done` callback, so every function gets its context explicitly.
    for (const runnable of [...suite.tests, ...suite._beforeEach, ...suite._afterEach]) bind(runnable, () => test);
    for (const runnable of [...suite._beforeAll, ...suite._afterAll]) bind(runnable, () => suite);
    if (isOnEtcd()) {
      const hooks = [...suite._beforeAll, ...suite._beforeEach, ...suite._afterEach, ...suite._afterAll];
      for (const hook of hooks) extendTimeouts(hook);
      // Mocha reports a test before its afterEach hooks, so those cannot skip it.
      for (const hook of suite._beforeEach)
        skipIfUnsupported(hook, errors => (errors.length === 0 ? undefined : explainTest(errors)));
      for (const hook of suite._beforeAll) {
        skipIfUnsupported(hook, errors => {
          const reason = errors.length === 0 ? undefined : fixture.findSkipReason(suite, errors);
          if (reason !== undefined) printSkips(suite, reason);
          return reason;
        });
      }
    }
    if (isNested && suite._beforeAll.length > 0) {
      suite.beforeAll(withTimeout(() => fixture.beginSetup(suite)));
      suite._beforeAll.unshift(suite._beforeAll.pop() as Runnable);
      suite.beforeAll(withTimeout(() => fixture.endSetup(suite)));
      // Mocha skips the remaining `before` hooks when one fails.
      suite.afterAll(withTimeout(() => fixture.endSetup(suite)));
    }
    for (const child of suite.suites) instrument(child, true);
  };
  const afterEachHook = withTimeout(async ({ test: hook, currentTest }) => {
    const error = currentTest.state === 'passed' ? fixture.checkRules(currentTest) : undefined;
    if (error !== undefined) {
      hook.error(error);
      fixture.printLog(currentTest);
    }
    endTest();
  });
  const afterHook = withTimeout(close);
  before(
    withTimeout(async ({ test: hook }) => {
      const { parent: suite } = hook;
      const reason = await fixture.findReasonToSkipAll();
      if (reason !== undefined) {
        printSkips(suite, reason);
        suite._afterAll.length = 0;
        hook.pending = true;
        return;
      }
      moveToEnd(suite._afterEach, findHook(suite._afterEach, afterEachHook));
      moveToEnd(suite._afterAll, findHook(suite._afterAll, afterHook));
      instrument(suite, false);
      await fixture.open();
    }),
  );
  beforeEach(
    withTimeout(async ({ currentTest }) => {
      // Mocha skips the fixture's afterEach hook when an earlier one fails.
      endTest();
      test = currentTest;
      if (isOnEtcd()) {
        extendTimeouts(test);
        skipIfUnsupported(test, explainTest);
      }
      await fixture.beginTest(test);
    }),
  );
  afterEach(afterEachHook);
  after(afterHook);
  return true;
}

/** Makes `runnable` end as if it had called `this.skip()` when `explain` finds a reason for its errors. */
function skipIfUnsupported(runnable: Runnable, explain: (errors: readonly unknown[]) => string | undefined): void {
  const run = runnable.run.bind(runnable);
  runnable.run = done =>
    run(error => {
      if (runnable.pending || explain(error ? [error] : []) === undefined) return done(error);
      runnable.pending = true;
      done();
    });
}

function printSkips(suite: Suite, reason: string): void {
  suite.eachTest(({ title, pending }) => pending || printSkip(title, reason));
}

/** Extends the timeout of `runnable`, and any that it sets with `this.timeout(ms)`. */
function extendTimeouts(runnable: Runnable): void {
  if (Object.hasOwn(runnable, 'timeout')) return;
  const timeout = runnable.timeout.bind(runnable);
  runnable.timeout = (...ms) => {
    if (ms.length === 0) return timeout();
    // Mocha parses values such as '5s'.
    timeout(...ms);
    return timeout(extendTimeout(timeout()));
  };
  runnable.timeout(timeout());
}

const originals = new WeakMap<Runnable, object>();

function findHook(hooks: readonly Runnable[], fn: Hook): Runnable | undefined {
  return hooks.find(hook => (originals.get(hook) ?? hook.fn) === fn);
}

function bind(runnable: Runnable, findTask: () => Runnable | Suite | undefined): void {
  // The binding of an enclosing fixture finds the same test.
  if (runnable.fn === undefined || originals.has(runnable)) return;
  originals.set(runnable, runnable.fn);
  runnable.fn = bindToTask(runnable.fn, findTask);
}

function withTimeout(hook: (context: Context) => Promise<void>): Hook {
  return function (this: Context) {
    this.timeout(HOOK_TIMEOUT_MS);
    return hook(this);
  };
}
