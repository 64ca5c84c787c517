/** The record of a request trace, and its one text form, which the command and the fixtures share. */
import { isOpenEnded } from './bytes.js';
import { escapeBytes, escapeLine } from './escape.js';
import { plural } from './prose.js';

/** The name of a method of etcd's gRPC API. */
export type RequestMethod =
  | 'Range'
  | 'RangeStream'
  | 'Put'
  | 'DeleteRange'
  | 'Txn'
  | 'Compact'
  | 'Watch'
  | `Lease${'Grant' | 'Revoke' | 'KeepAlive' | 'TimeToLive' | 'Leases'}`
  | `Member${'Add' | 'Remove' | 'Update' | 'List' | 'Promote'}`
  | 'Alarm'
  | 'Status'
  | 'Defragment'
  | 'Hash'
  | 'HashKV'
  | 'Snapshot'
  | 'MoveLeader'
  | 'Downgrade'
  | `Auth${'Enable' | 'Disable' | 'Status'}`
  | 'Authenticate'
  | `User${'Add' | 'Get' | 'List' | 'Delete' | 'ChangePassword' | 'GrantRole' | 'RevokeRole'}`
  | `Role${'Add' | 'Get' | 'List' | 'Delete' | 'GrantPermission' | 'RevokePermission'}`
  | 'Lock'
  | 'Unlock'
  | 'Campaign'
  | 'Proclaim'
  | 'Leader'
  | 'Observe'
  | 'Resign';

/** A key, or a range of keys, that a request names or that a watch event reports. */
export interface RequestKey {
  /** What happens to the key. A transaction lists the operations of both branches. */
  readonly operation: 'get' | 'put' | 'delete' | 'compare' | 'watch';
  /** The key, or the first key of the range. */
  readonly key: Uint8Array;
  /** As in etcd's API: empty for a single key, a zero byte for no upper bound, or else the key after the range. */
  readonly rangeEnd: Uint8Array;
}

/** A request, a watch event or a lease keep-alive. It never contains a value, a password or a token. */
export interface RequestInfo {
  /** `'event'` for what a watch delivers, `'keep-alive'` for the renewal of a lease, and otherwise `'request'`. */
  readonly kind: 'request' | 'event' | 'keep-alive';
  /** The gRPC method. */
  readonly method: RequestMethod;
  /** The first of {@link RequestInfo.keys} as text. Control characters and invalid UTF-8 are escaped, as in `\x1b`. */
  readonly key: string | undefined;
  /** Every key and range as bytes, including those of nested transactions. */
  readonly keys: readonly RequestKey[];
  /** The hexadecimal id of the lease that is granted, renewed, queried, revoked, or attached to a key. */
  readonly lease: string | undefined;
  /**
   * The address of the client's end of its connection, such as `127.0.0.1:51234`, also behind a proxy. It is `unix` for
   * a unix socket, and undefined for a client without a connection, such as `cluster.client()`.
   */
  readonly client: string | undefined;
  /**
   * The `name` that the client has passed to `connect()`, escaped like {@link RequestInfo.key}; undefined without one. The
   * server does not verify it.
   */
  readonly clientName?: string | undefined;
  /** The name of the proxy that the client uses; undefined if it connects directly. */
  readonly proxy: string | undefined;
  /** The user of the client's token or certificate; undefined for an anonymous client and for `cluster.client()`. */
  readonly user: string | undefined;
  /** The name of the member that was called. */
  readonly member: string;
  /** When the request or event reached the endpoint, in milliseconds since 1970 on the real clock. */
  readonly startMs: number;
}

/** A finished request, or a delivered watch event or keep-alive, as `cluster.trace()` records it. */
export interface TraceRecord extends RequestInfo {
  /**
   * The gRPC status code that the client received: a `GrpcCode`, 0 for success. A keep-alive whose response has a TTL of
   * 0 is recorded as etcd's clients report it: as NotFound, with the error `etcdserver: requested lease not found`,
   * unless its own client's revocation has overtaken it.
   */
  readonly code: number;
  /** The error text that the client received; undefined for success. */
  readonly error: string | undefined;
  /**
   * The store's revision after the request, or the revision of an event. A request that has both a revision and an error
   * was executed, but its client did not learn that.
   */
  readonly revision: number | undefined;
  /** Whether the comparisons of a transaction held; undefined for other requests. */
  readonly succeeded: boolean | undefined;
  /** The limit of a range; undefined without one. For a transaction, that of its first range with a limit or a sort. */
  readonly limit: number | undefined;
  /** The field by which that range is sorted; undefined for the default, which is ascending by key. */
  readonly sortBy: 'key' | 'version' | 'createRevision' | 'modRevision' | 'value' | undefined;
  /** Whether that range is sorted in descending order; undefined without {@link TraceRecord.sortBy}. */
  readonly descending: boolean | undefined;
  /** The size of the encoded request; undefined for a watch or a keep-alive. */
  readonly requestBytes: number | undefined;
  /** The size of the encoded response; undefined without one, and for a watch or a keep-alive. */
  readonly responseBytes: number | undefined;
  /**
   * The number of keys in the ranges that were read, including those beyond a limit. Undefined without a response, and
   * for methods other than `Range`, `RangeStream` and `Txn`.
   */
  readonly keysRead: number | undefined;
  /** The number of keys that those ranges have returned; undefined without {@link TraceRecord.keysRead}. */
  readonly keysReturned: number | undefined;
  /** The time until the response, including what a rule added. */
  readonly durationMs: number;
  /** The id of the rule that fired; undefined if none did. */
  readonly rule: number | undefined;
  /** What that rule does, such as `timeout after`, `hold` or `delay 200 ms`. */
  readonly fault: string | undefined;
}

