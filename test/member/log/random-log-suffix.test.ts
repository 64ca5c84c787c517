import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { joinLogSuffix, type LogPart } from '../../../src/member/log/log-suffix.js';
import { type Entry, EntryType } from '../../../src/member/raft/types.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

/** Writes the records of a follower whose leaders replace uncommitted entries. */
function createHistory(prng: Prng) {
  const log: Entry[] = [];
  const parts: LogPart[] = [];
  const predecessors = new Map<Entry, Entry | undefined>();
  let term = 0;
  for (let sequence = 1; sequence <= 12; sequence += 1) {
    const isNewTerm = term === 0 || prng.nextBelow(3) === 0;
    if (isNewTerm) {
      term += 1;
      log.length = Math.max(0, log.length - prng.nextBelow(4));
    }
    const entries = Array.from({ length: prng.nextBelow(3) + Number(isNewTerm) }, (_, at) => {
      const data = new Uint8Array(isNewTerm && at === 0 ? 0 : 1);
      const entry = { type: EntryType.Normal, index: log.length + 1, term, data };
      predecessors.set(entry, log.at(-1));
      log.push(entry);
      return entry;
    });
    parts.push({ sequence, entries });
  }
  return { log, parts, predecessors };
}

test('joinLogSuffix returns the whole log from all records, and never mixes two histories from some', t => {
  const events = requireEvents(t, ['complete despite a loss', 'shortened', 'has replaced entries']);
  for (const seed of seeds(2_000, 20_000)) {
    const prng = new Prng(seed);
    const { log, parts, predecessors } = createHistory(prng);
    const applied = log[prng.nextBelow(log.length)] as Entry;
    const whole = log.slice(applied.index);
    assert.deepEqual(joinLogSuffix(applied, parts), whole, `seed ${seed}`);
    const remaining = parts.toSpliced(prng.nextBelow(parts.length), 1 + prng.nextBelow(4));
    const suffix = joinLogSuffix(applied, remaining);
    for (const [at, entry] of suffix.entries()) {
      assert.equal(predecessors.get(entry), suffix[at - 1] ?? applied, `seed ${seed}`);
    }
    if (suffix.some(entry => !log.includes(entry))) events.count('has replaced entries');
    else events.count(suffix.length < whole.length ? 'shortened' : 'complete despite a loss');
  }
});
