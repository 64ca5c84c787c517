import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseLinkFaults } from '../../../src/host/cluster/link-faults.js';
import { NO_FAULTS } from '../../../src/transport/faults.js';

test('the options of setLinkFaults get their defaults', () => {
  const all = { cut: true, dropRate: 0.1, duplicateRate: 0.007, reorderRate: 1, minDelayMs: 2, maxDelayMs: 3 };
  assert.deepEqual(parseLinkFaults(all), all);
  assert.deepEqual(parseLinkFaults({}), NO_FAULTS);
  assert.equal(parseLinkFaults({ minDelayMs: 5 }).maxDelayMs, 5);
});

test('setLinkFaults rejects a value of the wrong type or range, and names its option', () => {
  for (const dropRate of [-0.1, 100]) {
    assert.throws(() => parseLinkFaults({ dropRate }), /dropRate must be a number from 0 to 1/);
  }
  for (const dropRate of [Number.NaN, '0.5' as never]) {
    assert.throws(() => parseLinkFaults({ dropRate }), {
      code: 'KVORUM_INVALID_OPTION',
      message: /dropRate must be a number/,
    });
  }
  assert.throws(() => parseLinkFaults({ minDelayMs: 2, maxDelayMs: 1 }), /maxDelayMs must be an integer from 2/);
  assert.throws(() => parseLinkFaults({ cut: 1 as never }), /cut must be true or false/);
});
