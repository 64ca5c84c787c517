/** The router serves a client in this process as it serves one over the network. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClosedError, type EtcdClient, type EtcdError } from 'kvorum';
import { EMPTY_BYTES, utf8Encode } from '../../../src/base/bytes.js';
import { CHECK_RESPONSE, HEALTH_STATUS } from '../../../src/host/member/serving-status.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { METHODS, Method, MethodKind } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';
import { connectGrpc, OK } from '../intercept/support.js';

const LOCK_REQUEST = encode('v3lockpb.LockRequest', { name: utf8Encode('job') });

async function lock({ channel }: EtcdClient): Promise<Uint8Array> {
  return decode('v3lockpb.LockResponse', await channel.unary(Method.Lock, LOCK_REQUEST)).key;
}

for (const isTraced of [false, true]) {
  test(`every unary method has the same status in process and over gRPC${isTraced ? ', with a trace' : ''}`, async t => {
    const local = await startTestCluster(t, { members: 1 });
    const remote = await startTestCluster(t, { members: 1 });
    if (isTraced) for (const cluster of [local, remote]) cluster.trace();
    const { channel } = local.client();
    const grpc = await connectGrpc(t, remote.endpoints[0]!);
    for (const { method, path } of METHODS.filter(({ kind }) => kind === MethodKind.Unary)) {
      // With the same name, the campaign would wait for the lock.
      const request = method === Method.Lock ? LOCK_REQUEST : EMPTY_BYTES;
      const { grpcStatus, grpcMessage } = await grpc.unary(path, request);
      const outcome = await channel.unary(method, request).then(
        () => OK,
        ({ code, message }: EtcdError) => ({ code, text: message }),
      );
      assert.deepEqual(outcome, { code: grpcStatus, text: grpcMessage }, path);
    }
  });
}

test('a raw Lock call in process needs no login, and its wait ends when the client closes', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const owner = cluster.client();
  const waiter = cluster.client();
  await owner.user.add('root', 'secret');
  await owner.user.grantRole('root', 'root');
  await owner.auth.enable();
  const countKeys = async () => (await owner.getAll({ prefix: 'job/' })).count;
  const key = await lock(owner);
  const waiting = lock(waiter);
  await eventually(countKeys, count => count === 2);
  waiter.close();
  await assert.rejects(waiting, ClosedError);
  await eventually(countKeys, count => count === 1);
  await owner.channel.unary(Method.Unlock, encode('v3lockpb.UnlockRequest', { key }));
  assert.equal(await countKeys(), 0);
});

test('a health check in process reports a killed member as not serving', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.members[0]!;
  const { channel } = cluster.client();
  const check = async () => decode(CHECK_RESPONSE, await channel.unary(Method.HealthCheck, EMPTY_BYTES)).status;
  assert.equal(await check(), HEALTH_STATUS.serving);
  await member.kill();
  assert.equal(await check(), HEALTH_STATUS.notServing);
  await member.start();
  assert.equal(await check(), HEALTH_STATUS.serving);
});

test('a unary call of a streaming method fails in process', async t => {
  const { channel } = (await startTestCluster(t, { members: 1 })).client();
  await assert.rejects(channel.unary(Method.Watch, EMPTY_BYTES), { code: GrpcCode.Unimplemented });
});

test('a response in parts is complete, and has its revision and outcome in a trace', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const value = 'v'.repeat(2 ** 20);
  for (const key of ['a', 'b', 'c']) await client.put(key, value);
  const trace = cluster.trace();
  cluster.inject({ method: 'Txn', when: 'after', delayMs: 1 });
  const range = { key: utf8Encode('a'), range_end: utf8Encode('z') };
  const request = encode('etcdserverpb.TxnRequest', { success: [{ request_range: range }] });
  const { responses } = decode('etcdserverpb.TxnResponse', await client.channel.unary(Method.KvTxn, request));
  assert.deepEqual(
    responses[0]?.response_range?.kvs.map(kv => kv.value.length),
    Array(3).fill(value.length),
  );
  assert.deepEqual(
    trace.read().map(({ revision, succeeded }) => [revision, succeeded]),
    [[4, true]],
  );
});
