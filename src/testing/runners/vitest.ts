/** The adapter of `useCluster` for vitest. `kvorum/testing/vitest` uses vitest's own fixtures instead. */
import { createRequire } from 'node:module';
import { KvorumError } from 'kvorum';
import { type Fixture, type Outcome, runAs, type Task } from '../core/fixture.js';
import { extendTimeout, isOnEtcd } from '../core/on-etcd.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import { type UserFunction, withoutParameters } from './user-functions.js';

/** The parts of a test that tell how it has ended. */
interface TestState {
  readonly fails?: boolean;
  readonly result?: { readonly state: string; readonly errors?: readonly unknown[] };
}

/** A file, a suite or a test. */
interface VitestTask extends TestState {
  readonly mode: string;
  readonly name: string;
  readonly suite?: VitestTask;
  readonly file: VitestTask & { readonly filepath: string };
  readonly tasks?: readonly VitestTask[];
  readonly concurrent?: boolean;
  readonly result?: TestState['result'] & { readonly hooks?: { readonly beforeAll?: string } };
}

interface Context {
  readonly task: VitestTask;
  onTestFinished(hook: () => void): void;
}

type Register = (hook: UserFunction, timeoutMs: number) => void;
type GetHooks = (suite: VitestTask) => Record<'beforeAll' | 'afterAll', UserFunction[]> | undefined;
type Timeouts = Record<'testTimeout' | 'hookTimeout', number>;

interface VitestApi extends Record<'beforeAll' | 'beforeEach' | 'afterAll', Register> {
  readonly vi: { setConfig(config: Timeouts): void };
  /** Since vitest 4.1. */
  readonly aroundEach?: Register;
  readonly TestRunner?: { readonly getSuiteHooks: GetHooks };
}

const tasks = new WeakMap<VitestTask, Task>();
/** The defaults that `extendDefaultTimeouts` has set last. vitest restores its own after each file. */
let extended: Timeouts | undefined;

/** Registers the fixture's hooks. Returns false outside of vitest. */
export function registerVitest(fixture: Fixture, close: () => Promise<void>): boolean {
  // vitest's exports, with or without `globals: true`. A CommonJS module cannot import them.
  const vitest = Reflect.get(globalThis, '__vitest_index__') as VitestApi | undefined;
  if (vitest === undefined) return false;
  extendDefaultTimeouts(vitest.vi);
  /** The nested suites whose hooks vitest does not reveal. */
  const opaque = new WeakSet<VitestTask>();
  const instrument = (suite: VitestTask, getHooks: GetHooks): void => {
    for (const child of suite.tasks?.filter(({ tasks }) => tasks !== undefined) ?? []) {
      const hooks = getHooks(child)?.beforeAll;
      if (hooks === undefined) opaque.add(child);
      else wrapSetupHooks(hooks, toTask(child), fixture);
      instrument(child, getHooks);
    }
    if (isOnEtcd()) skipAfterUnsupportedSetup(suite, getHooks, fixture);
  };
  const beforeAll = async (args: unknown[]): Promise<void> => {
    // The suite is the first argument until vitest 4.0, and the second one since 4.1.
    const suite = (args as VitestTask[]).findLast(arg => arg?.tasks !== undefined) as VitestTask;
    const getHooks = vitest.TestRunner?.getSuiteHooks ?? loadGetHooks(suite.file.filepath);
    const hooks = getHooks(suite);
    // Without access to the hooks, only the error of `open` keeps them from running.
    const reason = hooks && (await fixture.findReasonToSkipAll());
    if (reason !== undefined) {
      hooks?.afterAll.splice(0);
      return skipSuite(suite, reason, getHooks);
    }
    instrument(suite, getHooks);
    await fixture.open();
  };
  const beforeEach = async ([context]: unknown[]): Promise<void> => {
    const { task, onTestFinished } = context as Context;
    if (task.concurrent === true && vitest.aroundEach === undefined) {
      throw unsupported("concurrent tests before vitest 4.1; import { test } from 'kvorum/testing/vitest' instead");
    }
    for (let { suite } = task; suite !== undefined; suite = suite.suite) {
      if (!opaque.has(suite) || suite.result?.hooks?.beforeAll === undefined) continue;
      throw unsupported('a nested beforeAll hook in this vitest pool; call useCluster() in the same describe block');
    }
    const test = toTask(task);
    await fixture.beginTest(test);
    onTestFinished(() => {
      skipIfUnsupported(task, errors => fixture.findSkipReason(test, errors));
      fixture.finishTest(test, outcomeOf(task));
    });
  };
  const aroundEach = ([runTest, context]: unknown[]) => runAs(toTask((context as Context).task), runTest as () => void);
  vitest.aroundEach?.(withoutParameters(aroundEach), HOOK_TIMEOUT_MS);
  vitest.beforeAll(withoutParameters(beforeAll), HOOK_TIMEOUT_MS);
  vitest.beforeEach(withoutParameters(beforeEach), HOOK_TIMEOUT_MS);
  vitest.afterAll(close, HOOK_TIMEOUT_MS);
  return true;
}

