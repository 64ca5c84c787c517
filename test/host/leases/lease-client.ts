/**
 * A raw gRPC client of one member for lease tests. Responses and errors are reduced to short comparable values.
 *
 * Times are the test's monotonic milliseconds. A TTL starts no earlier than when its request was sent, so the tests
 * measure from that moment.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { GrpcClient, type GrpcStream } from '../../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';

/** A member reads the clock before it receives requests, so a TTL may be this much shorter on a busy machine. */
export const CLOCK_SLACK_MS = 50;

/** An error response, such as `5 etcdserver: requested lease not found`. */
export class RpcError extends Error {}

export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms));
}

interface LeaseTime {
  readonly ttlSeconds: number;
  readonly grantedSeconds: number;
  readonly keys: readonly string[];
}

/** DELETE events of one revision. */
export interface Deletion {
  readonly revision: number;
  readonly keys: readonly string[];
  readonly seenMs: number;
}

export class LeaseClient {
  readonly grpc: GrpcClient;

  private constructor(grpc: GrpcClient) {
    this.grpc = grpc;
  }

  static async connect(member: ClusterMember): Promise<LeaseClient> {
    return new LeaseClient(await GrpcClient.connect(new URL(member.endpoint).host));
  }

  /** Connects a client that is closed when the test ends. */
  static async connectFor(context: TestContext, member: ClusterMember): Promise<LeaseClient> {
    const client = await LeaseClient.connect(member);
    context.after(() => client.close());
    return client;
  }

  close(): void {
    this.grpc.close();
  }

  async call(path: string, message: string, request: Message, deadlineMs = HANG_TIMEOUT_MS): Promise<Message> {
    const body = encodeMessage(`${message}Request`, request);
    const { grpcStatus, grpcMessage, messages } = await this.grpc.unary(`/etcdserverpb.${path}`, body, { deadlineMs });
    if (grpcStatus !== 0) throw new RpcError(`${grpcStatus} ${grpcMessage}`);
    return decodeMessage(`${message}Response`, messages[0] ?? assert.fail('the response has no message'));
  }

  async grant(ID: bigint, ttlSeconds: number, deadlineMs?: number): Promise<{ id: bigint; ttlSeconds: number }> {
    const request = { ID, TTL: BigInt(ttlSeconds) };
    const granted = await this.call('Lease/LeaseGrant', 'LeaseGrant', request, deadlineMs);
    return { id: granted.ID as bigint, ttlSeconds: Number(granted.TTL) };
  }

  /** Resolves with the revision after it. */
  async revoke(ID: bigint, deadlineMs?: number): Promise<number> {
    return revisionOf(await this.call('Lease/LeaseRevoke', 'LeaseRevoke', { ID }, deadlineMs));
  }

  async timeToLive(ID: bigint, deadlineMs?: number): Promise<LeaseTime> {
    const response = await this.call('Lease/LeaseTimeToLive', 'LeaseTimeToLive', { ID, keys: true }, deadlineMs);
    assert.equal(response.ID, ID);
    const keys = (response.keys as Uint8Array[]).map(String).sort();
    return { ttlSeconds: Number(response.TTL), grantedSeconds: Number(response.grantedTTL), keys };
  }

  async list(): Promise<bigint[]> {
    const { leases } = await this.call('Lease/LeaseLeases', 'LeaseLeases', {});
    return (leases as Message[]).map(({ ID }) => ID as bigint);
  }

  /** Resolves with the revision of the put. */
  async put(key: string, lease: bigint, more: Message = {}, deadlineMs?: number): Promise<number> {
    const request = { key: Buffer.from(key), value: Buffer.from('v'), lease, ...more };
    return revisionOf(await this.call('KV/Put', 'Put', request, deadlineMs));
  }

  async delete(key: string): Promise<void> {
    await this.call('KV/DeleteRange', 'DeleteRange', { key: Buffer.from(key) });
  }

