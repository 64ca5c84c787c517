/** Tests that a call is closed exactly once and that its handler is notified. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProtoError } from '../../../src/base/proto.js';
import { CALLS_MAX } from '../../../src/transport/envelope.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { RecordingCalls } from '../../support/open-calls.js';

const EMPTY = new Uint8Array(0);

test('a call is closed by the first reply, error, finish or cancel, and later ones are ignored', () => {
  const calls = new RecordingCalls();
  const [replied, failed, finished, canceled] = [1, 2, 3, 4].map(id => calls.make(id));
  replied?.reply(EMPTY);
  failed?.end(EtcdErrorCode.NoSpace);
  finished?.message(EMPTY);
  finished?.finish();
  calls.cancel(4);
  assert.deepEqual(calls.told(), ['1: done', '2: NoSpace', '3: done', '3: end']);
  for (const call of [replied, failed, finished, canceled]) {
    assert.equal(call?.closed, true);
    call?.reply(EMPTY);
    call?.message(EMPTY);
    call?.finish();
    call?.end(EtcdErrorCode.Timeout);
  }
  calls.endAll(EtcdErrorCode.Stopped);
  assert.deepEqual(calls.told(), []);
});

test("a call's handler is notified once, after the call is marked closed", () => {
  const calls = new RecordingCalls();
  const ended: boolean[] = [];
  for (const id of [1, 2]) {
    const call = calls.make(id);
    call.handler = { ended: () => void ended.push(call.closed) };
  }
  calls.cancel(1);
  calls.cancel(1);
  calls.endAll(EtcdErrorCode.Stopped);
  assert.deepEqual(ended, [true, true]);
  assert.deepEqual(calls.told(), ['2: Stopped']);
});

test('a call that reuses a slot is unaffected by operations on the previous call', () => {
  const calls = new RecordingCalls();
  const slot = 5;
  const first = calls.make(slot);
  first.reply(EMPTY);
  const next = calls.make(slot + 4095 * CALLS_MAX);
  assert.equal(calls.get(slot), undefined);
  assert.equal(calls.get(next.id), next);
  calls.cancel(slot);
  first.end(EtcdErrorCode.Timeout);
  assert.equal(next.closed, false);
  assert.throws(() => calls.make(slot), /slot/);
});

test('endUndecodable fails the call on a ProtoError and rethrows other errors', () => {
  const calls = new RecordingCalls();
  calls.make(1).endUndecodable(new ProtoError('truncated'));
  assert.deepEqual(calls.told(), ['1: Undecodable']);
  assert.throws(() => calls.make(2).endUndecodable(new TypeError('a server bug')), TypeError);
});

test('endAll fails only the calls that match the predicate', () => {
  const calls = new RecordingCalls();
  calls.make(1).requiresLeader = true;
  calls.make(2);
  calls.endAll(EtcdErrorCode.NoLeader, ({ requiresLeader }) => requiresLeader);
  assert.deepEqual(calls.told(), ['1: NoLeader']);
});
