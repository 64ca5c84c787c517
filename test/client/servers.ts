/** Servers and remote clients that end with their test, for cases that need more control than targets.ts gives. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import {
  type ConnectOptions,
  connect,
  type EtcdClient,
  type EtcdError,
  GrpcCode,
  type Watch,
  type WatchEvent,
} from 'kvorum';
import type { Channel } from '../../src/client/channel.js';
import { type EtcdCluster, requireEtcd, type StartEtcdOptions, startEtcd } from '../support/etcd.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually, withDeadline } from '../support/wait.js';

/** Starts etcd until the test ends. Resolves with undefined if it has marked the test as skipped. */
export async function startTestEtcd(t: TestContext, options: StartEtcdOptions): Promise<EtcdCluster | undefined> {
  if ((await requireEtcd(t, options.version)) === undefined) return undefined;
  const etcd = await startEtcd(options);
  t.after(() => etcd.stop());
  return etcd;
}

/** Returns a client that is closed when the test ends. A slow machine does not make it give up or skip an endpoint. */
export function connectTestClient(
  t: TestContext,
  endpoints: ConnectOptions['endpoints'],
  options: Partial<ConnectOptions> = {},
): EtcdClient {
  const client = connect({ endpoints, connectTimeoutMs: HANG_TIMEOUT_MS, ...options });
  t.after(() => client.close());
  return client;
}

/** Returns a client on `channel` that has the classes of `client`, which differ between the sources and the bundle. */
export function withChannel(client: EtcdClient, channel: Channel): EtcdClient {
  return new (client.constructor as new (channel: Channel) => EtcdClient)(channel);
}

/** Writes until the error has the wanted message, and returns it. The first writes may time out while connecting. */
export function waitForWriteError(client: EtcdClient, isWanted: (message: string) => boolean): Promise<EtcdError> {
  const write = () =>
    client.put('a', 'b').then(
      () => assert.fail('the write succeeded'),
      (error: EtcdError) => error,
    );
  return eventually(write, ({ message }) => isWanted(message));
}

/** Waits until a write fails with Unavailable and a message that matches `cause`. */
export async function assertConnectionFails(client: EtcdClient, cause: RegExp): Promise<void> {
  const error = await waitForWriteError(client, message => cause.test(message));
  assert.equal(error.code, GrpcCode.Unavailable);
}

/** Returns the next event of a watch and leaves the watch open. The rest of the event's batch is discarded. */
export async function nextEvent(watch: Watch): Promise<WatchEvent | undefined> {
  return (await withDeadline(watch[Symbol.asyncIterator]().next(), 'a watch event')).value ?? undefined;
}