  /** Returns the keys with `prefix` as `key@lease`, and the revision. */
  async keys(prefix: string, more: Message = {}, deadlineMs?: number): Promise<{ keys: string[]; revision: number }> {
    const range = { key: Buffer.from(prefix), range_end: Buffer.from(`${prefix}\xff`, 'latin1'), ...more };
    // A read that was sent to a previous leader fails, and clients retry it.
    const again = (error: Error): Promise<Message> => {
      if (!error.message.endsWith('leader changed')) throw error;
      return this.call('KV/Range', 'Range', range, deadlineMs);
    };
    const response = await this.call('KV/Range', 'Range', range, deadlineMs).catch(again);
    const keys = (response.kvs as Message[]).map(({ key, lease }) => `${key}@${lease}`);
    return { keys, revision: revisionOf(response) };
  }

  async hashKv(revision: number): Promise<number> {
    const { hash } = await this.call('Maintenance/HashKV', 'HashKV', { revision: BigInt(revision) });
    return hash as number;
  }

  keepAlives(metadata: Record<string, string> = {}): KeepAlives {
    return new KeepAlives(this.grpc.stream('/etcdserverpb.Lease/LeaseKeepAlive', { metadata }));
  }

  /** Watches a prefix for deletions. Resolves once the watch is created. */
  async deletions(prefix: string): Promise<Deletions> {
    const stream = this.grpc.stream('/etcdserverpb.Watch/Watch');
    const create = { key: Buffer.from(prefix), range_end: Buffer.from(`${prefix}\xff`, 'latin1'), filters: [0] };
    stream.send(encodeMessage('WatchRequest', { create_request: create }));
    await stream.next();
    return new Deletions(stream);
  }
}

function revisionOf({ header }: Message): number {
  return Number((header as Message).revision);
}

export class KeepAlives {
  readonly stream: GrpcStream;

  constructor(stream: GrpcStream) {
    this.stream = stream;
  }

  send(ID: bigint): void {
    this.stream.send(encodeMessage('LeaseKeepAliveRequest', { ID }));
  }

  /** Returns the next response, or undefined if the stream has ended. */
  async next(): Promise<{ id: bigint; ttlSeconds: number } | undefined> {
    const { value, done } = await this.stream.next();
    if (done === true) return undefined;
    const { ID, TTL } = decodeMessage('LeaseKeepAliveResponse', value);
    return { id: ID as bigint, ttlSeconds: Number(TTL) };
  }

  /** Renews the lease once and resolves with its TTL. */
  async renew(id: bigint): Promise<number> {
    this.send(id);
    const response =
      (await this.next()) ?? assert.fail(`the stream ended: ${JSON.stringify(await this.stream.status)}`);
    assert.equal(response.id, id);
    return response.ttlSeconds;
  }
}

class Deletions {
  readonly #stream: GrpcStream;

  constructor(stream: GrpcStream) {
    this.#stream = stream;
  }

  /** The deletions of the next revisions, until `count` keys are gone. */
  async next(count: number | (() => number)): Promise<Deletion[]> {
    const observed = new Map<number, { revision: number; keys: string[]; seenMs: number }>();
    for (let seen = 0; seen < (typeof count === 'number' ? count : count()); ) {
      const { value, done } = await this.#stream.next();
      if (done === true) assert.fail(`the watch ended: ${JSON.stringify(await this.#stream.status)}`);
      const seenMs = performance.now();
      for (const { type, kv } of decodeMessage('WatchResponse', value).events as Message[]) {
        assert.equal(type, 1, 'only deletions');
        const revision = Number((kv as Message).mod_revision);
        const deletion = observed.get(revision) ?? { revision, keys: [], seenMs };
        observed.set(revision, deletion);
        deletion.keys.push(String((kv as Message).key));
        seen += 1;
      }
    }
    return [...observed.values()];
  }
}

/** The response of `timeToLive` for a lease that does not exist. */
export const UNKNOWN = { ttlSeconds: -1, grantedSeconds: 0, keys: [] };

export async function everyMember(context: TestContext, cluster: Cluster): Promise<LeaseClient[]> {
  return Promise.all(cluster.members.map(member => LeaseClient.connectFor(context, member)));
}