/** A request that has no response yet. */
export type PendingRequest = Omit<TraceRecord, 'code' | 'error'>;

/** The calls that stay open by design, so that their duration and their cancellation say nothing. */
export const LONG_CALLS: ReadonlySet<string> = new Set<RequestMethod>([
  'Watch',
  'LeaseKeepAlive',
  'Lock',
  'Campaign',
  'Observe',
  'Snapshot',
]);
/** `GrpcCode.Canceled`, which this folder cannot import. */
const CANCELED = 1;

/**
 * Returns whether a call has failed. Canceling is the normal way to end one of the {@link LONG_CALLS}. Any other call that
 * was canceled has failed, because that is how a client's timeout usually reaches the server.
 */
export function isFailure(method: string, code: number): boolean {
  return code !== 0 && !(code === CANCELED && LONG_CALLS.has(method));
}

/** Maximum number of characters of a key or name in a line. */
const TEXT_LENGTH_MAX = 120;
/** Maximum number of keys in a line. */
const KEYS_MAX = 4;

/**
 * Formats a record as one line that is safe to print on a terminal. The line begins with the UTC time of day, or with
 * the seconds since `originMs`.
 *
 *     10:32:09.120 127.0.0.1:51234 worker-1 m2 Put jobs/1 rev 7 201.2 ms [rule 1: delay 200 ms]
 */
export function formatTraceRecord(record: TraceRecord | PendingRequest, originMs?: number): string {
  const { startMs, client, proxy, user, member, lease, revision, succeeded, durationMs, rule, fault } = record;
  const words = [
    originMs === undefined ? new Date(startMs).toISOString().slice(11, 23) : formatSeconds(startMs - originMs),
    record.clientName,
    client,
    proxy,
    user === undefined ? member : `${truncate(user)}@${member}`,
    record.kind === 'event' ? 'Watch event' : record.method,
    formatKeys(record),
    ...formatRead(record),
    lease === undefined ? undefined : `lease ${lease}`,
    succeeded === undefined ? undefined : succeeded ? 'then' : 'else',
    revision === undefined ? undefined : `rev ${revision}`,
    `${durationMs.toFixed(1)} ms`,
    'code' in record ? record.error : 'no response yet',
    rule === undefined ? undefined : `[rule ${rule}: ${fault}]`,
  ];
  return escapeLine(words.filter(word => word !== undefined && word !== '').join(' '));
}

/** Returns `limit 20`, `by modRevision descending` and `(20 of 30,000 keys, 81,234 bytes)`, where they apply. */
function formatRead(record: PendingRequest): (string | undefined)[] {
  const { keys, limit, sortBy, descending, keysRead, keysReturned, responseBytes } = record;
  const hasCounts =
    keysRead !== undefined && keys.some(({ operation, rangeEnd }) => operation === 'get' && rangeEnd.length > 0);
  const returned = keysReturned === keysRead ? '' : `${keysReturned?.toLocaleString('en-US')} of `;
  return [
    limit === undefined ? undefined : `limit ${limit}`,
    sortBy && `by ${sortBy}${descending ? ' descending' : ''}`,
    hasCounts ? `(${returned}${plural(keysRead, 'key')}, ${plural(responseBytes ?? 0, 'byte')})` : undefined,
  ];
}

/** Formats the time at the beginning of a line. */
export function formatSeconds(elapsedMs: number): string {
  return `${(elapsedMs / 1000).toFixed(3)} s`;
}

/** Formats the first keys of a request as one line that is safe to print. */
export function formatKeys({ kind, method, keys }: Pick<RequestInfo, 'kind' | 'method' | 'keys'>): string {
  const namesOperation = method === 'Txn' || kind === 'event';
  const shown = keys.slice(0, KEYS_MAX).map(key => (namesOperation ? `${key.operation} ` : '') + formatRange(key));
  if (keys.length > KEYS_MAX) shown.push(`${keys.length - KEYS_MAX} more`);
  return shown.join(', ');
}

/** Returns `key`, `prefix*`, `from..to` or `from..`. */
export function formatRange({ key, rangeEnd }: RequestKey): string {
  const first = truncate(escapeBytes(key));
  if (rangeEnd.length === 0) return first;
  if (isOpenEnded(rangeEnd)) return isOpenEnded(key) ? '*' : `${first}..`;
  const last = key.length - 1;
  const isPrefix =
    rangeEnd.length === key.length && key.every((byte, at) => rangeEnd[at] === byte + Number(at === last));
  return isPrefix ? `${first}*` : `${first}..${truncate(escapeBytes(rangeEnd))}`;
}

function truncate(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text;
}
