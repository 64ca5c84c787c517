/**
 * Maps the suites and tests of a runner to sessions, and finds the session of the code that reads a getter such as
 * `etcd.client`. The adapters in ../runners report the runner's events here.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { KvorumError } from 'kvorum';
import type { FixtureGetters } from '../types.js';
import { createRunningSource } from './lazy-kubernetes.js';
import { findSkipReason } from './on-etcd.js';
import { beginSetup, fixturesOf, type SetupSession, TestSession } from './session.js';
import type { ClusterSlots, StartingPoint } from './slots.js';

/** A suite or a test of a runner. */
export interface Task {
  readonly parent?: Task | null | undefined;
  readonly name?: string | undefined;
  /** The name in mocha. */
  readonly title?: string | undefined;
}

/** How a test has ended. A test that is expected to fail counts as skipped, unless the runner reports a failure. */
export type Outcome = 'passed' | 'failed' | 'skipped';

const currentTask = new AsyncLocalStorage<Task | undefined>();

/** Runs `callback`, and all asynchronous work that it starts, on behalf of `task`. */
export function runAs<T>(task: Task | undefined, callback: () => T): T {
  return currentTask.run(task, callback);
}

/** Wraps a test or hook function in `runAs`. The result has the same `length` and properties, which runners inspect. */
export function bindToTask<Fn extends object>(fn: Fn, findTask: (args: unknown[]) => Task | undefined): Fn {
  return new Proxy(fn, {
    apply: (target, self, args) => runAs(findTask(args), () => Reflect.apply(target as () => unknown, self, args)),
  });
}

export class Fixture {
  /** Getters for the values of the calling test. */
  readonly values: FixtureGetters;
  readonly #slots: ClusterSlots;
  readonly #startingPoints = new WeakMap<Task, StartingPoint>();
  /** Includes tests that have ended, whose background work may still read a getter. */
  readonly #tests = new WeakMap<Task, TestSession>();
  readonly #activeTests = new Set<TestSession>();
  readonly #setups = new Map<Task, SetupSession>();
  /** The hooks next to the fixture's own. A runner reports no end for them, so they end when a test or suite begins. */
  #rootSetup: SetupSession | undefined;
  #root: StartingPoint | undefined;

  constructor(slots: ClusterSlots) {
    this.#slots = slots;
    const find = (): FixtureGetters => this.#findCaller();
    this.values = {
      get cluster() {
        return find().cluster;
      },
      get client() {
        return find().client;
      },
      get endpoints() {
        return find().endpoints;
      },
      get kubernetes() {
        return find().kubernetes;
      },
    };
  }

  /** Resolves with a reason if no test or hook may run. The fixture then needs neither `open` nor `finish`. */
  findReasonToSkipAll(): Promise<string | undefined> {
    return this.#slots.findReasonToSkipAll();
  }

