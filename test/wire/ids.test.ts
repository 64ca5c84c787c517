import assert from 'node:assert/strict';
import { test } from 'node:test';
import { idFromHex, idToHex } from '../../src/wire/ids.js';

test('ids round-trip through hex, and invalid hex is rejected', () => {
  assert.equal(idToHex(0xad5792b1c17b2bcn), 'ad5792b1c17b2bc');
  assert.equal(idFromHex('ad5792b1c17b2bc'), 0xad5792b1c17b2bcn);
  for (const wrong of ['', 'xyz', '0x12', '11112222333344445', '-1']) assert.equal(idFromHex(wrong), undefined);
});
