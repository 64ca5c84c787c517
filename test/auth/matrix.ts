/**
 * The inputs of the permission matrix: users with every kind of permission, keys, and the calls to make.
 *
 *   users   root; another user with the root role; permissions on a key, a range, a prefix, an open-ended range,
 *           adjacent ranges, or nothing; users whose token predates a revoked or deleted role, their deletion or a
 *           password change
 *   ranges  inside a permission, across its bounds, exactly equal to it, all keys
 *   probes  every call of the API; calls on keys once per range
 *
 * The data is identical on every server: lease ids are fixed, so all revisions are equal too.
 */

import { freePorts } from '../../src/host/endpoint/ports.js';
import type { CallName } from '../support/calls.js';
import type { Outcome } from '../support/differential.js';
import type { Message } from '../support/messages.js';
import type { Request, ServerGroup } from './server-group.js';

const PERMISSION = { read: 0, write: 1, readWrite: 2 } as const;
const RANGE_TO_END = bytes('\0');

/** The permissions of each role: type, key and range end (none for a single key). */
const ROLES: Readonly<Record<string, readonly (readonly [number, string, string?])[]>> = {
  reads: [
    [PERMISSION.read, 'exact'],
    [PERMISSION.read, 'm/b', 'm/h'],
  ],
  writes: [
    [PERMISSION.write, 'exact'],
    [PERMISSION.write, 'm/b', 'm/h'],
  ],
  both: [
    [PERMISSION.readWrite, 'exact'],
    [PERMISSION.readWrite, 'm/b', 'm/h'],
  ],
  prefixed: [[PERMISSION.readWrite, 'p/', 'p0']],
  onwards: [[PERMISSION.readWrite, 't', '\0']],
  everything: [[PERMISSION.readWrite, '\0', '\0']],
  left: [[PERMISSION.readWrite, 'm/b', 'm/e']],
  right: [[PERMISSION.readWrite, 'm/e', 'm/h']],
  // Can read more than it can write. Granting a key again with another type replaces the first grant.
  partly: [
    [PERMISSION.read, 'm/b', 'm/h'],
    [PERMISSION.write, 'm/d', 'm/f'],
    [PERMISSION.write, 'exact'],
    [PERMISSION.read, 'exact'],
  ],
  // Adjacent single keys, and a range that ends at a granted key.
  points: [
    [PERMISSION.readWrite, 'm/c'],
    [PERMISSION.readWrite, 'm/c\0'],
    [PERMISSION.readWrite, 'm/c\0\0', 'm/d'],
    [PERMISSION.readWrite, 'm/d'],
  ],
};

/** The roles of each user. A user's password is its name. */
export const USERS: Readonly<Record<string, readonly string[]>> = {
  root: ['root'],
  deputy: ['root'],
  reader: ['reads'],
  writer: ['writes'],
  both: ['both'],
  prefix: ['prefixed'],
  fromKey: ['onwards'],
  all: ['everything'],
  adjacent: ['left', 'right'],
  points: ['points'],
  partly: ['partly'],
  collector: ['reads', 'writes', 'prefixed', 'onwards'],
  nothing: [],
};

/** The identities of the matrix and their setup. Those that use `afterLogin` have a token from before a change. */
export const ACTORS: Readonly<Record<string, (servers: ServerGroup) => Promise<unknown>>> = {
  ...Object.fromEntries(Object.keys(USERS).map(name => [name, (servers: ServerGroup) => servers.login(name)])),
  nobody: async () => {},
  'bad token': async servers => servers.setTokens('bad token', 'XXXXXXXXXXXXXXXX.7'),
  'token of no form': async servers => servers.setTokens('token of no form', 'no token at all'),
  deleted: servers => afterLogin(servers, 'deleted', [['UserDelete', { name: 'deleted' }]]),
  'new password': servers =>
    afterLogin(servers, 'new password', [['UserChangePassword', { name: 'new password', password: 'other' }]]),
  'role revoked': servers =>
    afterLogin(servers, 'role revoked', [['UserRevokeRole', { name: 'role revoked', role: 'both' }]]),
  'role granted': servers =>
    afterLogin(servers, 'role granted', [['UserGrantRole', { user: 'role granted', role: 'prefixed' }]]),
  'role deleted': servers => afterLogin(servers, 'role deleted', [['RoleDelete', { role: 'own of role deleted' }]]),
  'permission revoked': servers =>
    afterLogin(servers, 'permission revoked', [
      ['RoleRevokePermission', { role: 'own of permission revoked', key: bytes('exact') }],
    ]),
  'was root': servers => afterLogin(servers, 'was root', [['UserRevokeRole', { name: 'was root', role: 'root' }]]),
};

