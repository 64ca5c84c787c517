/** The Lock and Election services: their handling of a call, and their behavior for a client. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type Cluster, connect, startCluster } from 'kvorum';
import { utf8Encode } from '../../../src/base/bytes.js';
import { openConcurrency } from '../../../src/host/api/concurrency.js';
import type { Call, CallListener } from '../../../src/host/grpc/call.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { Method, methodByNumber } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { eventually } from '../../support/wait.js';
import { CASES } from './concurrency-cases.js';

/** A fake call that records its messages and always reports backpressure. */
class FakeCall implements Call {
  readonly path = '';
  readonly metadata = { get: () => undefined, getAll: () => [], getBytes: () => undefined, names: () => [] };
  readonly deadlineMs = undefined;
  readonly peer = { address: '', port: 0, commonName: undefined };
  readonly unsentBytes = 0;
  readonly messages: Uint8Array[] = [];
  readonly ended: Promise<string>;
  #onEnd!: (how: string) => void;

  constructor() {
    this.ended = new Promise(resolve => {
      this.#onEnd = resolve;
    });
  }

  reply(message: Uint8Array): void {
    this.messages.push(message.slice());
    this.#onEnd('reply');
  }

  sendMessage(message: Uint8Array): boolean {
    this.messages.push(message.slice());

    return false;
  }

  end(code: number, text: string): void {
    this.#onEnd(`${code} ${text}`);
  }

  async message(count: number): Promise<void> {
    await eventually(
      () => this.messages.length,
      length => length >= count,
    );
  }
}

let cluster: Cluster;
before(async () => {
  cluster = await startCluster({ members: 1, logLevel: 'silent', keepProcessAlive: true });
});
after(() => cluster.close());

function open(method: Method, call: FakeCall): CallListener {
  return openConcurrency(call, methodByNumber(method)!, cluster.client());
}

function valuesOf(call: FakeCall): string[] {
  return call.messages.map(bytes => new TextDecoder().decode(decode('v3electionpb.LeaderResponse', bytes).kv?.value));
}

test('Observe sends the next message only after drain', async () => {
  const client = cluster.client();
  const leadership = await client.election('o').campaign('one');
  const call = new FakeCall();
  const listener = open(Method.Observe, call);
  listener.message(encode('v3electionpb.LeaderRequest', { name: utf8Encode('o') }));
  await call.message(1);
  // A second observer proves that the new values were available.
  const other = client.election('o').observe();
  assert.equal((await other.next()).value?.value, 'one');
  for (const value of ['two', 'three']) {
    await leadership.proclaim(value);
    assert.equal((await other.next()).value?.value, value);
  }
  assert.deepEqual(valuesOf(call), ['one']);
  listener.drain?.();
  await call.message(2);
  assert.deepEqual(valuesOf(call), ['one', 'two']);
  listener.drain?.();
  await call.message(3);
  assert.deepEqual(valuesOf(call), ['one', 'two', 'three']);
  // Canceling while it waits for drain stops the work and ends the call.
  listener.cancel('client');
  assert.equal(await call.ended, '1 context canceled');
  await other.return();
  await leadership.resign();
});

test('a canceled Lock ends only after its key is deleted', async () => {
  const client = cluster.client();
  const held = await client.lock('l');
  const call = new FakeCall();
  const listener = open(Method.Lock, call);
  const lease = (await client.leaseGrant({ ttlSeconds: 100 })).id;
  const own = `l/${lease.toString(16)}`;
  const watch = client.watch(own);
  await watch.created;
  listener.message(encode('v3lockpb.LockRequest', { name: utf8Encode('l'), lease }));
  assert.equal((await watch[Symbol.asyncIterator]().next()).value?.type, 'put');
  watch.cancel();
  listener.cancel('deadline');
  await call.ended;
  assert.equal(await client.get(own), undefined);
  await held.unlock();
});

test('a call fails with no message, two messages, a malformed message or an early cancel', async () => {
  const none = new FakeCall();
  open(Method.Leader, none).halfClose();
  assert.equal(await none.ended, '13 kvorum: a unary call without a request message');
  const two = new FakeCall();
  const listener = open(Method.Observe, two);
  const request = encode('v3electionpb.LeaderRequest', { name: utf8Encode('nobody') });
  listener.message(request);
  listener.message(request);
  assert.equal(await two.ended, '13 kvorum: more than one request message for a unary call');
  const bad = new FakeCall();
  open(Method.Campaign, bad).message(Uint8Array.of(0x0a, 0x05));
  assert.equal(await bad.ended, `${GrpcCode.Internal} grpc: error unmarshalling request: unexpected EOF`);
  const early = new FakeCall();
  open(Method.Lock, early).cancel('client');
  assert.equal(await early.ended, '1 context canceled');
});

for (const [title, run] of Object.entries(CASES)) {
  test(title, async () => {
    using client = connect({ endpoints: cluster.endpoints });
    await run({ server: 'kvorum', client });
  });
}
