/** Drives `useCluster` by calling its hooks directly. */
import type { TestContext } from 'node:test';
import { type ClusterFixtures, type Hook, type UseClusterOptions, useCluster } from '../../src/testing/index.js';
import { withTestDefaults } from '../support/cluster.js';

interface ManualFixture {
  readonly etcd: ClusterFixtures;
  readonly hooks: Readonly<Record<'before' | 'beforeEach' | 'afterEach' | 'after', Hook>>;
  /** Ends the current test, if there is one, and begins the next. */
  nextTest(): Promise<void>;
}

/** Calls `useCluster`, but none of its hooks. The `after` hook runs when `t` ends. */
export function manualFixture(t: TestContext, options: UseClusterOptions = {}): ManualFixture {
  const hooks = {} as Record<keyof ManualFixture['hooks'], Hook>;
  const register = (name: keyof typeof hooks) => (hook: Hook) => {
    hooks[name] = hook;
  };
  const etcd = useCluster({
    ...withTestDefaults(options),
    hooks: {
      before: register('before'),
      beforeEach: register('beforeEach'),
      afterEach: register('afterEach'),
      after: register('after'),
    },
  });
  t.after(() => hooks.after());
  return { etcd, hooks, nextTest: () => hooks.afterEach().then(() => hooks.beforeEach()) };
}

/** Like {@link manualFixture}, and begins the first test. */
export async function startedFixture(t: TestContext, options: UseClusterOptions = {}): Promise<ManualFixture> {
  const fixture = manualFixture(t, options);
  await fixture.hooks.before();
  await fixture.hooks.beforeEach();
  return fixture;
}

/** Returns all keys of the calling test's cluster. */
export async function allKeys({ client }: ClusterFixtures): Promise<string[]> {
  return (await client.getAll({ prefix: '' })).kvs.map(({ key }) => key);
}
