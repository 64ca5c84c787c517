/**
 * All etcd RPCs by name, with their paths and message types, and a uniform way to call them.
 *
 * Every RPC is sent one message. For a streaming RPC (Watch, Observe, Snapshot), the first response is returned and the
 * call is then canceled. The responses of RangeStream are merged into one RangeResponse.
 */
import type { Outcome } from './differential.js';
import type { GrpcClient } from './grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from './messages.js';
import { HANG_TIMEOUT_MS } from './timeouts.js';

const services = {
  'etcdserverpb.KV': ['Range', 'RangeStream', 'Put', 'DeleteRange', 'Txn', 'Compact'],
  'etcdserverpb.Watch': ['Watch'],
  'etcdserverpb.Lease': ['LeaseGrant', 'LeaseRevoke', 'LeaseKeepAlive', 'LeaseTimeToLive', 'LeaseLeases'],
  'etcdserverpb.Cluster': ['MemberAdd', 'MemberRemove', 'MemberUpdate', 'MemberList', 'MemberPromote'],
  'etcdserverpb.Maintenance': [
    'Alarm',
    'Status',
    'Defragment',
    'Hash',
    'HashKV',
    'Snapshot',
    'MoveLeader',
    'Downgrade',
  ],
  'etcdserverpb.Auth': [
    'AuthEnable',
    'AuthDisable',
    'AuthStatus',
    'Authenticate',
    'UserAdd',
    'UserGet',
    'UserList',
    'UserDelete',
    'UserChangePassword',
    'UserGrantRole',
    'UserRevokeRole',
    'RoleAdd',
    'RoleGet',
    'RoleList',
    'RoleDelete',
    'RoleGrantPermission',
    'RoleRevokePermission',
  ],
  'v3lockpb.Lock': ['Lock', 'Unlock'],
  'v3electionpb.Election': ['Campaign', 'Proclaim', 'Leader', 'Observe', 'Resign'],
} as const;

export type CallName = (typeof services)[keyof typeof services][number];

interface Call {
  readonly path: string;
  readonly request: string;
  readonly response: string;
  /** Whether the server streams responses. */
  readonly isStreaming: boolean;
}

/** RPCs whose message types are not named after them. */
const MESSAGE_NAMES: Partial<Record<CallName, string>> = {
  Compact: 'Compaction',
  Observe: 'Leader',
  RangeStream: 'Range',
};

/** Every RPC. Tests use it to check that their tables are complete. */
export const calls: ReadonlyMap<CallName, Call> = new Map(
  Object.entries(services).flatMap(([service, names]) => names.map(name => [name, callOf(service, name)] as const)),
);

export interface AskOptions {
  /** Another encoding of the request. */
  readonly body?: Buffer;
  readonly metadata?: Readonly<Record<string, string>>;
}

/** Calls an RPC with `token`, or anonymously without one. An error status is returned, not thrown. */
export async function ask(
  client: GrpcClient,
  name: CallName,
  request: Message,
  token?: string,
  options: AskOptions = {},
): Promise<Outcome> {
  const call = calls.get(name)!;
  const body = options.body ?? encodeMessage(call.request, request);
  const metadata = { ...options.metadata, ...(token !== undefined && { token }) };
  if (call.isStreaming) return firstResponse(client, call, body, metadata);
  const { grpcStatus, grpcMessage, messages } = await client.unary(call.path, body, {
    metadata,
    deadlineMs: HANG_TIMEOUT_MS,
  });
  const [message] = messages;
  if (grpcStatus === 0 && message === undefined) throw new Error(`${name}: OK without a message`);
  if (grpcStatus !== 0) return { status: grpcStatus, text: grpcMessage, response: undefined };
  const response = name === 'RangeStream' ? mergeChunks(messages) : decodeMessage(call.response, message!);
  return { status: grpcStatus, text: grpcMessage, response };
}

/** Returns the last chunk with the keys of all, and the number of keys in each. */
function mergeChunks(messages: readonly Uint8Array[]): Message {
  const chunks = messages.map(message => decodeMessage('RangeStreamResponse', message).range_response as Message);
  const kvs = chunks.map(chunk => chunk.kvs as Message[]);
  return { ...chunks.at(-1), kvs: kvs.flat(), chunkLengths: kvs.map(({ length }) => length) };
}

async function firstResponse(client: GrpcClient, call: Call, body: Buffer, metadata: Record<string, string>) {
  const stream = client.stream(call.path, { metadata });
  const timer = setTimeout(() => stream.cancel(), HANG_TIMEOUT_MS);
  stream.send(body);
  if (call.response !== 'WatchResponse') stream.halfClose();
  const { done, value } = await stream.next();
  stream.cancel();
  clearTimeout(timer);
  if (done !== true) return { status: 0, text: '', response: decodeMessage(call.response, value) };
  const { grpcStatus, grpcMessage } = await stream.status;
  return { status: grpcStatus, text: grpcMessage, response: undefined };
}

function callOf(service: string, name: CallName): Call {
  const messages = MESSAGE_NAMES[name] ?? (/^(User|Role)/.test(name) ? `Auth${name}` : name);
  return {
    path: `/${service}/${name}`,
    request: `${messages}Request`,
    response: `${messages}Response`,
    isStreaming: name === 'Watch' || name === 'Observe' || name === 'Snapshot',
  };
}
