/** Tests the permission oracle that the load test relies on. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermissionOracle, type State } from './permission-oracle.js';

const ALLOWED: State = { enabled: true, allowed: new Set(['ann']), password: 0 };
const DENIED: State = { ...ALLOWED, allowed: new Set() };

test('possibleStates returns every state that may have been in effect during a call', () => {
  const oracle = new PermissionOracle(ALLOWED);
  const before = { start: oracle.tick(), end: oracle.tick() };
  const overlapping = oracle.tick();
  const done = oracle.change(DENIED);
  const during = { start: oracle.tick(), end: oracle.tick() };
  done();
  const after = { start: oracle.tick(), end: oracle.tick() };
  assert.deepEqual(oracle.possibleStates(before), [ALLOWED]);
  assert.deepEqual(oracle.possibleStates({ start: overlapping, end: during.end }), [ALLOWED, DENIED]);
  assert.deepEqual(
    oracle.possibleStates(during),
    [ALLOWED, DENIED],
    'the change is requested but not yet acknowledged',
  );
  assert.deepEqual(oracle.possibleStates(after), [DENIED], 'a call after the acknowledgment must be denied');
  assert.deepEqual(
    oracle.possibleStates({ start: before.start, end: Infinity }),
    [ALLOWED, DENIED],
    'the call never completed',
  );
});

test('a token is valid until an invalidating change is requested, and invalid once it is acknowledged', () => {
  const oracle = new PermissionOracle(ALLOWED);
  const issued = { start: oracle.tick(), end: oracle.tick() };
  const before = { start: oracle.tick(), end: oracle.tick() };
  const done = oracle.change(ALLOWED, user => user === 'ann');
  const during = { start: oracle.tick(), end: oracle.tick() };
  done();
  const after = { start: oracle.tick(), end: oracle.tick() };
  const verdicts = [before, during, after].map(used => [
    oracle.isInvalidated('ann', issued, used),
    oracle.isValid('ann', issued, used),
    oracle.isInvalidated('ben', issued, used),
  ]);
  assert.deepEqual(verdicts, [
    [false, true, false],
    [false, false, false],
    [true, false, false],
  ]);
  assert.equal(oracle.isInvalidated('ann', during, after), false, 'it may have been issued after the change');
});
