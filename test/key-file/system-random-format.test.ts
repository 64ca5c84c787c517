/** Properties of the key file format over seeded inputs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { parseKeyFile } from '../../src/key-file/format/parse.js';
import { formatKeyFile } from '../../src/key-file/format/write.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { countValueKinds, generateBytes, generateEntries, pick, toHex, VALUE_KINDS } from './generate.js';

for (const format of ['yaml', 'json'] as const) {
  test(`a ${format} key file keeps every byte of every key and value, also after Windows has saved it`, async t => {
    const events = requireEvents(t, VALUE_KINDS);
    for (const seed of seeds(12, 300)) {
      const prng = new Prng(seed);
      const entries = generateEntries(prng, pick(prng, [1, 5, 800]));
      countValueKinds(events, entries);
      const text = formatKeyFile(entries, format);
      assert.doesNotMatch(text, /[^\P{Cc}\n\t]|\p{Bidi_Control}|[ \t]$/mu, `seed ${seed}`);
      for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')]) {
        const file = await parseKeyFile(bytes, `seed ${seed}`);
        assert.deepEqual([toHex(file.entries), file.warnings], [toHex(entries), []], `seed ${seed}`);
      }
    }
  });

  test(`a damaged ${format} key file is read, or rejected with one line`, async t => {
    const events = requireEvents(t, ['read', 'rejected']);
    for (const seed of seeds(300, 20_000)) {
      const prng = new Prng(seed);
      const bytes = Buffer.from(formatKeyFile(generateEntries(prng, 3), format));
      const at = prng.nextBelow(bytes.length);
      const damaged = Buffer.concat([
        bytes.subarray(0, at),
        generateBytes(prng),
        bytes.subarray(at + prng.nextBelow(4)),
      ]);
      await parseKeyFile(damaged, 'f').then(
        () => events.count('read'),
        error => {
          events.count('rejected');
          assert.equal(error.code, 'KVORUM_INVALID_KEY_FILE', `seed ${seed}: ${error.stack}`);
          assert.match(error.message, /^f(:\d+)?: \P{Cc}+$/u, `seed ${seed}`);
        },
      );
    }
  });
}

test('a nested value in JSON is accepted exactly if JSON.parse accepts it, and keeps its meaning', async t => {
  const events = requireEvents(t, ['accepted', 'rejected']);
  const tokens = [...'[]{},: \n', '[', ']', '"a"', '"a b":', '"\\""', '"\\x"', '-1.5e3', '01', 'null'];
  for (const seed of seeds(2_000, 100_000)) {
    const prng = new Prng(seed);
    const json = `[${Array.from({ length: prng.nextBelow(6) }, () => pick(prng, tokens)).join('')}]`;
    // The tokens may end the value and add another key, so both sides parse the whole file.
    const file = `{"k":${json}}`;
    const [expected, actual] = await Promise.all(
      [
        Promise.resolve(file).then(text => JSON.parse(text).k),
        parseKeyFile(Buffer.from(file), 'f').then(({ entries }) => {
          const entry = entries.find(({ key }) => Buffer.from(key).toString() === 'k');
          return JSON.parse(Buffer.from(entry?.value ?? []).toString());
        }),
      ].map(value => value.catch(() => 'invalid')),
    );
    assert.deepEqual(actual, expected, `seed ${seed}: ${json}`);
    events.count(expected === 'invalid' ? 'rejected' : 'accepted');
  }
});
