import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FanOutTargets, readFanOut } from '../../src/transport/fan-out.js';
import { CreditReturn, MESSAGE_OVERHEAD_BYTES, STREAM_CREDIT_BYTES } from '../../src/transport/stream-credit.js';

test("readFanOut delivers each target's head with the shared body", () => {
  const targets = new FanOutTargets();
  targets.add(99, new Uint8Array([9]));
  targets.reset();
  const expected: [number, string, string][] = [];
  for (let id = 0; id < 1_000; id += 1) {
    const head = Buffer.from('h'.repeat(id % 12));
    targets.add(id * 4_000_000, head);
    expected.push([id * 4_000_000, head.toString(), 'the body']);
  }
  assert.equal(targets.count, 1_000);
  const payload = Buffer.concat([targets.finish(), Buffer.from('the body')]);
  const received: [number, string, string][] = [];
  const bodies = new Set<Uint8Array>();
  readFanOut(payload, (streamId, head, body) => {
    received.push([streamId, Buffer.from(head).toString(), Buffer.from(body).toString()]);
    bodies.add(body);
  });
  assert.deepEqual(received, expected);
  assert.equal(bodies.size, 1, 'the body is allocated once');
});

test('a fan-out body stays valid after its record is overwritten', () => {
  const targets = new FanOutTargets();
  targets.add(1, new Uint8Array(0));
  const payload = Buffer.concat([targets.finish(), Buffer.from('kept')]);
  let saved: Uint8Array | undefined;
  readFanOut(payload, (_streamId, _head, body) => {
    saved = body;
  });
  payload.fill(0);
  assert.equal(Buffer.from(saved ?? []).toString(), 'kept');
});

test('CreditReturn returns credit in steps and withholds it under backpressure', () => {
  const credit = new CreditReturn();
  const message = 1024 - MESSAGE_OVERHEAD_BYTES;
  for (let sent = 1; sent < STREAM_CREDIT_BYTES / 4 / 1024; sent += 1) assert.equal(credit.sent(message, true), 0);
  assert.equal(
    credit.sent(message, true),
    STREAM_CREDIT_BYTES / 4,
    'credit is returned at a quarter of the initial credit',
  );
  assert.equal(credit.sent(STREAM_CREDIT_BYTES, false), 0, 'blocked');
  assert.equal(credit.sent(message, true), 0, 'still blocked: only the drain ends it');
  assert.equal(credit.drained(), STREAM_CREDIT_BYTES + MESSAGE_OVERHEAD_BYTES + 1024);
  assert.equal(credit.drained(), 0, 'credit is not returned twice');
});
