/** The adapter of `useCluster` for vitest. `kvorum/testing/vitest` uses vitest's own fixtures instead. */
import { createRequire } from 'node:module';
import { KvorumError } from 'kvorum';
import { type Fixture, type Outcome, runAs, type Task } from '../core/fixture.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import { type UserFunction, withoutParameters } from './user-functions.js';

/** A file, a suite or a test. */
interface VitestTask {
  readonly name: string;
  readonly suite?: VitestTask;
  readonly file: VitestTask & { readonly filepath: string };
  readonly tasks?: readonly VitestTask[];
  readonly concurrent?: boolean;
  readonly fails?: boolean;
  readonly result?: { readonly state: string; readonly hooks?: { readonly beforeAll?: string } };
}

interface Context {
  readonly task: VitestTask;
  onTestFinished(hook: () => void): void;
}

type Register = (hook: UserFunction, timeoutMs: number) => void;
type GetHooks = (suite: VitestTask) => { readonly beforeAll: UserFunction[] } | undefined;

interface VitestApi extends Record<'beforeAll' | 'beforeEach' | 'afterAll', Register> {
  /** Since vitest 4.1. */
  readonly aroundEach?: Register;
  readonly TestRunner?: { readonly getSuiteHooks: GetHooks };
}

const tasks = new WeakMap<VitestTask, Task>();

/** Registers the fixture's hooks. Returns false outside of vitest. */
export function registerVitest(fixture: Fixture, close: () => Promise<void>): boolean {
  // vitest's exports, with or without `globals: true`. A CommonJS module cannot import them.
  const vitest = Reflect.get(globalThis, '__vitest_index__') as VitestApi | undefined;
  if (vitest === undefined) return false;
  /** The nested suites whose hooks vitest does not reveal. */
  const opaque = new WeakSet<VitestTask>();
  const instrument = (suite: VitestTask, getHooks: GetHooks): void => {
    for (const child of suite.tasks?.filter(({ tasks }) => tasks !== undefined) ?? []) {
      const hooks = getHooks(child)?.beforeAll;
      if (hooks === undefined) opaque.add(child);
      else wrapSetupHooks(hooks, toTask(child), fixture);
      instrument(child, getHooks);
    }
  };
  const beforeAll = async (args: unknown[]): Promise<void> => {
    // The suite is the first argument until vitest 4.0, and the second one since 4.1.
    const suite = (args as VitestTask[]).findLast(arg => arg?.tasks !== undefined) as VitestTask;
    instrument(suite, vitest.TestRunner?.getSuiteHooks ?? loadGetHooks(suite.file.filepath));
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
    onTestFinished(() => fixture.finishTest(test, outcomeOf(task)));
  };
  const aroundEach = ([runTest, context]: unknown[]) => runAs(toTask((context as Context).task), runTest as () => void);
  vitest.aroundEach?.(withoutParameters(aroundEach), HOOK_TIMEOUT_MS);
  vitest.beforeAll(withoutParameters(beforeAll), HOOK_TIMEOUT_MS);
  vitest.beforeEach(withoutParameters(beforeEach), HOOK_TIMEOUT_MS);
  vitest.afterAll(close, HOOK_TIMEOUT_MS);
  return true;
}

/** Returns how a test of vitest has ended. */
export function outcomeOf({
  result,
  fails,
}: {
  readonly result?: { readonly state: string };
  readonly fails?: boolean;
}): Outcome {
  if (result?.state === 'fail') return 'failed';
  return result?.state === 'skip' || fails === true ? 'skipped' : 'passed';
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
