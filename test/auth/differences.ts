/**
 * The complete list of intentional differences between the servers' authorization decisions, each with its reason.
 *
 * kvorum follows the newest release (3.7). The reference servers are 3.4 and 3.5, which lack many later checks. Before
 * a rejection is attributed to such a check, the older server gets a request, with the same identity, that needs the
 * same permission and that it does check. It must reject that request with the same error as the newer server.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CallName } from '../support/calls.js';
import type { Family, Outcome } from '../support/differential.js';
import type { Message } from '../support/messages.js';

/** The differing responses of two servers to one request, and a way to send more requests to the older server. */
export interface Mismatch {
  readonly call: CallName;
  readonly request: Message;
  readonly older: Outcome;
  readonly newer: Outcome;
  readonly olderFamily: Family;
  readonly newerFamily: Family;
  /** Sends a request to the older server with the same identity. The request must have no side effects. */
  send(call: CallName, request: Message): Promise<Outcome>;
  /** Sends a request to the older server as a user with the root role. */
  sendAsRoot(call: CallName, request: Message): Promise<Outcome>;
}

interface Difference {
  readonly name: string;
  readonly reason: string;
  matches(mismatch: Mismatch): boolean | Promise<boolean>;
}

export const KNOWN_DIFFERENCES: readonly Difference[] = [
  {
    name: 'unimplemented calls',
    reason: 'AuthStatus and Downgrade were added in 3.5',
    matches: ({ call, older, olderFamily }) =>
      olderFamily === 'etcd-3.4' && (call === 'AuthStatus' || call === 'Downgrade') && older.status === 12,
  },
  {
    name: 'unauthenticated AuthStatus',
    reason: 'since 3.7, AuthStatus needs no permission and no token',
    matches: async mismatch =>
      mismatch.newerFamily === 'kvorum' &&
      mismatch.call === 'AuthStatus' &&
      mismatch.newer.status === 0 &&
      hasSameStatus(mismatch.older, await mismatch.send('UserGet', UNKNOWN_USER)),
  },
  {
    name: 'permission on an empty range',
    reason: 'since 3.5, a range whose end is not above its key is rejected; 3.4 grants it without effect',
    matches: ({ call, older, newer, olderFamily }) =>
      olderFamily === 'etcd-3.4' &&
      call === 'RoleGrantPermission' &&
      older.status === 0 &&
      newer.text === 'etcdserver: invalid auth management',
  },
  {
    name: 'status code of maintenance auth errors',
    reason: "releases before 3.6 return the auth store's error without a status code; 3.4 does so for alarms too",
    matches: ({ call, older, newer, newerFamily }) =>
      (newerFamily === 'kvorum' || call === 'Alarm') &&
      older.status === 2 &&
      isDeepStrictEqual(UNCODED_ERRORS.get(older.text), statusOf(newer)),
  },
  {
    name: 'permissions of the root role',
    reason: 'since 3.6, RoleGet reports access to all keys for the root role, regardless of its grants',
    matches: ({ call, request, older, newer, newerFamily }) =>
      newerFamily === 'kvorum' &&
      call === 'RoleGet' &&
      request.role === 'root' &&
      older.status === 0 &&
      isDeepStrictEqual(newer.response?.perm, ALL_KEYS_PERMISSION),
  },
  {
    name: 'root-only calls',
    reason: 'since 3.5.28 and 3.6.9, compaction, alarms and MoveLeader need the root role (GHSA-q8m4-xhhv-38mg)',
    matches: async mismatch =>
      mismatch.newerFamily === 'kvorum' &&
      (ROOT_ONLY_CALLS.includes(mismatch.call) ||
        (mismatch.call === 'Alarm' && mismatch.request.action !== undefined)) &&
      !isAuthError(mismatch.older) &&
      isAuthError(mismatch.newer) &&
      hasSameStatus(mismatch.newer, await mismatch.send('UserGet', UNKNOWN_USER)),
  },
  {
    name: 'calls that need authentication',
    reason:
      'since 3.5.28 and 3.6.9, these calls need an authenticated user (GHSA-q8m4-xhhv-38mg); listing the keys of a ' +
      'lease has needed one since 3.5.12',
    matches: async mismatch =>
      (mismatch.newerFamily === 'kvorum'
        ? AUTHENTICATED_CALLS.has(mismatch.call)
        : mismatch.call === 'LeaseTimeToLive') &&
      !isAuthError(mismatch.older) &&
      isAuthError(mismatch.newer) &&
      mismatch.newer.status !== PERMISSION_DENIED &&
      hasSameStatus(mismatch.newer, await mismatch.send('UserGet', UNKNOWN_USER)),
  },
  {
    name: 'root-only Status',
    reason: 'from 3.5.28 to 3.5.30, Status needs the root role; since 3.6.12, every user may call it',
    matches: async mismatch =>
      mismatch.newerFamily === 'kvorum' &&
      mismatch.call === 'Status' &&
      mismatch.older.status === PERMISSION_DENIED &&
      mismatch.newer.status === 0 &&
      (await mismatch.sendAsRoot('Status', {})).status === 0,
  },
  {
    name: 'permissions on the keys of a lease',
    reason:
      'since 3.5.28 and 3.6.9, a keep-alive needs write access to the keys of the lease, and listing its keys or all ' +
      'leases needs read access; 3.5.16 checks only the keys of a single lease, and 3.4.23 checks nothing',
    matches: async mismatch =>
      ['LeaseKeepAlive', 'LeaseTimeToLive', 'LeaseLeases'].includes(mismatch.call) &&
      mismatch.older.status === 0 &&
      isAuthError(mismatch.newer) &&
      (await isAnyPartRejected(mismatch, await keyParts(mismatch))),
  },
  {
    name: 'parts of transactions',
    reason:
      'nested transactions (CVE-2026-33343), and prev_kv and leases in their puts (CVE-2026-44283), need the same ' +
      'permissions as outside a transaction; before 3.5.28 and 3.5.30 they were not checked',
    matches: async mismatch =>
      mismatch.newerFamily === 'kvorum' &&
      mismatch.call === 'Txn' &&
      !isAuthError(mismatch.older) &&
      isAuthError(mismatch.newer) &&
      (await isAnyPartRejected(mismatch, await txnParts(mismatch.request, mismatch))),
  },
  {
    name: 'open-ended watch',
    reason: 'read access to one key used to allow watching all keys from it on (GHSA-xg4h-6gfc-h4m8)',
    matches: async mismatch => {
      const range = mismatch.request.create_request as Message | undefined;
      return (
        mismatch.newerFamily === 'kvorum' &&
        mismatch.call === 'Watch' &&
        mismatch.older.response?.canceled === false &&
        mismatch.newer.response?.canceled === true &&
        isDeepStrictEqual(range?.range_end, RANGE_TO_END) &&
        isAuthError(await mismatch.send('Range', { ...range, limit: 1n }))
      );
    },
  },
  {
    name: 'inverted range',
    reason:
      'in etcd, access to an empty range whose end precedes its start depends on the order in which the permissions ' +
      'were inserted into its interval tree',
    matches: async mismatch => {
      if (mismatch.older.status !== PERMISSION_DENIED && mismatch.older.response?.canceled !== true) return false;
      const rejected: Message[] = [];
      for (const part of await rangeParts(mismatch)) {
        if (isAuthError(await mismatch.send('Txn', { failure: [part] }))) rejected.push(part);
      }
      return rejected.length > 0 && rejected.every(hasEmptyRange);
    },
  },
];

