/**
 * The adapter for Playwright, which runs one test at a time in each worker.
 *
 * Playwright does not tell a fixture which suite a beforeAll hook belongs to, only which test comes next. The hook's data
 * are therefore kept for the outermost suite that this test enters. They are never erased too early, but the data of a
 * file's first describe block stay visible in the rest of the file.
 */
import type { TestInfo } from '@playwright/test';
import { extendTimeout, isOnEtcd } from '../core/on-etcd.js';
import { beginSetup, TestSession } from '../core/session.js';
import { ClusterSlots, type StartingPoint } from '../core/slots.js';
import type { FixtureGetters, FixtureOptions } from '../types.js';

/** The result of one beforeAll hook. */
interface Layer {
  /** The titles of the file and the describe blocks whose tests see the data. */
  readonly suitePath: readonly string[];
  readonly hookLocation: unknown;
  readonly startingPoint: StartingPoint;
}

interface InternalTestInfo {
  readonly _timeoutManager?: { readonly _running?: { readonly runnable?: { readonly location?: unknown } } };
}

export class PlaywrightWorker {
  readonly #slots: ClusterSlots;
  #layers: Layer[] = [];
  /** The latest test that has begun. */
  #test: TestInfo | undefined;
  #isInTest = false;

  constructor(options: FixtureOptions) {
    this.#slots = new ClusterSlots(options);
    // A Playwright fixture has a timeout of its own, so Kubernetes can wait for its first use.
    this.#slots.startsKubernetes = false;
  }

  /** Skips the test or hook of `info` if none may run. */
  async guard(info: TestInfo, use: (value: undefined) => Promise<void>): Promise<void> {
    const reason = await this.#slots.findReasonToSkipAll();
    info.skip(reason !== undefined, reason);
    await use(undefined);
  }

  /** Records that `use` runs a test, and not a beforeAll or afterAll hook. */
  async markTest(info: TestInfo, use: (value: undefined) => Promise<void>): Promise<void> {
    this.#test = info;
    this.#isInTest = true;
    if (isOnEtcd()) info.setTimeout(extendTimeout(info.timeout));
    await use(undefined);
    this.#isInTest = false;
  }

  /** Provides the fixtures of a test, a beforeAll hook or an afterAll hook to `use`. */
  async provide(info: TestInfo, use: (fixtures: FixtureGetters) => Promise<void>): Promise<void> {
    const path = info.titlePath.slice(0, -1);
    this.#layers = this.#layers.filter(({ suitePath }) => countCommon(suitePath, path) === suitePath.length);
    if (!this.#isInTest && info !== this.#test) return await this.#provideToBeforeAll(info, path, use);
    const session = await TestSession.begin(this.#slots, this.#startingPoint);
    await use(session);
    if (this.#isInTest) skipIfUnsupported(info, session);
    const hasPassed = this.#isInTest && info.status === 'passed' && info.expectedStatus === 'passed';
    const error = hasPassed ? session.checkRules() : undefined;
    if (error !== undefined || (this.#isInTest && info.status !== info.expectedStatus))
      process.stderr.write(session.report(info.titlePath.at(-1)));
    session.end();
    if (error !== undefined) throw error;
  }

  close(): Promise<void> {
    return this.#slots.close();
  }

  get #startingPoint(): StartingPoint {
    return this.#layers.at(-1)?.startingPoint ?? { initialState: this.#slots.initial, slot: this.#slots.primary };
  }

  async #provideToBeforeAll(info: TestInfo, path: string[], use: (fixtures: FixtureGetters) => Promise<void>) {
    // With `fullyParallel` or `repeatEach`, a worker may enter a suite again. Its hooks then start from scratch.
    const hookLocation = (info as InternalTestInfo)._timeoutManager?._running?.runnable?.location;
    const repeated = this.#layers.findIndex(layer => hookLocation !== undefined && layer.hookLocation === hookLocation);
    const [previous] = repeated < 0 ? [] : this.#layers.splice(repeated);
    const suitePath = previous?.suitePath ?? path.slice(0, countCommon(this.#test?.titlePath ?? [], path) + 1);
    const session = await beginSetup(this.#slots, this.#startingPoint);
    await use(session.fixtures);
    this.#layers.push({ suitePath, hookLocation, startingPoint: await session.end() });
  }
}

/** Marks a finished test as skipped if it has needed a feature that etcd lacks. */
function skipIfUnsupported(info: TestInfo, session: TestSession): void {
  const hasFailedAsExpected = info.status === 'failed' && info.expectedStatus === 'failed';
  const description = session.findSkipReason(hasFailedAsExpected ? [] : info.errors);
  if (description === undefined || info.status === 'interrupted') return;
  info.status = 'skipped';
  info.expectedStatus = 'skipped';
  info.errors.length = 0;
  info.annotations.push({ type: 'skip', description });
}

/** Returns the length of the common prefix of two paths. */
function countCommon(a: readonly string[], b: readonly string[]): number {
  const at = a.findIndex((title, index) => title !== b[index]);
  return at < 0 ? a.length : at;
}
