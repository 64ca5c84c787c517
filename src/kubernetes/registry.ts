/** The API server's keys in the store. */
import { isUtf8 } from 'node:buffer';
import type { EtcdClient } from '../client/client.js';
import type { KeyValue } from '../client/kv/results.js';

export const REGISTRY = '/registry/';

/** The API server renews these by the clock. */
const SERVER_LEASE_PREFIXES = ['leases/kube-system/apiserver-', 'masterleases/', 'peerserverleases/'];

/** Returns whether a key can be one of the API server, and so is text. Any client can write other keys directly. */
export function isRegistryKey(kv: KeyValue): boolean {
  return isUtf8(kv.keyBytes) && kv.key.startsWith(REGISTRY);
}

export function isServerLease(key: string): boolean {
  return SERVER_LEASE_PREFIXES.some(prefix => key.startsWith(REGISTRY + prefix));
}

/**
 * Returns the objects that can be written back later, the oldest first, so that owners precede their dependents. Events
 * are left out, because their etcd lease may have expired by then.
 */
export async function readRestorableObjects(store: EtcdClient): Promise<{ kvs: KeyValue[]; revision: number }> {
  const { kvs, revision } = await store.getAll({ prefix: REGISTRY });
  const restorable = kvs.filter(kv => isRegistryKey(kv) && kv.lease === 0n && !isServerLease(kv.key));
  return { kvs: restorable.sort((a, b) => a.createRevision - b.createRevision), revision };
}

/** Returns whether all keys exist. They are relative to {@link REGISTRY}. */
export async function hasKeys(store: EtcdClient, keys: readonly string[]): Promise<boolean> {
  const found = await Promise.all(keys.map(key => store.get(`${REGISTRY}${key}`)));
  return found.every(kv => kv !== undefined);
}
