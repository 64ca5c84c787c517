/**
 * Requests that crash or corrupt a real etcd. The differential tests found them and now exclude them. kvorum must
 * respond, keep running, and keep its members consistent.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { useTestCluster } from '../support/cluster.js';
import { type Outcome, type Side, sideOf } from '../support/differential.js';
import { GrpcClient } from '../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { type MethodName, operation } from '../support/programs.js';

const members = 3;
const key = Buffer.from('m');
const fromKey = Buffer.from([0]);
const etcd = useTestCluster({ members });

test('a range with an undefined sort target is rejected (etcd before 3.6 panics)', async () => {
  await withKvorum(async send => {
    for (const target of [5, 1000, -1]) {
      const { status, text } = await send(0, 'Range', { key, range_end: fromKey, sort_target: target });
      assert.deepEqual({ status, text }, { status: 3, text: 'etcdserver: invalid sort option' });
    }
  });
});

test('a transaction can put with ignore_value after an open-ended delete of the key (etcd panics)', async () => {
  await withKvorum(async (send, hashes) => {
    await send(0, 'Put', { key, value: Buffer.from('kept') });
    const { status, response } = await send(1, 'Txn', {
      success: [
        { request_delete_range: { key: Buffer.from('a'), range_end: fromKey } },
        { request_put: { key, ignore_value: true, prev_kv: true } },
      ],
    });
    assert.equal(status, 0);
    assert.equal(response?.succeeded, true);
    for (let member = 0; member < members; member++) {
      const { response: range } = await send(member, 'Range', { key });
      const pairs = (range?.kvs ?? []) as Message[];
      assert.equal(pairs[0]?.version, 1n, 'the key was deleted in between');
    }
    assert.equal(new Set(await hashes()).size, 1);
  });
});

test('a transaction that reads a future revision fails on every member (on only one in etcd 3.4 and 3.5)', async () => {
  await withKvorum(async (send, hashes) => {
    await send(0, 'Put', { key });
    const success = [{ request_put: { key } }, { request_range: { key, revision: 1000n } }];
    for (let member = 0; member < members; member++) {
      const { status, text } = await send(member, 'Txn', { success });
      const futureRevision = 'etcdserver: mvcc: required revision is a future revision';
      assert.deepEqual({ status, text }, { status: 11, text: futureRevision });
      assert.equal(new Set(await hashes()).size, 1);
    }
  });
});

test('a watch at a negative revision is rejected without affecting other watches (unlike in etcd)', async () => {
  await withKvorum(async (send, _, client) => {
    const stream = client.stream('/etcdserverpb.Watch/Watch');
    const create = (start: bigint) =>
      stream.send(encodeMessage('WatchRequest', { create_request: { key, start_revision: start } }));
    const next = async () => decodeMessage('WatchResponse', (await stream.next()).value as Buffer);
    await send(0, 'Put', { key });
    create(-1n);
    const { created, canceled, cancel_reason: reason, watch_id: id } = await next();
    const compacted = 'etcdserver: mvcc: required revision has been compacted';
    assert.deepEqual({ created, canceled, reason, id }, { created: true, canceled: true, reason: compacted, id: -1n });
    create(2n);
    assert.equal((await next()).created, true);
    assert.equal(((await next()).events as Message[]).length, 1);
    stream.cancel();
  });
});

type Send = (member: number, method: MethodName, request: Message) => Promise<Outcome>;

/** Runs `check` against three kvorum members. `hashes` returns each member's hash, and `client` uses the first one. */
async function withKvorum(
  check: (send: Send, hashes: () => Promise<unknown[]>, client: GrpcClient) => Promise<void>,
): Promise<void> {
  const clients = await Promise.all(etcd.endpoints.map(endpoint => GrpcClient.connect(endpoint)));
  const side: Side = sideOf('kvorum', 'kvorum', clients);
  const send: Send = (member, method, request) => side.call(operation(method, request), member);
  const hashes = async () => {
    const found: unknown[] = [];
    for (let member = 0; member < members; member++) {
      // A linearizable read ensures that the member has applied all writes.
      assert.equal((await send(member, 'Range', { key })).status, 0);
      const { text, response } = await send(member, 'HashKV', {});
      found.push(response?.hash ?? assert.fail(`HashKV failed: ${text}`));
    }
    return found;
  };
  try {
    await check(send, hashes, clients[0]!);
  } finally {
    for (const client of clients) client.close();
  }
}
