import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseLinkFaults } from '../../src/host/cluster/controls.js';
import { NO_FAULTS } from '../../src/transport/faults.js';
import { DISTURB_SYNTAX, LINK_FAULT_SYNTAX } from '../../src/transport/link-faults.js';

function resolve(options: object, syntax = LINK_FAULT_SYNTAX) {
  return parseLinkFaults(options, syntax);
}

test('the options of setLinkFaults and of disturb resolve to the same settings', () => {
  const all = {
    cut: true,
    dropPermille: 100,
    duplicatePermille: 7,
    reorderPermille: 1000,
    delayMsMin: 2,
    delayMsMax: 3,
  };
  const options = { cut: true, dropRate: 0.1, duplicateRate: 0.007, reorderRate: 1, minDelayMs: 2, maxDelayMs: 3 };
  assert.deepEqual(resolve(options), all);
  assert.deepEqual(resolve(all, DISTURB_SYNTAX), all);
  assert.deepEqual(resolve({}), NO_FAULTS);
  assert.equal(resolve({ minDelayMs: 5 }).delayMsMax, 5);
});

test('a rate between 0 and 1 is never rounded to 0 or 1', () => {
  assert.equal(resolve({ dropRate: 0.0001 }).dropPermille, 1);
  assert.equal(resolve({ dropRate: 0.9999 }).dropPermille, 999);
});

test('an invalid fault is reported under the name that the caller used', () => {
  for (const dropRate of [-0.1, 100]) {
    assert.throws(() => resolve({ dropRate }), /dropRate must be a number from 0 to 1/);
  }
  for (const dropRate of [Number.NaN, '0.5']) {
    assert.throws(() => resolve({ dropRate }), { code: 'KVORUM_INVALID_OPTION', message: /dropRate must be a number/ });
  }
  assert.throws(() => resolve({ minDelayMs: 2, maxDelayMs: 1 }), /maxDelayMs must be an integer from 2/);
  assert.throws(() => resolve({ cut: 1 }), /cut must be true or false/);
  assert.throws(() => resolve({ dropPermille: 0.5 }, DISTURB_SYNTAX), /dropPermille must be an integer from 0 to 1000/);
});
