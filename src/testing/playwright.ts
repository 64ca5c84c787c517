/**
 * Playwright's `test` with the fixtures `cluster`, `client`, `endpoints` and `kubernetes`.
 *
 * @module kvorum/testing/playwright
 */
import {
  test as base,
  type PlaywrightTestArgs,
  type PlaywrightTestOptions,
  type PlaywrightWorkerArgs,
  type PlaywrightWorkerOptions,
  type TestType,
} from '@playwright/test';
import { withBaseDirectory } from '../runtime/base-directory.js';
import { isOnEtcd } from './core/on-etcd.js';
import { checkOptions, HOOK_TIMEOUT_MS } from './core/options.js';
import { PlaywrightWorker } from './runners/playwright.js';
import { checkRunnerVersion } from './runners/version.js';
import type { ClusterFixtures, FixtureGetters, FixtureOptions, KubernetesFixtures } from './types.js';

export type { ClusterFixtures, FixtureOptions, KubernetesFixtureOptions, KubernetesFixtures } from './types.js';

checkRunnerVersion('@playwright/test', '1.40', import.meta.url);

/** The type of Playwright's `test` with kvorum's fixtures. */
export type ClusterTest = TestType<
  PlaywrightTestArgs & PlaywrightTestOptions & ClusterFixtures & KubernetesFixtures,
  PlaywrightWorkerArgs & PlaywrightWorkerOptions
>;

interface TestFixtures extends ClusterFixtures, KubernetesFixtures {
  readonly kvorumGuard: undefined;
  readonly kvorumTestMarker: undefined;
  readonly kvorumSession: FixtureGetters;
}

/**
 * Returns a `test` function whose tests each get a clean cluster. The cluster starts when a test or hook first uses it.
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
export function createTest(options: FixtureOptions = {}): ClusterTest {
  checkOptions(options);
  const anchored = withBaseDirectory(options);
  return base.extend<TestFixtures, { kvorumWorker: PlaywrightWorker }>({
    kvorumWorker: [
      // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies from the pattern
      async ({}, use) => {
        const worker = new PlaywrightWorker(anchored);
        await use(worker);
        await worker.close();
      },
      { scope: 'worker', timeout: HOOK_TIMEOUT_MS },
    ],
    // With 'all-hooks-included', which its own fixtures use, Playwright also sets it up for beforeAll and afterAll hooks.
    kvorumGuard: [
      ({ kvorumWorker }, use, info) => kvorumWorker.guard(info, use),
      { auto: isOnEtcd() && 'all-hooks-included', timeout: HOOK_TIMEOUT_MS },
    ],
    // Playwright sets up an automatic fixture for tests, but not for beforeAll and afterAll hooks.
    kvorumTestMarker: [({ kvorumWorker }, use, info) => kvorumWorker.markTest(info, use), { auto: true }],
    // A fixture with its own timeout does not count against the test's.
    kvorumSession: [({ kvorumWorker }, use, info) => kvorumWorker.provide(info, use), { timeout: HOOK_TIMEOUT_MS }],
    cluster: ({ kvorumSession }, use) => use(kvorumSession.cluster),
    client: ({ kvorumSession }, use) => use(kvorumSession.client),
    endpoints: ({ kvorumSession }, use) => use(kvorumSession.endpoints),
    kubernetes: [async ({ kvorumSession }, use) => use(await kvorumSession.kubernetes), { timeout: HOOK_TIMEOUT_MS }],
  });
}

/** A `test` function whose tests each get a clean three-member cluster. {@link createTest} takes options. */
export const test: ClusterTest = createTest();