async function afterLogin(servers: ServerGroup, name: string, changes: readonly (readonly [CallName, Message])[]) {
  await servers.send('root', 'UserAdd', { name, password: name });
  const own = `own of ${name}`;
  await servers.send('root', 'RoleAdd', { name: own });
  await servers.send('root', 'RoleGrantPermission', { name: own, perm: grant([PERMISSION.readWrite, 'exact']) });
  for (const role of ['both', own]) await servers.send('root', 'UserGrantRole', { user: name, role });
  if (name === 'was root') await servers.send('root', 'UserGrantRole', { user: name, role: 'root' });
  await servers.login(name);
  for (const [call, request] of changes) await servers.send('root', call, request);
}

/** Creates the users and roles. Auth must be disabled. */
export async function createUsersAndRoles(servers: ServerGroup): Promise<void> {
  for (const [role, grants] of Object.entries(ROLES)) {
    await servers.send('', 'RoleAdd', { name: role });
    for (const one of grants) await servers.send('', 'RoleGrantPermission', { name: role, perm: grant(one) });
  }
  for (const [user, granted] of Object.entries(USERS)) {
    await servers.send('', 'UserAdd', { name: user, password: user });
    for (const role of granted) await servers.send('', 'UserGrantRole', { user, role });
  }
  await servers.send('', 'UserAdd', { name: 'without password', options: { no_password: true } });
  await servers.send('', 'UserGrantRole', { user: 'without password', role: 'everything' });
}

const LEASES = { foreign: 0x7001n, exact: 0x7002n, free: 0x7003n, several: 0x7004n };
/** A dedicated lease for each lock and election name, because using a lease needs permission on its keys. */
const ELECTIONS: Readonly<Record<string, bigint>> = { exact: 0x7011n, 'p/election': 0x7012n, 'u/election': 0x7013n };
const KEYS: readonly (readonly [string, bigint?])[] = [
  ['exact', LEASES.exact],
  ['foreign', LEASES.foreign],
  ['m/a'],
  ['m/b'],
  ['m/c'],
  ['m/e'],
  ['m/h'],
  ['p/x'],
  ['p/y', LEASES.several],
  ['t'],
  ['u', LEASES.several],
  ['z'],
];

/** The leader keys of the elections that root has won, by election name and server. */
type LeaderKeys = ReadonlyMap<string, readonly Message[]>;

/** Resets the keys, leases and elections, whatever the previous actor has changed. */
export async function resetData(servers: ServerGroup): Promise<LeaderKeys> {
  await servers.send('root', 'DeleteRange', { key: RANGE_TO_END, range_end: RANGE_TO_END });
  for (const ID of [...Object.values(LEASES), ...Object.values(ELECTIONS)]) {
    await servers.send('root', 'LeaseRevoke', { ID });
    await servers.send('root', 'LeaseGrant', { ID, TTL: 9000n });
  }
  for (const [key, lease = 0n] of KEYS) {
    await servers.send('root', 'Put', { key: bytes(key), value: bytes(`of ${key}`), lease });
  }
  const leaderKeys = new Map<string, readonly Message[]>();
  for (const [name, lease] of Object.entries(ELECTIONS)) {
    const campaign = { name: bytes(name), lease, value: bytes('root') };
    const outcomes: Outcome[] = await servers.send('root', 'Campaign', campaign);
    leaderKeys.set(
      name,
      outcomes.map(({ response }) => response?.leader as Message),
    );
  }
  return leaderKeys;
}

/** The ranges to probe, as key and range end. */
const RANGES: readonly (readonly [string, string?])[] = [
  ['exact'],
  ['exact', 'exact\0'],
  ['m/c'],
  ['m/c', 'm/e'],
  ['m/c', 'm/d\0'],
  ['m/d', 'm/f'],
  ['m/b', 'm/h'],
  ['m/a', 'm/c'],
  ['m/f', 'm/h\0'],
  ['exact', '\0'],
  ['m/e', '\0'],
  ['p/', 'p0'],
  ['p/x'],
  ['p', 'q'],
  ['t', '\0'],
  ['s', '\0'],
  ['u', '\0'],
  ['z', 'a'],
  ['foreign'],
  ['\0', '\0'],
];

export type Probe = readonly [CallName, Request];

/** Actors whose results depend only on their token or the root role, so a few ranges are enough. */
const RANGE_INDEPENDENT_ACTORS = ['deputy', 'bad token', 'token of no form', 'deleted', 'new password'];
const SAMPLE_RANGES = 3;
/** The other actors probe one in this many ranges. The seed decides which, so the soak covers all. */
const RANGE_STRIDE = 3;

