/**
 * The adapter for jest. Its runner, jest-circus, keeps the tree of suites, hooks and tests in a global. The adapter adds
 * hooks to that tree, and wraps the concurrent tests, for which jest runs no beforeEach hooks.
 */
import { KvorumError } from 'kvorum';
import { bindToTask, type Fixture, type Outcome, runAs } from '../core/fixture.js';
import { extendTimeout, isOnEtcd, printSkip } from '../core/on-etcd.js';
import { HOOK_TIMEOUT_MS } from '../core/options.js';
import { callToCompletion, type UserFunction } from './user-functions.js';

interface JestHook {
  readonly type: 'beforeAll' | 'beforeEach' | 'afterEach' | 'afterAll';
  fn: UserFunction;
  readonly parent: DescribeBlock;
  timeout: number | undefined;
  readonly asyncError: Error;
  readonly seenDone: boolean;
}

interface JestTest {
  readonly type: 'test';
  fn: UserFunction;
  readonly parent: DescribeBlock;
  readonly name: string;
  mode: string | undefined;
  timeout: number | undefined;
  readonly concurrent: boolean;
  failing?: boolean;
  /** Errors, or pairs of an error and the place of its test or hook. */
  errors: readonly unknown[];
  /** Also the error of a `failing` test that has passed. */
  readonly asyncError: Error;
}

interface DescribeBlock {
  readonly type: 'describeBlock';
  readonly parent?: DescribeBlock;
  mode: string | undefined;
  readonly children: readonly (DescribeBlock | JestTest)[];
  readonly hooks: JestHook[];
}

interface CircusState {
  readonly currentDescribeBlock: DescribeBlock;
  readonly currentlyRunningTest: JestTest;
  readonly maxConcurrency: number;
  readonly testTimeout: number;
}

/** Registers the fixture's hooks in the test file whose globals are `global`. Returns false without jest-circus. */
export function registerJest(global: object, fixture: Fixture, close: () => Promise<void>): boolean {
  const symbol = Object.getOwnPropertySymbols(global).find(({ description }) => description === 'JEST_STATE_SYMBOL');
  if (symbol === undefined) return false;
  const state = Reflect.get(global, symbol) as CircusState;
  const block = state.currentDescribeBlock;
  const isJest29 = !(Symbol.for('EVENT_HANDLERS') in global);
  const afterEach = createHook(block, 'afterEach', () => {
    const test = state.currentlyRunningTest;
    if (skipIfUnsupported(test, fixture)) cancelAssertionCount(global);
    else fixture.finishTest(test, outcomeOf(test));
  });
  const afterAll = createHook(block, 'afterAll', close);
  const beforeEach = createHook(block, 'beforeEach', async () => {
    await fixture.beginTest(state.currentlyRunningTest);
  });
  let isInstrumented = false;
  const beforeAll = createHook(block, 'beforeAll', async () => {
    const reason = await fixture.findReasonToSkipAll();
    if (reason !== undefined) return skipAll(block, reason);
    const concurrentTests = findTests(block).filter(({ concurrent, mode }) => concurrent && mode !== 'skip');
    if (isJest29 && block.parent !== undefined && concurrentTests.length > 0) {
      throw new KvorumError(
        'KVORUM_UNSUPPORTED_RUNNER',
        'jest 29 starts concurrent tests before the hooks of their describe block; call useCluster() at the top level',
      );
    }
    if (!isInstrumented) {
      runLast(afterEach);
      runLast(afterAll);
      instrument(block, false, state, fixture);
      isInstrumented = true;
    }
    await fixture.open();
    await fixture.startSpareClusters(Math.min(concurrentTests.length, state.maxConcurrency));
  });
  block.hooks.push(beforeAll, beforeEach, afterEach, afterAll);
  return true;
}

function outcomeOf({ errors, failing }: JestTest): Outcome {
  if (errors.length > 0) return 'failed';
  return failing === true ? 'skipped' : 'passed';
}

