/** Tests for deferred calls: order, memory limit, and removal. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DeferredCalls } from '../../../src/member/calls/deferred-calls.js';
import type { OpenCall } from '../../../src/member/pending/open-calls.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { RecordingCalls } from '../../support/open-calls.js';

/** Deferred calls, with a log of the events that their handlers receive. */
class Fixture {
  readonly deferred = new DeferredCalls();
  readonly calls = new RecordingCalls();
  #events: string[] = [];
  #appliedIndex = 0;

  /** Opens a deferred call that waits for a log index. */
  open(id: number, index: number, requestBytes = 0): OpenCall {
    const call = this.calls.make(id);
    this.deferred.add(
      call,
      requestBytes,
      () => this.#appliedIndex < index,
      () => {
        this.#events.push(`${id} opens`);
        call.handler = {
          message: payload => void this.#events.push(`${id}: ${Buffer.from(payload)}`),
          credit: bytes => void this.#events.push(`${id} credit ${bytes}`),
          halfClose: () => void this.#events.push(`${id} half-closes`),
        };
      },
    );
    return call;
  }

  applied(index: number, nowMs: number): string[] {
    this.#appliedIndex = index;
    this.deferred.resume(nowMs);
    return this.#events.splice(0);
  }
}

test('a deferred call replays its messages in order, and a canceled one is dropped', () => {
  const fixture = new Fixture();
  const call = fixture.open(1, 11);
  fixture.open(2, 12);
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
  const call = fixture.calls.make(1);
  fixture.deferred.add(
    call,
    0,
    () => false,
    () => call.end(EtcdErrorCode.InvalidAuthToken),
  );
  call.handler?.message?.(Buffer.from('more'), 1_000);
  fixture.applied(11, 1_000);
  assert.deepEqual(fixture.calls.told(), ['1: InvalidAuthToken']);
});

test('the memory of deferred calls is bounded and is freed when they close', () => {
  const fixture = new Fixture();
  let waiting = 0;
  while (fixture.deferred.hasSpace) fixture.open(++waiting, 999, 1 << 20);
  assert.equal(waiting, 64);
  fixture.calls.cancel(7);
  assert.equal(fixture.deferred.hasSpace, true);
  fixture.calls.endAll(EtcdErrorCode.Stopped);
  assert.deepEqual([fixture.calls.told().length, fixture.deferred.size], [63, 0]);
});