/** Returns all calls that an actor makes, in order. */
export function probesFor(actor: string, leaderKeys: LeaderKeys, seed: number): Probe[] {
  const offset = seed + Object.keys(ACTORS).indexOf(actor);
  const ranges = RANGE_INDEPENDENT_ACTORS.includes(actor)
    ? RANGES.slice(0, SAMPLE_RANGES)
    : RANGES.filter((_, at) => (at + offset) % RANGE_STRIDE === 0);
  return [
    ...Object.entries(ELECTIONS).flatMap(([name, lease]) => coordinationProbes(name, lease, leaderKeys)),
    ...ranges.flatMap(range => [...readProbes(range), ...writeProbes(range)]),
    ...LEASE_PROBES,
    ...SERVER_PROBES,
    ...AUTH_PROBES,
  ];
}

function readProbes([from, end]: readonly [string, string?]): Probe[] {
  const range = { key: bytes(from), ...(end === undefined ? {} : { range_end: bytes(end) }) };
  const compare = { ...range, target: 0, result: 1, version: 9n };
  const other = { request_range: { key: bytes('exact') } };
  return [
    ['Range', range],
    ['RangeStream', range],
    ['Range', { ...range, serializable: true, count_only: true }],
    ['Range', { ...range, revision: 1n << 40n }],
    ['Watch', { create_request: range }],
    ['Txn', { success: [{ request_range: { ...range, serializable: true } }] }],
    ['Txn', { compare: [compare] }],
    // The branch that is not taken is checked too, including nested transactions.
    ['Txn', { success: [other], failure: [{ request_range: range }] }],
    ['Txn', { success: [{ request_txn: { failure: [{ request_range: range }] } }] }],
    ['Txn', { success: [{ request_txn: { compare: [compare], success: [{ request_range: range }] } }] }],
  ];
}

function writeProbes([from, end]: readonly [string, string?]): Probe[] {
  const key = bytes(from);
  const range = { key, ...(end === undefined ? {} : { range_end: bytes(end) }) };
  const value = bytes('by whom it was allowed');
  const deleted = [{ request_delete_range: range }];
  const deletes: Probe[] = [
    ['DeleteRange', range],
    ['DeleteRange', { ...range, prev_kv: true }],
    ['Txn', { success: deleted }],
    ['Txn', { success: [{ request_delete_range: { ...range, prev_kv: true } }] }],
  ];
  if (end !== undefined) return deletes;
  return [
    ['Put', { key, value }],
    ['Put', { key, value, prev_kv: true }],
    ['Put', { key, value, lease: LEASES.foreign }],
    ['Put', { key, value, lease: LEASES.exact }],
    ['Put', { key, value, lease: LEASES.free }],
    ['Put', { key, value, lease: 0x7fffn }],
    ['Put', { key, ignore_value: true }],
    ['Put', { key, value, ignore_lease: true }],
    ['Txn', { success: [{ request_put: { key, value } }] }],
    // A branch that does not run needs its permissions too.
    ['Txn', { failure: [{ request_put: { key, value, prev_kv: true } }] }],
    ['Txn', { failure: [{ request_put: { key, value, lease: LEASES.foreign } }] }],
    ['Txn', { failure: [{ request_put: { key, value, lease: LEASES.free } }] }],
    ['Txn', { success: [{ request_txn: { failure: [{ request_put: { key, value } }] } }] }],
    ['Txn', { failure: [{ request_txn: { success: [{ request_put: { key, value, prev_kv: true } }] } }] }],
    ['Txn', { failure: [{ request_txn: { success: [{ request_txn: { failure: deleted } }] } }] }],
    ...deletes,
  ];
}

const LEASE_PROBES: readonly Probe[] = [
  ...[...Object.values(LEASES), 0x7fffn].flatMap((ID): Probe[] => [
    ['LeaseTimeToLive', { ID }],
    ['LeaseTimeToLive', { ID, keys: true }],
    ['LeaseKeepAlive', { ID }],
  ]),
  ['LeaseLeases', {}],
  ['LeaseGrant', { ID: 0x7006n, TTL: 9000n }],
  ['LeaseRevoke', { ID: 0x7006n }],
  ['LeaseRevoke', { ID: 0x7fffn }],
  ...Object.values(LEASES).map((ID): Probe => ['LeaseRevoke', { ID }]),
];

