/** The public types that the entries of `kvorum/testing` share. */
import type { Cluster, ClusterOptions, EtcdClient } from 'kvorum';

/** The values that a fixture gives to a test. */
export interface ClusterFixtures {
  /** The test's cluster. No other test uses it at the same time. */
  readonly cluster: Cluster;
  /** An in-process client with all permissions. It is closed when the test ends. */
  readonly client: EtcdClient;
  /** The client URLs of the members, for any etcd client. */
  readonly endpoints: string[];
}

/** The options of `startCluster`, and the seed data. */
export interface FixtureOptions extends ClusterOptions {
  /** Writes the data that every test starts with. Runs once for each cluster, before its first test. */
  readonly setup?: (fixtures: ClusterFixtures) => unknown;
}

/** A hook function. `context` is the runner's object for the current test, if it has one. */
export type Hook = (this: unknown, context?: unknown) => Promise<void>;

/** Registers `hook` with the runner, with a time limit. */
export type Register = (hook: Hook, timeoutMs: number) => void;

/** The hooks of a test runner. */
export interface Hooks {
  /** Runs once, before the first test. */
  readonly before: Register;
  /** Runs before each test. */
  readonly beforeEach: Register;
  /** Runs after each test. */
  readonly afterEach: Register;
  /** Runs once, after the last test. */
  readonly after: Register;
}
