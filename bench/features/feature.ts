/** What a scenario declares, and what the runner gives it. */
import type { EtcdClient } from 'kvorum';
import type { Keys } from './keys.js';
import type { Server } from './servers.js';

/** The way in which a scenario reaches the cluster. A run over gRPC also yields the row of the remote client. */
export type Interface = 'gRPC' | 'gateway' | 'in-process client' | 'command' | 'lab' | 'library';

export const BOTH_CLIENTS: readonly Interface[] = ['gRPC', 'in-process client'];
export const ALL_CLIENTS: readonly Interface[] = ['gRPC', 'gateway', 'in-process client'];

/** The user that a scenario must add before it enables authentication, because the observer logs in as that. */
export const ROOT = { username: 'root', password: 'password' } as const;

export interface Section {
  readonly title: string;
  readonly features: readonly Feature[];
}

export interface Feature {
  /** `N` stands for the size. */
  readonly name: string;
  /** The larger of the two sizes. */
  readonly size: number;
  readonly interfaces: readonly Interface[];
  /** Default: 256. */
  readonly valueBytes?: number;
  /**
   * What the scenario starts with. Default: an empty store.
   *
   * - `keys`: a store with `size` keys
   * - `shared keys`: the same, but the scenario changes nothing, so that the next one can use them too
   * - `new server`: a server of its own, for a measurement of memory or a change that remains
   */
  readonly startsWith?: 'keys' | 'shared keys' | 'new server';
  /** True if etcd or etcdctl lacks the feature. */
  readonly isKvorumOnly?: boolean;
  /** Prepares the operation, passes it to `measure` once, and asserts that its result is correct. */
  run(context: Context): Promise<void>;
}

export interface Context {
  readonly size: number;
  readonly keys: Keys;
  readonly server: Server;
  /** A client that uses the interface of the row. */
  readonly client: EtcdClient;
  /** An empty directory. */
  readonly directory: string;
  /** The measurement ends when the server is idle: for `idleMs`, if it may pause that long before its deferred work. */
  measure<Result>(operation: () => Promise<Result>, idleMs?: number): Promise<Result>;
}

/** Calls `operation` with each index below `count`, with at most `inFlight` calls at a time. */
export async function repeat(
  count: number,
  inFlight: number,
  operation: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await operation(next++);
  };
  await Promise.all(Array.from({ length: inFlight }, work));
}

/** Like {@link repeat}, and resolves with the results. */
export async function collect<Result>(
  count: number,
  inFlight: number,
  operation: (index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  await repeat(count, inFlight, async index => {
    results[index] = await operation(index);
  });
  return results;
}

/** Longer than the members pause before they commit a write of very many keys. */
export const LARGE_COMMIT_DELAY_MS = 1_200;