function coordinationProbes(name: string, lease: bigint, leaderKeys: LeaderKeys): Probe[] {
  const lock = bytes(`${name}/lock`);
  const election = bytes(`${name}/other`);
  const leader = (server: number): Message => leaderKeys.get(name)?.[server] ?? {};
  const own = { name: election, key: bytes(`${name}/other/${lease.toString(16)}`), rev: 1n, lease };
  return [
    ['Lock', { name: lock, lease }],
    ['Unlock', { key: bytes(`${name}/lock/${lease.toString(16)}`) }],
    ['Campaign', { name: election, lease, value: bytes('me') }],
    ['Proclaim', { leader: own, value: bytes('still me') }],
    ['Resign', { leader: own }],
    ['Leader', { name: bytes(name) }],
    ['Observe', { name: bytes(name) }],
    ['Proclaim', server => ({ leader: leader(server), value: bytes('I') })],
    ['Leader', { name: bytes(`${name}/nobody`) }],
    ['Resign', server => ({ leader: leader(server) })],
  ];
}

const PEER_URL = `http://127.0.0.1:${(await freePorts(1))[0]}`;
const SERVER_PROBES: readonly Probe[] = [
  ['MemberList', {}],
  ['MemberList', { linearizable: true }],
  ['MemberRemove', { ID: 7n }],
  ['MemberUpdate', { ID: 7n, peerURLs: [PEER_URL] }],
  ['MemberPromote', { ID: 7n }],
  ['MemberAdd', { peerURLs: ['not a URL'] }],
  ['Alarm', {}],
  ['Alarm', { action: 2, alarm: 1 }],
  ['Status', {}],
  ['Hash', {}],
  ['HashKV', {}],
  ['Snapshot', {}],
  ['MoveLeader', { targetID: 7n }],
  ['Downgrade', { action: 0, version: 'none' }],
  ['Compact', { revision: 1n << 40n }],
];

/** The second one fails for root too. */
export const COMPACTION_PROBES: readonly Probe[] = [
  ['Compact', { revision: 2n }],
  ['Compact', { revision: 2n }],
];

/** Not sent by root users, for whom they would add a member that never starts, or rewrite the store. */
export const DISRUPTIVE_PROBES: readonly Probe[] = [
  ['MemberAdd', { peerURLs: [PEER_URL], isLearner: true }],
  ['Defragment', {}],
];

const AUTH_PROBES: readonly Probe[] = [
  ['AuthStatus', {}],
  ['UserList', {}],
  ['RoleList', {}],
  ...['root', 'reader', 'adjacent', 'nothing', 'deleted', 'no such user'].map((name): Probe => ['UserGet', { name }]),
  ...['reads', 'both', 'left', 'right', 'partly', 'root', 'no such role'].map((role): Probe => ['RoleGet', { role }]),
  ['UserAdd', { name: 'fresh', password: 'fresh' }],
  ['UserAdd', { name: 'fresh', password: 'fresh' }],
  ['UserAdd', { name: '', password: 'fresh' }],
  ['UserGrantRole', { user: 'fresh', role: 'reads' }],
  ['UserGrantRole', { user: 'fresh', role: 'no such role' }],
  ['UserGrantRole', { user: 'no such user', role: 'reads' }],
  ['UserRevokeRole', { name: 'fresh', role: 'reads' }],
  ['UserRevokeRole', { name: 'fresh', role: 'reads' }],
  ['UserRevokeRole', { name: 'root', role: 'root' }],
  ['UserChangePassword', { name: 'fresh', password: 'stale' }],
  ['UserChangePassword', { name: 'no such user', password: 'stale' }],
  ['Authenticate', { name: 'fresh', password: 'fresh' }],
  ['Authenticate', { name: 'without password', password: '' }],
  ['Authenticate', { name: 'without password', password: 'x' }],
  ['Authenticate', { name: 'no such user', password: 'x' }],
  ['Authenticate', {}],
  ['UserDelete', { name: 'fresh' }],
  ['UserDelete', { name: 'fresh' }],
  ['UserDelete', { name: 'root' }],
  ['RoleAdd', { name: 'new' }],
  ['RoleAdd', { name: 'new' }],
  ['RoleAdd', { name: '' }],
  ['RoleGrantPermission', { name: 'new', perm: grant([PERMISSION.read, 'k', 'l']) }],
  ['RoleGrantPermission', { name: 'new', perm: grant([PERMISSION.read, 'l', 'k']) }],
  ['RoleGrantPermission', { name: 'no such role', perm: grant([PERMISSION.read, 'k']) }],
  ['RoleRevokePermission', { role: 'new', key: bytes('k') }],
  ['RoleRevokePermission', { role: 'new', key: bytes('k'), range_end: bytes('l') }],
  ['RoleDelete', { role: 'new' }],
  ['RoleDelete', { role: 'new' }],
  ['RoleDelete', { role: 'root' }],
  ['AuthEnable', {}],
];

function grant([permType, key, end]: readonly [number, string, string?]): Message {
  return { permType, key: bytes(key), ...(end === undefined ? {} : { range_end: bytes(end) }) };
}

function bytes(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
