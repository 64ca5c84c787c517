/** A cluster that the tests of a file share, and raw calls over each transport. */
import assert from 'node:assert/strict';
import { after, afterEach, type TestContext } from 'node:test';
import { type Cluster, type ClusterOptions, EtcdError, type RequestMethod, startCluster } from 'kvorum';
import { utf8Encode } from '../../../src/base/bytes.js';
import { messageToJson } from '../../../src/host/gateway/json.js';
import { METHODS, type MethodInfo } from '../../../src/wire/methods.js';
import { decode, encode, type Message, type MessageInput, type MessageName } from '../../../src/wire/schema.js';
import { withTestDefaults } from '../../support/cluster.js';
import { GrpcClient, type GrpcStream } from '../../support/grpc-client.js';

export const bytes = utf8Encode;

/** Starts a cluster of one member, which is healed after each test and closed after the last. */
export async function startSharedCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await startCluster(
    withTestDefaults({ members: 1, logLevel: 'silent', keepProcessAlive: true, ...options }),
  );
  afterEach(() => cluster.heal());
  after(() => cluster.close());
  return cluster;
}

export interface Outcome {
  readonly code: number;
  readonly text: string;
}

export const OK: Outcome = { code: 0, text: '' };

/** Makes one unary call, without retries. Rejects if the connection breaks. */
export type Caller = (method: RequestMethod, request: object, timeoutMs?: number) => Promise<Outcome>;

export function findMethod(name: RequestMethod): MethodInfo {
  return METHODS.find(info => info.name === name) ?? assert.fail(name);
}

function encodeRequest(method: RequestMethod, request: object): Uint8Array {
  return encode(findMethod(method).request as MessageName, request);
}

export async function connectGrpc(t: TestContext, endpoint: string): Promise<GrpcClient> {
  const client = await GrpcClient.connect(endpoint);
  t.after(() => client.close());
  return client;
}

export async function grpcCaller(t: TestContext, endpoint: string): Promise<Caller> {
  const client = await connectGrpc(t, endpoint);
  return async (method, request, deadlineMs) => {
    const options = deadlineMs === undefined ? {} : { deadlineMs };
    const result = await client.unary(findMethod(method).path, encodeRequest(method, request), options);
    return { code: result.grpcStatus, text: result.grpcMessage };
  };
}

const GATEWAY_PATHS: Partial<Record<RequestMethod, string>> = { Put: 'kv/put', Range: 'kv/range', Txn: 'kv/txn' };

export function gatewayCaller(endpoint: string): Caller {
  return async (method, request, timeoutMs) => {
    const response = await fetch(`${endpoint}/v3/${GATEWAY_PATHS[method]}`, {
      method: 'POST',
      body: messageToJson(findMethod(method).request, encodeRequest(method, request)),
      headers: timeoutMs === undefined ? {} : { 'grpc-timeout': `${timeoutMs}m` },
    });
    const { code = 0, message = '' } = (await response.json()) as { code?: number; message?: string };
    return { code, text: message };
  };
}

export function localCaller(cluster: Cluster): Caller {
  const { channel } = cluster.client();
  return async (method, request, timeoutMs) => {
    const options = timeoutMs === undefined ? {} : { timeoutMs };
    try {
      await channel.unary(findMethod(method).method, encodeRequest(method, request), options);
      return OK;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      return { code: error.code, text: error.message };
    }
  };
}

type WatchResponse = Message<'etcdserverpb.WatchResponse'>;

/** A Watch stream that shows every response. */
export class RawWatch {
  readonly stream: GrpcStream;

  constructor(client: GrpcClient) {
    this.stream = client.stream(findMethod('Watch').path);
  }

  send(request: MessageInput<'etcdserverpb.WatchRequest'>): void {
    this.stream.send(encode('etcdserverpb.WatchRequest', request));
  }

  /** Creates a watcher of one key or, with `range_end`, of a range, and returns the response. */
  create(key: string, settings: MessageInput<'etcdserverpb.WatchCreateRequest'> = {}): Promise<WatchResponse> {
    this.send({ create_request: { key: bytes(key), ...settings } });
    return this.next();
  }

  async next(): Promise<WatchResponse> {
    const { value, done } = await this.stream.next();
    return done === true ? assert.fail('the stream has ended') : decode('etcdserverpb.WatchResponse', value);
  }

  /** Reads responses until they have had `count` events, and returns the values of the events. */
  async values(count: number): Promise<string[]> {
    const values: string[] = [];
    while (values.length < count) {
      const { events } = await this.next();
      assert.ok(events.length > 0, 'expected a response with events');
      values.push(...events.map(({ kv }) => Buffer.from(kv?.value ?? []).toString()));
    }
    return values;
  }
}
