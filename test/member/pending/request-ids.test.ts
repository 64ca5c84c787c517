import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RequestIds } from '../../../src/member/pending/request-ids.js';
import { encodeInternalRequest, InternalField } from '../../../src/wire/internal.js';

const SEEDS = [0n, ...Array.from({ length: 63 }, (_, bit) => 1n << BigInt(bit)), 2n ** 64n - 1n];

test('each of the lower 63 bits of the seed changes the request IDs and lease IDs of a member', () => {
  assert.equal(new Set(SEEDS.map(seed => new RequestIds(1n, seed).next())).size, SEEDS.length);
  assert.equal(new Set(SEEDS.map(seed => new RequestIds(1n, seed).nextLeaseId())).size, SEEDS.length);
});

test("with any seed, an entry is as long as etcd's, and a lease ID is positive with 16 digits", () => {
  const entryBytes = (prefix: number) => encodeInternalRequest(InternalField.Put, new Uint8Array(), prefix, 1).length;
  for (const memberId of [0x694d, 0xbcee]) {
    for (const seed of SEEDS) {
      const ids = new RequestIds(BigInt(memberId), seed);
      assert.equal(entryBytes(ids.prefix), entryBytes(memberId));
      assert.match(ids.nextLeaseId().toString(16), /^[1-7][0-9a-f]{15}$/);
    }
  }
});
