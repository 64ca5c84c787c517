/** The adapter for mocha, which runs one test at a time. It adds hooks to the suites below the fixture's. */
import { bindToTask, type Fixture } from '../core/fixture.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import { moveToEnd } from './user-functions.js';

interface Runnable {
  fn?: object | undefined;
  readonly parent: Suite;
  readonly state?: string;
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
  const instrument = (suite: Suite, isNested: boolean): void => {
    // Mocha calls the next function from a `done` callback, so every function gets its context explicitly.
    for (const runnable of [...suite.tests, ...suite._beforeEach, ...suite._afterEach]) bind(runnable, () => test);
    for (const runnable of [...suite._beforeAll, ...suite._afterAll]) bind(runnable, () => suite);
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
    withTimeout(async ({ test: { parent: suite } }) => {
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
      await fixture.beginTest(test);
    }),
  );
  afterEach(afterEachHook);
  after(afterHook);
  return true;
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
