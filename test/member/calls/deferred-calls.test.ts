/** Tests for calls that wait for their login to be applied: order, memory limit, and removal. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DeferredCalls } from '../../../src/member/calls/deferred-calls.js';
import type { OpenCall } from '../../../src/member/pending/open-calls.js';
import type { Principal } from '../../../src/transport/principal.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { RecordingCalls } from '../../support/open-calls.js';

const token = (text: string): Principal => ({ kind: 'token', text, revision: 0 });
const TIMEOUT_MS = 7_000;

/** Deferred calls, with a log of the events that their handlers receive. */
class Fixture {
  readonly deferred = new DeferredCalls();
  readonly calls = new RecordingCalls();
  #events: string[] = [];

  /** Opens a deferred call with the given token. */
  open(id: number, text: string, requestBytes = 0, nowMs = 1_000): OpenCall {
    const call = this.calls.make(id, token(text));
    this.deferred.add(call, requestBytes, nowMs, () => {
      this.#events.push(`${id} opens`);
      call.handler = {
        message: payload => void this.#events.push(`${id}: ${Buffer.from(payload)}`),
        credit: bytes => void this.#events.push(`${id} credit ${bytes}`),
        halfClose: () => void this.#events.push(`${id} half-closes`),
      };
    });
    return call;
  }

  applied(index: number, nowMs: number): string[] {
    this.deferred.applied(index, nowMs, TIMEOUT_MS);
    return this.#events.splice(0);
  }
}

test('mustWait is true only for a token whose login is not applied yet', () => {
  const deferred = new DeferredCalls();
  assert.equal(deferred.mustWait(token('abc.11'), 10), true);
  assert.equal(deferred.mustWait(token('abc.10'), 10), false);
  assert.equal(deferred.mustWait(token('garbage'), 10), false);
  assert.equal(deferred.mustWait({ kind: 'commonName', text: 'abc.11', revision: 0 }, 10), false);
  assert.equal(deferred.mustWait(undefined, 10), false);
});

test('a deferred call replays its messages in order, and a canceled one is dropped', () => {
  const fixture = new Fixture();
  const call = fixture.open(1, 'abc.11');
  fixture.open(2, 'abc.12');
  const payload = Buffer.from('more');
  call.handler?.message?.(payload, 1_000);
  payload.fill(0);
  call.handler?.credit?.(9);
  call.handler?.halfClose?.();
  assert.deepEqual(fixture.applied(10, 1_000), []);
  assert.deepEqual(fixture.applied(11, 1_000), ['1 opens', '1: more', '1 credit 9', '1 half-closes']);
  assert.deepEqual(fixture.applied(11, 1_000), []);
  fixture.calls.cancel(2);
  assert.equal(fixture.deferred.size, 0);
  assert.deepEqual(fixture.applied(12, 1_000), []);
});

test('a deferred call that fails when it is opened gets no further messages', () => {
  const fixture = new Fixture();
  const call = fixture.calls.make(1, token('abc.11'));
  fixture.deferred.add(call, 0, 1_000, () => call.end(EtcdErrorCode.InvalidAuthToken));
  call.handler?.message?.(Buffer.from('more'), 1_000);
  fixture.applied(11, 1_000);
  assert.deepEqual(fixture.calls.told(), ['1: InvalidAuthToken']);
});

test('a deferred call proceeds after the timeout if its login is not applied', () => {
  const fixture = new Fixture();
  fixture.open(1, 'abc.999');
  assert.deepEqual(fixture.applied(10, 7_999), []);
  assert.deepEqual(fixture.applied(10, 8_000), ['1 opens']);
});

test('the memory of deferred calls is bounded and is freed when they close', () => {
  const fixture = new Fixture();
  let waiting = 0;
  while (fixture.deferred.mustWait(token('abc.999'), 10)) fixture.open(++waiting, 'abc.999', 1 << 20);
  assert.equal(waiting, 64);
  fixture.calls.cancel(7);
  assert.equal(fixture.deferred.mustWait(token('abc.999'), 10), true);
  fixture.calls.endAll(EtcdErrorCode.Stopped);
  assert.deepEqual([fixture.calls.told().length, fixture.deferred.size], [63, 0]);
});
