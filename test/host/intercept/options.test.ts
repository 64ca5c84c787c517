import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkTraceOptions, REQUEST_METHODS, resolveRuleOptions } from '../../../src/host/intercept/options.js';
import type { RuleOptions, TraceOptions } from '../../../src/host/intercept/types.js';
import { METHODS } from '../../../src/wire/methods.js';

test("rules know every method of etcd's API", () => {
  const names = METHODS.filter(({ service }) => !service.startsWith('grpc.')).map(({ name }) => name);
  assert.deepEqual(REQUEST_METHODS.toSorted(), names.toSorted());
});

test('a rule has defaults, and the name of its proxy', () => {
  const resolved = resolveRuleOptions({ hold: true, proxy: { name: 'worker' }, times: undefined });
  assert.deepEqual(resolved, { hold: true, proxy: 'worker', skip: 0, times: 1, when: 'before' });
});

test('a rule that is malformed, has no effect, or asks for what etcd cannot do is rejected with the cause', () => {
  const cases: [object, RegExp][] = [
    [{}, /no effect/],
    [{ hold: false }, /no effect/],
    [{ hold: true, delay: 5 }, /did you mean delayMs/],
    [{ hold: true, delayMs: 5 }, /both hold and delayMs/],
    [{ hold: true, method: 'put' }, /did you mean Put/],
    [{ hold: true, method: 'toString' }, /of method/],
    [{ hold: true, method: [] }, /empty list/],
    [{ hold: true, key: '' }, /key cannot be empty/],
    [{ hold: true, key: /a/ }, /Uint8Array/],
    [{ hold: true, key: null }, /key must be a string or Uint8Array, not null/],
    [{ hold: true, key: 'a', prefix: 'a' }, /cannot be combined/],
    [{ hold: true, method: ['Put', 'LeaseGrant'], prefix: '' }, /LeaseGrant requests have no keys/],
    [{ hold: true, proxy: Promise.resolve() }, /missing await/],
    [{ hold: true, proxy: {} }, /cluster.proxy/],
    [{ hold: true, times: 0 }, /times/],
    [{ hold: true, times: 1.5 }, /times/],
    [{ hold: true, skip: Number.POSITIVE_INFINITY }, /skip/],
    [{ hold: true, when: 'during' }, /before, after/],
    [{ hold: true, method: 'Snapshot', when: 'after' }, /no single response/],
    [{ delayMs: Number.NaN }, /delayMs/],
    [{ delayMs: 2 ** 31 }, /use hold/],
    [{ error: 'time-out' }, /did you mean timeout/],
    [{ error: 'no-space', method: 'Range' }, /never fails Range with no-space/],
    [{ error: 'no-space', method: ['Put', 'DeleteRange'] }, /never fails DeleteRange/],
    [{ error: 'leader-changed', method: 'Put' }, /never fails Put/],
    [{ error: 'compacted', method: 'Put' }, /never fails Put/],
    [{ error: 'timeout', method: 'Watch' }, /never fails Watch/],
    [{ error: 'invalid-token', method: 'Authenticate' }, /never fails Authenticate/],
    [{ error: 'too-many-requests', when: 'after' }, /after executing/],
  ];
  for (const [options, message] of cases) {
    assert.throws(() => resolveRuleOptions(options), { code: 'KVORUM_INVALID_OPTION', message });
  }
  assert.throws(() => resolveRuleOptions(undefined as unknown as RuleOptions), { code: 'KVORUM_INVALID_ARGUMENT' });
});

test('a trace rejects unknown options and an invalid limit', () => {
  for (const options of [{ events: true }, { limit: 0 }, { limit: Number.POSITIVE_INFINITY }, { method: 'Get' }]) {
    assert.throws(() => checkTraceOptions(options as TraceOptions), { code: 'KVORUM_INVALID_OPTION' });
  }
});
