import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SEQUENCE_MASK, SendWindow, WINDOW_CHUNKS } from '../../../src/member/transfer/send-window.js';

/** Sends the due chunks, and new ones up to `total`. Returns their sequence numbers. */
function send(window: SendWindow, nowMs: number, total = window.added): number[] {
  const sent: number[] = [];
  for (;;) {
    const mayAdd = window.added < total && !window.isFull;
    const chunk = window.findDue(nowMs) ?? (mayAdd ? window.add(new Uint8Array(), nowMs) : undefined);
    if (chunk === undefined) return sent;
    window.markSent(chunk, nowMs);
    sent.push(chunk.sequence);
  }
}

test('a chunk is sent again once when later ones are acknowledged, and then after a timeout', () => {
  const window = new SendWindow();
  send(window, 0, 4);
  const afterAck = (sequence: number) => window.acknowledge(sequence, 1) && send(window, 1);
  assert.deepEqual([0, 2, 2, 3].map(afterAck), [[], [1], false, []]);
  assert.deepEqual(
    [100, 101, 102].map(nowMs => send(window, nowMs)),
    [[], [1], []],
  );
  window.acknowledge(1, 102);
  assert.equal(window.isEmpty, true);
});

test('a missing chunk stops the window', () => {
  const window = new SendWindow();
  assert.equal(send(window, 0, 100).length, WINDOW_CHUNKS);
  for (let sequence = 1; sequence < WINDOW_CHUNKS; sequence++) window.acknowledge(sequence, 1);
  assert.deepEqual(send(window, 1, 100), [0]);
});

test('a slow link gets no copies once its round trip is known, also after the sequence number wraps', () => {
  const window = new SendWindow();
  const total = SEQUENCE_MASK + 100;
  for (let sequence = 0; sequence < total; sequence++) {
    send(window, sequence * 2_000, total);
    if (sequence > 0) send(window, sequence * 2_000 + 1_999, total);
    window.acknowledge(sequence & SEQUENCE_MASK, (sequence + 1) * 2_000);
  }
  assert.deepEqual([window.isEmpty, window.lost], [true, 0]);
});
