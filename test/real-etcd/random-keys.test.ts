import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareBytes } from '../../src/base/bytes.js';
import { Prng } from '../../src/base/prng.js';
import type { Operation } from '../../src/client/client.js';
import { KeyDifference, type SavedKey } from '../../src/real-etcd/keys.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';

/** Neighbors such as `[1]` and `[1, 0]` have no key between them. */
const KEYS = [0, 1, 2, 255]
  .flatMap(first => [[first], [first, 0], [first, 0, 0], [first, 255]])
  .map(k => Uint8Array.from(k));

function createKey(keyBytes: Uint8Array, random: Prng): SavedKey {
  const valueBytes = new Uint8Array(200 * random.nextBelow(2));
  return { keyBytes, valueBytes, version: 1 + random.nextBelow(3), lease: BigInt(random.nextBelow(2)) };
}

/** Applies an operation as etcd does, and returns the sorted keys. */
function apply(keys: readonly SavedKey[], operation: Operation): SavedKey[] {
  if ('delete' in operation) {
    const { from, to } = operation.delete as { from: Uint8Array; to: Uint8Array };
    return keys.filter(({ keyBytes }) => compareBytes(keyBytes, from) < 0 || compareBytes(keyBytes, to) >= 0);
  }
  const { put, value, lease = 0n } = operation as { put: Uint8Array; value: Uint8Array; lease?: bigint };
  const previous = keys.find(({ keyBytes }) => keyBytes === put);
  const written = { keyBytes: put, valueBytes: value, version: (previous?.version ?? 0) + 1, lease };
  return [...keys.filter(key => key !== previous), written].sort((a, b) => compareBytes(a.keyBytes, b.keyBytes));
}

test('KeyDifference plans writes that restore the saved keys, stay within the limits, and spare equal keys', t => {
  const events = requireEvents(t, ['spared key', 'deleted run', 'several transactions', 'repeated put']);
  for (const seed of seeds(300, 3_000)) {
    const random = new Prng(seed);
    const saved = KEYS.flatMap(key => (random.nextBelow(2) === 0 ? [] : createKey(key, random)));
    const current = KEYS.flatMap(key => {
      const choices = [[], saved.filter(({ keyBytes }) => keyBytes === key), [createKey(key, random)]];
      return choices[random.nextBelow(choices.length)] as SavedKey[];
    });
    const limits = { maxTxnOps: 1 + random.nextBelow(4), maxRequestBytes: 1_600 };
    const difference = new KeyDifference(saved);
    for (const key of current) difference.add(key);
    let keys = current;
    for (const [at, step] of [...difference.plan(limits)].entries()) {
      if (step.length > 1) events.count('several transactions');
      if (at > 1) events.count('repeated put');
      for (const transaction of step) {
        const values = transaction.reduce((sum, each) => sum + ('value' in each ? each.value.length : 0), 0);
        assert.ok(transaction.length <= limits.maxTxnOps && values < 600, `seed ${seed}`);
      }
      for (const operation of step.flat().reverse()) {
        const { length } = keys;
        keys = apply(keys, operation);
        if (length - keys.length > 1) events.count('deleted run');
      }
    }
    assert.deepEqual(keys, saved, `seed ${seed}`);
    for (const key of current.filter(each => saved.includes(each))) {
      assert.ok(keys.includes(key), `seed ${seed}`);
      events.count('spared key');
    }
  }
});
