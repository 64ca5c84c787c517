/**
 * Raw gRPC calls for the Maintenance tests. Responses are decoded with the product's schema; errors are short strings.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { ClusterMember } from 'kvorum';
import { METHODS } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';

type Fields = Record<string, unknown>;

/** A gRPC error, with a message such as `9 etcdserver: not leader`. */
class RpcError extends Error {}

/** Connects to one member. The client is closed when the test ends. */
export async function clientFor(context: TestContext, member: ClusterMember): Promise<GrpcClient> {
  const client = await GrpcClient.connect(new URL(member.endpoint).host);
  context.after(() => client.close());
  return client;
}

/** Calls a method such as `Maintenance/Status`. Throws RpcError. The result has the schema's field names. */
export async function call(client: GrpcClient, method: string, request: Fields = {}): Promise<Fields> {
  const info = METHODS.find(({ path }) => path.endsWith(`.${method}`)) ?? assert.fail(`no method ${method}`);
  const body = encode(info.request as 'etcdserverpb.StatusRequest', request as never);
  const { grpcStatus, grpcMessage, messages } = await client.unary(info.path, body, { deadlineMs: HANG_TIMEOUT_MS });
  if (grpcStatus !== 0) throw new RpcError(`${grpcStatus} ${grpcMessage}`);
  return decode(info.response as 'etcdserverpb.StatusResponse', messages[0] ?? assert.fail('no message')) as never;
}

/** Like `call`, but returns the message of an RpcError instead of throwing it. */
export async function outcome(client: GrpcClient, method: string, request: Fields = {}): Promise<unknown> {
  try {
    return await call(client, method, request);
  } catch (error) {
    if (error instanceof RpcError) return error.message;
    throw error;
  }
}

export function idOf(member: ClusterMember): bigint {
  return BigInt(`0x${member.id}`);
}