const PERMISSION_DENIED = 7;
const RANGE_TO_END = Buffer.from([0]);
const ALL_KEYS_PERMISSION = [{ permType: 2, key: Buffer.alloc(0), range_end: RANGE_TO_END }];
/** A UserGet request that needs the root role in every release and has no side effects. */
const UNKNOWN_USER = { name: 'no user has this name' };
const ROOT_ONLY_CALLS: readonly CallName[] = ['Compact', 'MoveLeader', 'Downgrade'];
const AUTHENTICATED_CALLS = new Set<CallName>([
  'MemberList',
  'LeaseGrant',
  'LeaseRevoke',
  'LeaseKeepAlive',
  'LeaseTimeToLive',
  'LeaseLeases',
  'Alarm',
  'Status',
]);
const AUTH_ERRORS = [
  ['permission denied', PERMISSION_DENIED],
  ['user name is empty', 3],
  ['invalid auth token', 16],
  ['revision of auth store is old', 3],
] as const;
/** Maps the errors of maintenance calls in older releases to the correct status and message. */
const UNCODED_ERRORS = new Map([
  ...AUTH_ERRORS.map(([text, status]) => [`auth: ${text}`, { status, text: `etcdserver: ${text}` }] as const),
  ['auth: revision in header is old', { status: 3, text: 'etcdserver: revision of auth store is old' }],
]);