/** Returns how a test of vitest has ended. */
export function outcomeOf({ result, fails }: TestState): Outcome {
  if (result?.state === 'fail') return 'failed';
  return result?.state === 'skip' || fails === true ? 'skipped' : 'passed';
}

/** Marks a finished test as skipped if `explain` finds a reason for its errors. Returns whether it has. */
export function skipIfUnsupported(
  { result, fails }: TestState,
  explain: (errors: readonly unknown[]) => string | undefined,
): boolean {
  const note = explain(fails === true ? [] : (result?.errors ?? []));
  if (note !== undefined) Object.assign(result ?? {}, { state: 'skip', pending: true, note, errors: undefined });
  return note !== undefined;
}

/** On etcd, extends the default timeouts of the file that is being collected. vitest fixes a timeout at the declaration. */
export function extendDefaultTimeouts(vi: VitestApi['vi']): void {
  if (!isOnEtcd()) return;
  const config: Timeouts | undefined = Reflect.get(globalThis, '__vitest_worker__')?.config;
  if (config === undefined || config.testTimeout === extended?.testTimeout) return;
  extended = { testTimeout: extendTimeout(config.testTimeout), hookTimeout: extendTimeout(config.hookTimeout) };
  vi.setConfig(extended);
}

/** Makes a beforeAll hook of `suite` skip the suite if it throws for a feature that etcd lacks. */
function skipAfterUnsupportedSetup(suite: VitestTask, getHooks: GetHooks, fixture: Fixture): void {
  const hooks = getHooks(suite)?.beforeAll ?? [];
  for (const [at, hook] of hooks.entries()) {
    const wrapped = async (...args: unknown[]): Promise<unknown> => {
      try {
        return await hook(...args);
      } catch (error) {
        const reason = fixture.findSkipReason(toTask(suite), [error]);
        if (reason === undefined) throw error;
        return skipSuite(suite, reason, getHooks);
      }
    };
    hooks[at] = Object.assign(wrapped, hook);
  }
}

/** Skips the tests, the remaining beforeAll hooks and the nested suites of `suite`. */
function skipSuite(suite: VitestTask, note: string, getHooks: GetHooks): void {
  getHooks(suite)?.beforeAll.splice(0);
  for (const child of suite.tasks ?? []) {
    // vitest would not report the tests of a suite whose mode changes this late.
    if (child.tasks !== undefined) {
      getHooks(child)?.afterAll.splice(0);
      skipSuite(child, note, getHooks);
    } else if (child.mode === 'run') Object.assign(child, { mode: 'skip', result: { state: 'skip', note } });
  }
}

function unsupported(reason: string): KvorumError {
  return new KvorumError('KVORUM_UNSUPPORTED_RUNNER', `useCluster() does not support ${reason}`);
}

function toTask(task: VitestTask): Task {
  const known = tasks.get(task) ?? { name: task.name, parent: task.suite && toTask(task.suite) };
  tasks.set(task, known);
  return known;
}

/** Before vitest 4.1, the hooks are accessible only through an ES module, which the vm pools cannot require. */
function loadGetHooks(testFile: string): GetHooks {
  try {
    return (createRequire(testFile)('vitest/suite') as { readonly getHooks: GetHooks }).getHooks;
  } catch {
    return () => undefined;
  }
}

/** Makes the beforeAll hooks of `suite` share one setup session, whether vitest runs them in order or in parallel. */
function wrapSetupHooks(hooks: UserFunction[], suite: Task, fixture: Fixture): void {
  let begun: Promise<void> | undefined;
  let remaining = hooks.length;
  for (const [at, hook] of hooks.entries()) {
    const wrapped = async (...args: unknown[]): Promise<unknown> => {
      try {
        begun ??= fixture.beginSetup(suite);
        await begun;
        return await runAs(suite, () => hook(...args));
      } catch (error) {
        // vitest skips the remaining hooks.
        remaining = 0;
        throw error;
      } finally {
        remaining -= 1;
        if (remaining <= 0) await fixture.endSetup(suite);
      }
    };
    hooks[at] = Object.assign(wrapped, hook);
  }
}
