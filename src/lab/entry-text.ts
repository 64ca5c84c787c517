/** Summarizes a log entry in one line: the request's field name in etcd's InternalRaftRequest, and its arguments. */
import { utf8Decode } from '../base/bytes.js';
import { ProtoReader } from '../base/proto.js';
import type { LogEntry } from '../transport/control.js';
import { InternalField } from '../wire/internal.js';
import { decode } from '../wire/schema.js';

const VALUE_LENGTH_MAX = 80;

interface EntryText {
  readonly type: string;
  readonly text: string;
}

export function describeEntry({ type, data }: LogEntry): EntryText {
  if (type !== 0) return { type: 'conf_change', text: 'membership change' };
  if (data.length === 0) return { type: 'empty', text: 'no-op entry of a new leader' };
  try {
    return describeRequest(decode('etcdserverpb.InternalRaftRequest', Buffer.from(data)));
  } catch {
    return describeTruncated(data);
  }
}

type Request = ReturnType<typeof decode<'etcdserverpb.InternalRaftRequest'>>;

function describeRequest({ ID, header, ...request }: Request): EntryText {
  const type = Object.entries(request).find(([, value]) => value !== undefined)?.[0] ?? 'empty';
  return { type, text: describeArguments(request) };
}

function describeArguments(request: Omit<Request, 'ID' | 'header'>): string {
  const { put, delete_range: deletion, txn, lease_grant: grant, lease_revoke: revocation, compaction } = request;
  if (put !== undefined) return `${formatBytes(put.key)} = ${formatBytes(put.value)}`;
  if (deletion !== undefined) return formatBytes(deletion.key) + (deletion.range_end.length > 0 ? ' …' : '');
  if (txn !== undefined) {
    return `${txn.compare.length} compare, ${txn.success.length} then, ${txn.failure.length} else`;
  }
  if (grant !== undefined) return `${grant.ID.toString(16)}, ${grant.TTL} s`;
  if (revocation !== undefined) return revocation.ID.toString(16);
  if (compaction !== undefined) return `up to revision ${compaction.revision}`;
  const { cluster_member_attr_set: attributes, cluster_version_set: version } = request;
  if (attributes !== undefined) return attributes.member_attributes?.name ?? '';
  return version?.ver ?? describeAuthRequest(request);
}

/** Returns the user and role that an auth request names. Passwords and permissions are omitted. */
function describeAuthRequest(request: object): string {
  const { user, name, role } = Object.values(request).find(value => value !== undefined) ?? {};
  return [user ?? name, role].filter(word => typeof word === 'string').join(', ');
}

/** Describes a large entry, of which only a prefix is available. For a put, that prefix includes the key. */
function describeTruncated(data: Uint8Array): EntryText {
  const request = readField(data, 0);
  if (request.field !== InternalField.Put)
    return { type: request.field === InternalField.Txn ? 'txn' : 'large', text: '' };
  const key = readField(data, request.from);
  const value = readField(data, key.to);
  return { type: 'put', text: `${formatBytes(data.subarray(key.from, key.to))} = ${value.to - value.from} bytes` };
}

/** Returns the number and byte range of the field at offset `at`. The range may extend past the end of `data`. */
function readField(
  data: Uint8Array,
  at: number,
): { readonly field: number; readonly from: number; readonly to: number } {
  const reader = new ProtoReader(data, Math.min(at, data.length));
  if (!reader.more()) return { field: 0, from: at, to: at };
  const field = reader.tag() >>> 3;
  reader.varint();
  return { field, from: reader.offset, to: reader.offset + reader.lowHalf };
}

function formatBytes(bytes: Uint8Array): string {
  const text = utf8Decode(bytes) ?? `${bytes.length} bytes`;
  return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}…` : text;
}