/** Returns the name of the known difference that explains a mismatch, or undefined if there is none. */
export async function findKnownDifference(mismatch: Mismatch): Promise<string | undefined> {
  for (const { name, matches } of KNOWN_DIFFERENCES) if (await matches(mismatch)) return name;
  return undefined;
}

function statusOf({ status, text }: Outcome) {
  return { status, text };
}

function hasSameStatus(one: Outcome, other: Outcome): boolean {
  return isDeepStrictEqual(statusOf(one), statusOf(other));
}

function isAuthError({ status, text }: Outcome): boolean {
  return AUTH_ERRORS.some(([message, code]) => status === code && text === `etcdserver: ${message}`);
}

/** Returns true if the older server rejects one of `parts`, sent alone, with the newer server's error. */
async function isAnyPartRejected({ send, newer }: Mismatch, parts: readonly Message[]): Promise<boolean> {
  for (const part of parts) if (hasSameStatus(newer, await send('Txn', { failure: [part] }))) return true;
  return false;
}

/** Returns transaction operations that need the same permissions as a lease call. */
async function keyParts(mismatch: Mismatch): Promise<Message[]> {
  const { call, request } = mismatch;
  if (call === 'LeaseTimeToLive' && request.keys !== true) return [];
  const listed = call === 'LeaseLeases' ? await mismatch.sendAsRoot('LeaseLeases', {}) : undefined;
  const leases = listed === undefined ? [request.ID] : leasesOf(listed).map(({ ID }) => ID);
  const keys: Buffer[] = [];
  for (const ID of leases) keys.push(...(await readLeaseKeys(ID as bigint, mismatch)));
  return keys.map(key => (call === 'LeaseKeepAlive' ? { request_put: { key } } : { request_range: { key } }));
}

function leasesOf({ response }: Outcome): Message[] {
  return (response?.leases ?? []) as Message[];
}

async function readLeaseKeys(ID: bigint, { sendAsRoot }: Mismatch): Promise<Buffer[]> {
  const { response } = await sendAsRoot('LeaseTimeToLive', { ID, keys: true });
  return (response?.keys ?? []) as Buffer[];
}

/** Returns the ranges that a call accesses, as transaction operations. */
async function rangeParts(mismatch: Mismatch): Promise<readonly Message[]> {
  const { call, request } = mismatch;
  if (call === 'Txn') return txnParts(request, mismatch);
  if (call === 'DeleteRange') return [{ request_delete_range: request }];
  const range = call === 'Watch' ? (request.create_request as Message) : request;
  return call === 'Range' || call === 'Watch' ? [{ request_range: rangeOf(range) }] : [];
}

function rangeOf({ key, range_end }: Message): Message {
  return { key, range_end };
}

function hasEmptyRange(operation: Message): boolean {
  const range = (operation.request_range ?? operation.request_delete_range) as Message | undefined;
  const end = range?.range_end as Buffer | undefined;
  if (end === undefined || end.length === 0 || end.equals(RANGE_TO_END)) return false;
  return Buffer.compare(range?.key as Buffer, end) >= 0;
}

/** Flattens a transaction, at any depth, into simple operations that need the same permissions. */
async function txnParts(txn: Message, mismatch: Mismatch): Promise<Message[]> {
  const compares = (txn.compare ?? []) as readonly Message[];
  const operations = [txn.success ?? [], txn.failure ?? []].flat() as readonly Message[];
  const parts = compares.map((compare): Message => ({ request_range: rangeOf(compare) }));
  for (const operation of operations) {
    const { request_txn: nested, request_put: put } = operation as Record<string, Message | undefined>;
    if (nested !== undefined) parts.push(...(await txnParts(nested, mismatch)));
    else parts.push(operation);
    if (put === undefined) continue;
    if (put.prev_kv === true) parts.push({ request_range: { key: put.key } });
    const lease = (put.lease ?? 0n) as bigint;
    if (lease !== 0n) parts.push(...(await readLeaseKeys(lease, mismatch)).map(key => ({ request_put: { key } })));
  }
  return parts;
}
