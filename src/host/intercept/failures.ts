/** Which methods etcd can fail with which of the injectable errors, and the status that the client then receives. */
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import type { InjectedError, RequestMethod } from './types.js';

/** One bit for each error, so that the errors that a request can have are one number. */
export const ERROR_BITS: Readonly<Record<InjectedError, number>> = {
  timeout: 1,
  'leader-changed': 2,
  'no-leader': 4,
  'too-many-requests': 8,
  'no-space': 16,
  'invalid-token': 32,
  compacted: 64,
  disconnect: 128,
};

const TRANSPORT = ERROR_BITS['no-leader'] | ERROR_BITS.disconnect;
const LOCAL = TRANSPORT | ERROR_BITS['invalid-token'];
const FORWARDED = LOCAL | ERROR_BITS.timeout;
const READ = FORWARDED | ERROR_BITS['leader-changed'];
const WRITE = FORWARDED | ERROR_BITS['too-many-requests'];
const PUT = WRITE | ERROR_BITS['no-space'];
const HISTORY = ERROR_BITS.compacted;

/** The errors of each kind of request. `history` is added if the request refers to an earlier revision. */
export const ERRORS = { transport: TRANSPORT, local: LOCAL, read: READ, write: WRITE, put: PUT, history: HISTORY };

/** The errors that some request of each method can have. */
export const METHOD_ERRORS: Readonly<Record<RequestMethod, number>> = {
  Range: READ | HISTORY,
  RangeStream: READ | HISTORY,
  Put: PUT,
  DeleteRange: WRITE,
  Txn: READ | PUT | HISTORY,
  Compact: WRITE | HISTORY,
  Watch: LOCAL | HISTORY,
  LeaseGrant: PUT,
  LeaseRevoke: WRITE,
  LeaseKeepAlive: FORWARDED,
  LeaseTimeToLive: READ,
  LeaseLeases: LOCAL,
  MemberAdd: FORWARDED,
  MemberRemove: FORWARDED,
  MemberUpdate: FORWARDED,
  MemberList: READ,
  MemberPromote: FORWARDED,
  Alarm: WRITE,
  Status: LOCAL,
  Defragment: LOCAL,
  Hash: LOCAL,
  HashKV: LOCAL | HISTORY,
  Snapshot: LOCAL,
  MoveLeader: LOCAL,
  Downgrade: READ | WRITE,
  AuthEnable: WRITE,
  AuthDisable: WRITE,
  AuthStatus: WRITE,
  Authenticate: (READ | WRITE) & ~ERROR_BITS['invalid-token'],
  UserAdd: WRITE,
  UserGet: WRITE,
  UserList: WRITE,
  UserDelete: WRITE,
  UserChangePassword: WRITE,
  UserGrantRole: WRITE,
  UserRevokeRole: WRITE,
  RoleAdd: WRITE,
  RoleGet: WRITE,
  RoleList: WRITE,
  RoleDelete: WRITE,
  RoleGrantPermission: WRITE,
  RoleRevokePermission: WRITE,
  Lock: READ | PUT,
  Unlock: WRITE,
  Campaign: READ | PUT,
  Proclaim: PUT,
  Leader: READ,
  Observe: TRANSPORT,
  Resign: WRITE,
};

/**
 * The errors that can follow the execution of a request. etcd applies the put that exceeds its quota, and then fails it.
 */
export const ERRORS_AFTER: readonly InjectedError[] = ['timeout', 'leader-changed', 'no-space', 'disconnect'];

/** Methods with a stream of responses to one request. They have no single moment after the execution. */
export const SERVER_STREAMS: ReadonlySet<RequestMethod> = new Set(['RangeStream', 'Snapshot', 'Observe']);

const CONCURRENCY_METHODS = ['Lock', 'Unlock', 'Campaign', 'Proclaim', 'Leader', 'Observe', 'Resign'] as const;

/** Returns whether a method belongs to the Lock or the Election service. */
export function isConcurrencyMethod(method: RequestMethod): boolean {
  return CONCURRENCY_METHODS.some(name => name === method);
}

/** Methods whose requests name keys. */
export const KEY_METHODS: ReadonlySet<RequestMethod> = new Set([
  'Range',
  'RangeStream',
  'Put',
  'DeleteRange',
  'Txn',
  'Watch',
  ...CONCURRENCY_METHODS,
]);

/** What a trace records for `disconnect`, and what an in-process client receives in place of a closed connection. */
export const DISCONNECTED: ErrorStatus = { grpcCode: GrpcCode.Unavailable, message: 'kvorum: connection closed' };

const STATUSES: Readonly<Record<InjectedError, ErrorStatus>> = {
  timeout: etcdError(EtcdErrorCode.Timeout),
  'leader-changed': etcdError(EtcdErrorCode.LeaderChanged),
  'no-leader': etcdError(EtcdErrorCode.NoLeader),
  'too-many-requests': etcdError(EtcdErrorCode.RequestTooManyRequests),
  'no-space': etcdError(EtcdErrorCode.NoSpace),
  'invalid-token': etcdError(EtcdErrorCode.InvalidAuthToken),
  compacted: etcdError(EtcdErrorCode.Compacted),
  disconnect: DISCONNECTED,
};

/** Returns the status for an error. In etcd, the errors of the inner calls of locks and elections lose their code. */
export function injectedStatus(error: InjectedError, method: RequestMethod): ErrorStatus {
  const status = STATUSES[error];
  const isInner = (ERROR_BITS[error] & TRANSPORT) === 0 && isConcurrencyMethod(method);
  return isInner ? { grpcCode: GrpcCode.Unknown, message: status.message } : status;
}
