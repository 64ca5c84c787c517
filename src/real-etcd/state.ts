/**
 * Saves the keys, leases, users and roles of a real etcd, and returns any cluster to them through etcd's API.
 *
 * The history stays, and so does the size of the store. If that could matter to the next test, or if a test has changed
 * what the API cannot undo, the members start again without data.
 */

import type { EtcdClient } from '../client/client.js';
import { forEachConcurrently } from '../runtime/concurrency.js';
import type { EtcdCluster } from './cluster.js';
import { KeyDifference, type SavedKey } from './keys.js';
import { readLeases, renewLease, revokeLease } from './leases.js';
import { readAuthVersion, restoreUsers, type SavedUsers, saveUsers } from './users.js';

export interface EtcdState {
  readonly keys: readonly SavedKey[];
  /** The TTL of each lease, in seconds. */
  readonly leases: ReadonlyMap<bigint, number>;
  readonly users: SavedUsers;
}

const DEFAULT_QUOTA_BYTES = 2 ** 31;
/** The share of the quota that the history of earlier tests may take. */
const HISTORY_SHARE_MAX = 0.1;
const ALL_KEYS = { prefix: '' } as const;

export class EtcdStates {
  readonly #cluster: EtcdCluster;
  /** The keys that the cluster had at a revision. */
  #keys: { readonly keys: EtcdState['keys']; readonly revision: number } | undefined;
  /** The users that the cluster had at a version of its auth store. */
  #users: { readonly users: SavedUsers; readonly version: string | undefined } | undefined;
  /** The size of the store with the largest saved state. */
  #baseBytes = 0;

  constructor(cluster: EtcdCluster) {
    this.#cluster = cluster;
  }

  /** Returns the current state. Rejects with KVORUM_UNSUPPORTED_ON_ETCD if the password of root is unknown. */
  async save(): Promise<EtcdState> {
    using client = this.#cluster.openOwnClient();
    const { revision, dbSizeBytes } = await client.status();
    const read: SavedKey[] = [];
    for await (const { keyBytes, valueBytes, version, lease } of client.stream(ALL_KEYS)) {
      read.push({ keyBytes, valueBytes, version, lease });
    }
    const times = await readLeases(client, await client.leases());
    const leases = new Map(Array.from(times, ([id, { grantedTtlSeconds }]) => [id, grantedTtlSeconds]));
    const users = await saveUsers(client, this.#cluster.passwords);
    // A lease may have expired since its keys were read.
    const keys = read.filter(({ lease }) => lease === 0n || leases.has(lease));
    this.#keys = { keys, revision };
    this.#users = { users, version: await readAuthVersion(client) };
    this.#baseBytes = Math.max(this.#baseBytes, dbSizeBytes);
    return { keys, leases, users };
  }

  /** Ends all faults, and returns the cluster to `state`. Rejects if a password is unknown, or if etcd cannot start. */
  async restore(state: EtcdState): Promise<void> {
    const cluster = this.#cluster;
    using client = cluster.openOwnClient();
    const restoreInPlace = async (): Promise<boolean> => {
      await cluster.recover();
      if (!(await this.#isReusable(client))) return false;
      await this.#write(client, state);
      return true;
    };
    if (!(await restoreInPlace().catch(() => false))) {
      this.#keys = undefined;
      this.#users = undefined;
      await cluster.restartWithoutData();
      await this.#write(client, state);
    }
    // A serializable read at a follower must not see the previous test.
    await cluster.waitUntilServing();
  }

  async #isReusable(client: EtcdClient): Promise<boolean> {
    const { members, settings } = this.#cluster;
    const [status, alarms, listed] = await Promise.all([client.status(), client.alarms(), client.memberList()]);
    const hasSameMembers =
      listed.length === members.length &&
      listed.every(({ id, peerUrls }) =>
        members.some(each => each.id === id.toString(16) && `${peerUrls}` === each.process.peerUrl),
      );
    const quotaBytes = settings.quotaBackendBytes > 0 ? settings.quotaBackendBytes : DEFAULT_QUOTA_BYTES;
    return (
      hasSameMembers && alarms.length === 0 && status.dbSizeBytes - this.#baseBytes <= quotaBytes * HISTORY_SHARE_MAX
    );
  }

  async #write(client: EtcdClient, { keys, leases, users }: EtcdState): Promise<void> {
    const version = await readAuthVersion(client);
    if (version === undefined || this.#users?.users !== users || this.#users.version !== version) {
      await restoreUsers(client, users);
      this.#users = { users, version: await readAuthVersion(client) };
    }
    await restoreLeases(client, leases);
    const readRevision = async (): Promise<number> => (await client.getAll('\0', { countOnly: true })).revision;
    if (this.#keys?.keys === keys && this.#keys.revision === (await readRevision())) return;
    this.#keys = undefined;
    const difference = new KeyDifference(keys);
    for await (const kv of client.stream(ALL_KEYS)) difference.add(kv);
    for (const transactions of difference.plan(this.#cluster.settings)) {
      await forEachConcurrently(transactions, success => client.txn({ success }));
    }
    this.#keys = { keys, revision: await readRevision() };
  }
}

/** A saved lease that still exists is renewed, not replaced, because a client of a hook may keep it alive. */
async function restoreLeases(client: EtcdClient, leases: EtcdState['leases']): Promise<void> {
  const existing = await client.leases();
  await forEachConcurrently(existing, id => (leases.has(id) ? renewLease(client, id) : revokeLease(client, id)));
  const live = await readLeases(client, leases.keys());
  await forEachConcurrently(leases, async ([id, ttlSeconds]) => {
    if (live.get(id)?.grantedTtlSeconds === ttlSeconds) return;
    await revokeLease(client, id);
    await client.leaseGrant({ id, ttlSeconds });
  });
}
