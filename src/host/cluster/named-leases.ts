/** Finds the leases that the options `keep` and `expire` of `advance` name, and names those that need an option. */

import { utf8Encode } from '../../base/bytes.js';
import { quote, quoteKey } from '../../base/escape.js';
import { formatLeaseId, parseLeaseId } from '../../base/lease-id.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import type { CallOptions } from '../../client/channel.js';
import type { EtcdClient } from '../../client/client.js';
import type { Bytes } from '../../runtime/value-rules.js';

type LeaseName = Bytes | bigint;

export type LeaseNames = Readonly<Record<'keep' | 'expire', readonly LeaseName[]>>;

export interface NamedLeases {
  readonly keep: ReadonlySet<bigint>;
  readonly expire: ReadonlySet<bigint>;
}

const HEXADECIMAL_ID = /^[0-9a-f]{1,16}$/i;
const LISTED_LEASES_MAX = 3;

/** Returns the ids of the leases. Rejects with StartError if an entry has none, or a lease is in both lists. */
export async function findNamedLeases(
  client: EtcdClient,
  names: LeaseNames,
  options: CallOptions,
): Promise<NamedLeases> {
  const findAll = async (list: keyof NamedLeases): Promise<bigint[]> => {
    const ids: bigint[] = [];
    for (const [at, name] of names[list].entries()) ids.push(await findLease(client, `${list}[${at}]`, name, options));
    return ids;
  };
  const kept = await findAll('keep');
  const expired = await findAll('expire');
  const expire = new Set(expired);
  const shared = kept.find(id => expire.has(id));
  if (shared === undefined) return { keep: new Set(kept), expire };
  const entries = `keep[${kept.indexOf(shared)}] and expire[${expired.indexOf(shared)}]`;
  throw invalidOption(`${entries} name the same lease, ${formatLeaseId(shared)}; remove one of them`);
}

/** Returns the error for leases that a client may or may not keep alive. It names each with one of its keys. */
export async function createUndecidedError(
  client: EtcdClient,
  ids: readonly bigint[],
  options: CallOptions,
): Promise<StartError> {
  const describe = async (id: bigint): Promise<string> => {
    const [key] = (await client.leaseTimeToLive(id, { ...options, keys: true }))?.keyBytes ?? [];
    return key === undefined ? formatLeaseId(id) : `${formatLeaseId(id)} ${quoteKey(key)}`;
  };
  const listed = await Promise.all(ids.slice(0, LISTED_LEASES_MAX).map(describe));
  const more = ids.length > listed.length ? ` and ${ids.length - listed.length} more` : '';
  return new StartError(
    'KVORUM_LEASE_UNDECIDED',
    `cannot tell whether a client keeps ${ids.length === 1 ? 'lease' : 'the leases'} ${listed.join(', ')}${more} alive: ` +
      'there were renewals before the call, but none during it; list a key or the ID of each lease in keep or expire',
  );
}

async function findLease(client: EtcdClient, entry: string, name: LeaseName, options: CallOptions): Promise<bigint> {
  const exists = async (id: bigint): Promise<boolean> =>
    id !== 0n && (await client.leaseTimeToLive(id, options)) !== undefined;
  if (typeof name === 'bigint') {
    const id = BigInt.asIntN(64, name);
    if (await exists(id)) return id;
    throw invalidOption(
      `${entry}: unknown lease ${formatLeaseId(id)}; it may have expired or been revoked, so remove it`,
    );
  }
  const key = typeof name === 'string' ? utf8Encode(name) : name;
  const found = key.length === 0 ? undefined : await client.get(key, options);
  if (found !== undefined) {
    if (found.lease !== 0n) return found.lease;
    throw invalidOption(`${entry}: key ${quote(key)} has no lease; name a key that was put with a lease`);
  }
  const isHexadecimal = typeof name === 'string' && HEXADECIMAL_ID.test(name);
  const id = isHexadecimal ? parseLeaseId(name) : 0n;
  if (await exists(id)) return id;
  const kind = isHexadecimal ? 'key or lease' : 'key';
  throw invalidOption(`${entry}: unknown ${kind} ${quote(key)}; name an existing key in full, or the ID of a lease`);
}