  /** Starts or resets the cluster for the beforeAll hooks that follow the fixture's own. */
  async open(): Promise<void> {
    const root = { initialState: this.#slots.initial, slot: this.#slots.primary };
    this.#rootSetup = await beginSetup(this.#slots, root);
    this.#root = root;
  }

  /** Starts clusters for `count` concurrent tests, so that the start does not count against the tests' timeouts. */
  async startSpareClusters(count: number): Promise<void> {
    const from = { initialState: this.#slots.initial, slot: undefined };
    const sessions = await Promise.all(Array.from({ length: count }, () => TestSession.begin(this.#slots, from)));
    for (const session of sessions) session.end();
  }

  /** Ends all sessions. */
  async finish(): Promise<void> {
    for (const session of this.#activeTests) session.end();
    this.#activeTests.clear();
    const setups = [this.#rootSetup, ...this.#setups.values()];
    this.#rootSetup = undefined;
    this.#setups.clear();
    await Promise.allSettled(setups.map(setup => setup?.end()));
  }

  /** Resets a cluster for the beforeAll hooks of `suite`. */
  async beginSetup(suite: Task): Promise<void> {
    this.#setups.set(suite, await beginSetup(this.#slots, await this.#findStartingPoint(suite)));
  }

  /** Makes the data that the hooks of `suite` wrote the initial state of its tests. Does nothing the second time. */
  async endSetup(suite: Task): Promise<void> {
    const setup = this.#setups.get(suite);
    if (setup === undefined) return;
    this.#setups.delete(suite);
    this.#startingPoints.set(suite, await setup.end());
  }

  /** Whether `task` is a test, or part of one, that has a cluster. */
  isInTest(task: Task): boolean {
    return findInAncestors(task, this.#tests) !== undefined;
  }

  /** Resets a cluster for `test`. With `isConcurrent`, the cluster of the sequential tests is left to them. */
  async beginTest(test: Task, isConcurrent = false): Promise<TestSession> {
    const from = await this.#findStartingPoint(test);
    const session = await TestSession.begin(this.#slots, isConcurrent ? { ...from, slot: undefined } : from);
    this.#tests.set(test, session);
    this.#activeTests.add(session);
    return session;
  }

  /** Prints the name, the cluster's log and the last requests of `test`, unless the test has ended. */
  printLog(test: Task): void {
    const log = this.#tests.get(test)?.report(test.name ?? test.title);
    if (log) process.stderr.write(log);
  }

  /**
   * Returns why `task` must count as skipped: it, or a beforeAll hook of its suite, has needed a feature that etcd lacks,
   * and none of `errors` has another cause.
   */
  findSkipReason(task: Task, errors: readonly unknown[]): string | undefined {
    const session = findInAncestors(task, this.#tests) ?? findInAncestors(task, this.#setups) ?? this.#rootSetup;
    if (session !== undefined) return session.findSkipReason(errors);
    return findSkipReason((findInAncestors(task, this.#startingPoints) ?? this.#root)?.unsupported ?? [], errors);
  }

  /** Returns the error for `test`, which has passed so far, if one of its rules has not fired. */
  checkRules(test: Task): KvorumError | undefined {
    return this.#tests.get(test)?.checkRules();
  }

  /** Ends `test` like `endTest`, and throws if it has passed although one of its rules has not fired. */
  finishTest(test: Task, outcome: Outcome): void {
    const error = outcome === 'passed' ? this.checkRules(test) : undefined;
    this.endTest(test, outcome === 'failed' || error !== undefined);
    if (error !== undefined) throw error;
  }

  /** Closes the clients of `test` and frees its cluster. Does nothing the second time. */
  endTest(test: Task, hasFailed = false): void {
    if (hasFailed) this.printLog(test);
    const session = this.#tests.get(test);
    if (session !== undefined && this.#activeTests.delete(session)) session.end();
  }

  async #findStartingPoint(task: Task): Promise<StartingPoint> {
    if (this.#rootSetup !== undefined) {
      this.#root = await this.#rootSetup.end();
      this.#rootSetup = undefined;
    }
    const found = findInAncestors(task, this.#startingPoints) ?? this.#root;
    return found ?? { initialState: this.#slots.initial, slot: this.#slots.primary };
  }

  #findCaller(): FixtureGetters {
    const task = currentTask.getStore();
    const own = findInAncestors(task, this.#tests) ?? findInAncestors(task, this.#setups)?.fixtures;
    if (own !== undefined) return own;
    // The caller is an afterAll hook, or code that outlives its hook, such as a server's request handler.
    const [only, another] = this.#activeTests;
    if (another !== undefined) {
      throw new KvorumError(
        'KVORUM_FIXTURE_UNAVAILABLE',
        'cannot tell which of the concurrent tests is calling; read the fixture in the test function and pass it on',
      );
    }
    if (only !== undefined) return only;
    const [setup] = this.#setups.values();
    if (setup !== undefined) return setup.fixtures;
    const from = findInAncestors(task, this.#startingPoints);
    const { running } = from?.slot ?? this.#slots.primary;
    const kubernetes = (from?.kubernetes?.slot ?? this.#slots.kubernetesSlots.primary).running?.kubernetes;
    if (running !== undefined && this.#root !== undefined)
      return fixturesOf(running.cluster, createRunningSource(kubernetes));
    throw new KvorumError(
      'KVORUM_FIXTURE_UNAVAILABLE',
      "the fixture's cluster is not running; use it inside a test, or in a hook that is registered after the fixture",
    );
  }
}

/** Returns the value of `task`, or else that of its nearest ancestor. */
export function findInAncestors<T>(task: Task | undefined, values: { get(task: Task): T | undefined }): T | undefined {
  for (let current: Task | null | undefined = task; current; current = current.parent) {
    const value = values.get(current);
    if (value !== undefined) return value;
  }
  return undefined;
}
