/**
 * `useCluster`: a clean cluster for each test, in node:test, mocha, jest, vitest, or any runner with hooks.
 *
 * @module kvorum/testing
 */
import { Fixture } from './core/fixture.js';
import { checkOptions } from './core/options.js';
import { ClusterSlots } from './core/slots.js';
import { findGlobalHooks, registerHooks } from './runners/hooks.js';
import { registerJest } from './runners/jest.js';
import { registerMocha } from './runners/mocha.js';
import { registerNodeTest } from './runners/node-test.js';
import { registerVitest } from './runners/vitest.js';
import type { FixtureGetters, FixtureOptions, Hooks } from './types.js';

export type {
  ClusterFixtures,
  FixtureGetters,
  FixtureOptions,
  Hook,
  Hooks,
  KubernetesFixtureOptions,
  KubernetesFixtures,
  LazyKubernetes,
  Register,
} from './types.js';

/** The options of {@link useCluster}. */
export interface UseClusterOptions extends FixtureOptions {
  /** The hooks of a runner that `useCluster` does not detect. Its tests must run one at a time. */
  readonly hooks?: Hooks;
}

/**
 * Gives each test of the current file or `describe` block a clean cluster. Registers hooks that start the cluster, reset
 * it before each test, fail a test whose rule has never fired, print the log when a test fails, and compare the members
 * and close the cluster at the end.
 *
 * @param options - The options of `startCluster`, `setup` for seed data, and those of `kubernetes`.
 * @returns Getters for the calling test's values. Read them in tests, and in hooks that are registered later.
 * @throws A TypeError with the code `KVORUM_INVALID_OPTION` if `setup`, `kubernetes` or `hooks` is invalid.
 * @example
 * const etcd = useCluster({ setup: ({ client }) => client.put('config/mode', 'test') });
 *
 * test('reads the mode', async () => {
 *   assert.equal((await etcd.client.get('config/mode'))?.value, 'test');
 * });
 */
export function useCluster(options: UseClusterOptions = {}): FixtureGetters {
  checkOptions(options);
  const { hooks, ...rest } = options;
  const slots = new ClusterSlots(rest);
  const fixture = new Fixture(slots);
  const close = async (): Promise<void> => {
    await fixture.finish();
    await slots.close();
  };
  if (hooks !== undefined) registerHooks(hooks, fixture, close);
  else registerWithCurrentRunner(fixture, close);
  return fixture.values;
}

function registerWithCurrentRunner(fixture: Fixture, close: () => Promise<void>): void {
  if (registerVitest(fixture, close) || registerJest(globalThis, fixture, close)) return;
  const hooks = findGlobalHooks(globalThis);
  if (hooks !== undefined) registerHooks(hooks, fixture, close);
  else if (!registerMocha(fixture, close)) registerNodeTest(fixture, close);
}
