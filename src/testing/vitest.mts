/**
 * vitest's `test` with the fixtures `cluster`, `client`, `endpoints` and `kubernetes`.
 *
 * @module kvorum/testing/vitest
 */
import { test as base, beforeEach, type TestAPI, vi } from 'vitest';
import { HOOK_TIMEOUT_MS } from './core/options.js';
import { TestSession } from './core/session.js';
import { ClusterSlots } from './core/slots.js';
import { checkRunnerVersion } from './runners/version.js';
import { extendDefaultTimeouts, outcomeOf, skipIfUnsupported } from './runners/vitest.js';
import type { ClusterFixtures, FixtureOptions, KubernetesFixtures } from './types.js';

export type { ClusterFixtures, FixtureOptions, KubernetesFixtureOptions, KubernetesFixtures } from './types.js';

checkRunnerVersion('vitest', '3.2', import.meta.url);

interface Fixtures extends ClusterFixtures, KubernetesFixtures {
  readonly kvorumSlots: ClusterSlots;
  readonly kvorumGuard: undefined;
  readonly kvorumSession: TestSession;
}

/**
 * Returns a `test` function whose tests each get a clean cluster. The cluster starts with the first such test.
 *
 * @param options - The options of `startCluster`, `setup` for seed data, and those of `kubernetes`.
 * @throws A TypeError with the code `KVORUM_INVALID_OPTION` if `setup` or `kubernetes` is invalid.
 * @example
 * const test = createTest({ members: 5, setup: ({ client }) => client.put('config/mode', 'test') });
 *
 * test('reads the mode', async ({ client }) => {
 *   expect((await client.get('config/mode'))?.value).toBe('test');
 * });
 */
export function createTest(options: FixtureOptions = {}): TestAPI<ClusterFixtures & KubernetesFixtures> {
  const slots = new ClusterSlots(options);
  extendDefaultTimeouts(vi);
  const skipIfNoneMayRun = async (skip: (note: string) => void): Promise<void> => {
    const reason = await slots.findReasonToSkipAll();
    if (reason !== undefined) skip(reason);
  };
  return base.extend<Fixtures>({
    kvorumSlots: [
      // vitest may run this once more for each `test.extend()`. Closing the slots twice is harmless.
      // biome-ignore lint/correctness/noEmptyPattern: vitest reads the dependencies from the pattern
      async ({}, use) => {
        await use(slots);
        await slots.close();
      },
      { scope: 'worker' },
    ],
    // vitest 4.1 runs a fixture that has thrown only once. This one stops the test, and the next one its afterEach hooks.
    kvorumGuard: [({ skip }, use) => skipIfNoneMayRun(skip).then(() => use(undefined)), { auto: true }],
    kvorumSession: [
      async ({ kvorumSlots, onTestFailed, onTestFinished, skip, task }, use) => {
        await skipIfNoneMayRun(skip);
        const session = await TestSession.begin(kvorumSlots, { initialState: slots.initial, slot: slots.primary });
        let log = '';
        onTestFailed(() => void process.stderr.write(log));
        let error: Error | undefined;
        // A fixture that throws in its teardown would cancel that of others.
        onTestFinished(() => {
          // vitest 3 does not tear down the fixtures after an afterEach hook has thrown.
          if (skipIfUnsupported(task, errors => session.findSkipReason(errors))) session.end();
          else if (error !== undefined) throw error;
        });
        await use(session);
        if (outcomeOf(task) === 'passed') error = session.checkRules();
        log = session.report(task.name);
        session.end();
      },
      { auto: true },
    ],
    cluster: async ({ kvorumSession }, use) => await use(kvorumSession.cluster),
    client: async ({ kvorumSession }, use) => await use(kvorumSession.client),
    endpoints: async ({ kvorumSession }, use) => await use(kvorumSession.endpoints),
    kubernetes: async ({ kvorumSession }, use) => await use(await kvorumSession.kubernetes),
  });
}

/** A `test` function whose tests each get a clean three-member cluster. {@link createTest} takes options. */
export const test: TestAPI<ClusterFixtures & KubernetesFixtures> = createTest();

// vitest sets up automatic fixtures in the first beforeEach hook. The start and the reset of a cluster then count
// against the timeout of this hook, not against the test's.
beforeEach(() => {}, HOOK_TIMEOUT_MS);
