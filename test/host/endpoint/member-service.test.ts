/** Calls that arrive before the member is ready wait in order, within a memory limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { memberService } from '../../../src/host/endpoint/member-service.js';
import type { Call, CallListener } from '../../../src/host/grpc/call.js';
import type { MemberHandle } from '../../../src/host/member/handle.js';
import { ReadinessGate } from '../../../src/host/member/readiness-gate.js';

class Fixture {
  readonly gate = new ReadinessGate();
  readonly received: string[] = [];
  readonly service = memberService({ gate: this.gate, port: this.#port() } as unknown as MemberHandle, {
    tokens: undefined,
    commonNames: false,
    bcryptCost: 4,
    log: { warn: () => undefined },
  });

  call(path: string): CallListener {
    const end = (code: number, text: string) => this.received.push(`ended: ${code} ${text}`);
    return this.service({ path, metadata: { get: () => undefined }, peer: { port: 2 }, end } as unknown as Call);
  }

  #port() {
    return {
      open: (_method: number, request: Uint8Array) => this.received.push(`request of ${request.length}`),
      openStream: () => this.received.push('stream'),
      send: (_id: number, message: Uint8Array) => this.received.push(`message of ${message.length}`),
      halfClose: () => this.received.push('half-close'),
      cancel: () => this.received.push('cancel'),
    };
  }
}

test('calls are buffered in order until the member is ready', async () => {
  const fixture = new Fixture();
  const watch = fixture.call('/etcdserverpb.Watch/Watch');
  watch.message(new Uint8Array(3));
  watch.message(new Uint8Array(4));
  watch.halfClose();
  fixture.call('/etcdserverpb.KV/Range').message(new Uint8Array(5));
  const given = fixture.call('/etcdserverpb.KV/Range');
  given.message(new Uint8Array(6));
  given.cancel('client');
  await nextRound();
  assert.deepEqual(fixture.received.splice(0), ['ended: 1 context canceled']);
  fixture.gate.open();
  await nextRound();
  const waited = ['stream', 'message of 3', 'message of 4', 'half-close', 'request of 5'];
  assert.deepEqual(fixture.received.splice(0), waited);
  fixture.call('/etcdserverpb.KV/Range').message(new Uint8Array(7));
  assert.deepEqual(fixture.received.splice(0), ['request of 7'], 'at once');
  // The thread ends and another one starts.
  fixture.gate.close();
  fixture.call('/etcdserverpb.KV/Range').message(new Uint8Array(8));
  await nextRound();
  assert.deepEqual(fixture.received, []);
  fixture.gate.open();
  await nextRound();
  assert.deepEqual(fixture.received, ['request of 8']);
});

test('a call that exceeds the buffer limit is rejected without affecting others', async () => {
  const fixture = new Fixture();
  const mib = new Uint8Array(1 << 20);
  const [first, second] = [fixture.call('/etcdserverpb.Watch/Watch'), fixture.call('/etcdserverpb.Watch/Watch')];
  for (let at = 0; at < 64; at += 1) first.message(mib);
  second.message(mib);
  assert.deepEqual(fixture.received.splice(0), ['ended: 2 etcdserver: too many requests']);
  fixture.gate.open();
  await nextRound();
  assert.deepEqual(fixture.received.length, 65);
  const third = new Fixture();
  third.call('/etcdserverpb.Watch/Watch').message(mib);
  third.gate.open();
  await nextRound();
  assert.deepEqual(third.received, ['stream', `message of ${mib.length}`], 'delivered messages free the buffer');
});