/** Skips and ends `test` if it has needed a feature that etcd lacks. `thrown` are errors that jest has not seen. */
function skipIfUnsupported(test: JestTest, fixture: Fixture, thrown: readonly unknown[] = []): boolean {
  const recorded = test.errors.map(each => (Array.isArray(each) ? each[0] : each));
  const errors = test.failing === true ? recorded.filter(error => error !== test.asyncError) : [...recorded, ...thrown];
  const reason = fixture.findSkipReason(test, errors);
  if (reason === undefined) return false;
  test.errors = [];
  test.failing = false;
  // jest sets the status after the last hook. It may add errors until then, such as those of snapshots.
  Object.defineProperty(test, 'status', { get: () => (test.errors.length === 0 ? 'skip' : 'done'), set() {} });
  printSkip(test.name, reason);
  fixture.endTest(test);
  return true;
}

/** Cancels `expect.assertions()` and `expect.hasAssertions()`, which a test that has ended early cannot satisfy. */
function cancelAssertionCount(global: object): void {
  const state = Reflect.get(global, Symbol.for('$$jest-matchers-object'))?.state;
  Object.assign(state ?? {}, { expectedAssertionsNumber: null, isExpectingAssertions: false });
}

/** Keeps all tests and remaining hooks of `block` from running. */
function skipAll(block: DescribeBlock, reason: string): void {
  for (const hook of block.hooks) hook.fn = () => {};
  for (const child of block.children) {
    if (child.mode === 'skip' || child.mode === 'todo') continue;
    child.mode = 'skip';
    if (child.type === 'test') printSkip(child.name, reason);
    else skipAll(child, reason);
  }
}

function createHook(parent: DescribeBlock, type: JestHook['type'], fn: () => unknown): JestHook {
  return { type, fn, parent, timeout: HOOK_TIMEOUT_MS, asyncError: new Error(), seenDone: false };
}

/** Makes `hook` the last of its type. jest has already listed the afterAll hooks, so their contents are moved. */
function runLast(hook: JestHook): void {
  const siblings = hook.parent.hooks.filter(({ type }) => type === hook.type);
  const moved = siblings.slice(siblings.indexOf(hook));
  const contents = [...moved.slice(1), hook].map(each => ({ ...each }));
  for (const [at, each] of moved.entries()) Object.assign(each, contents[at]);
}

function findTests(block: DescribeBlock): JestTest[] {
  return block.children.flatMap(child => (child.type === 'test' ? child : findTests(child)));
}

function instrument(block: DescribeBlock, isNested: boolean, state: CircusState, fixture: Fixture): void {
  for (const hook of block.hooks) {
    const isOfSuite = hook.type === 'beforeAll' || hook.type === 'afterAll';
    hook.fn = bindToTask(hook.fn, () => (isOfSuite ? block : state.currentlyRunningTest));
  }
  for (const each of isOnEtcd() ? [...block.hooks, ...block.children] : []) {
    if (each.type !== 'describeBlock') each.timeout = extendTimeout(each.timeout || state.testTimeout);
  }
  if (isNested && block.hooks.some(({ type }) => type === 'beforeAll')) {
    block.hooks.unshift(createHook(block, 'beforeAll', () => fixture.beginSetup(block)));
    block.hooks.push(createHook(block, 'beforeAll', () => fixture.endSetup(block)));
  }
  for (const child of block.children) {
    if (child.type === 'describeBlock') instrument(child, true, state, fixture);
    else child.fn = child.concurrent ? wrapConcurrent(child, fixture) : bindToTask(child.fn, () => child);
  }
}

function wrapConcurrent(test: JestTest, fixture: Fixture): UserFunction {
  const { fn } = test;
  return async function (this: unknown) {
    await fixture.beginTest(test, true);
    try {
      await runAs(test, () => callToCompletion(fn, this, []));
    } catch (error) {
      if (skipIfUnsupported(test, fixture, [error])) return;
      fixture.endTest(test, true);
      throw error;
    }
    if (!skipIfUnsupported(test, fixture)) fixture.finishTest(test, outcomeOf(test));
  };
}
