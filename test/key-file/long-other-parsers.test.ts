/** libyaml, PyYAML and Python's JSON parser read every byte of an export. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { parseKeyFile } from '../../src/key-file/format/parse.js';
import { formatKeyFile } from '../../src/key-file/format/write.js';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { countValueKinds, generateEntries, pick, toHex, VALUE_KINDS } from './generate.js';

const READER = join(packageRoot, 'test', 'key-file', 'read_export.py');
/** Characters that a parser or the export may treat specially. */
const SPECIAL = /[\0-\xff\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\p{Noncharacter_Code_Point}]/u;
const RUN_LENGTH = 128;
const NUMBER_PARTS = [...'0011 79__..::+-eExXobBtTZ=~', 'inf', 'nan', '2024-01-02', '10:00:00', 'true', 'null'];

/** Returns texts with every code point: in runs, and the special ones alone and at each position in a line. */
function listUnicode(): string[] {
  const all = Array.from({ length: 0x11_0000 }, (_, code) => String.fromCodePoint(code)).filter(
    character => !/\p{Surrogate}/u.test(character),
  );
  const ordinary = all.filter(character => !SPECIAL.test(character));
  const runs = Array.from({ length: Math.ceil(ordinary.length / RUN_LENGTH) }, (_, at) =>
    ordinary.slice(at * RUN_LENGTH, (at + 1) * RUN_LENGTH).join(''),
  );
  const special = all.filter(character => SPECIAL.test(character));
  return [...runs, ...special.flatMap(one => [one, `a${one}b`, `a${one}`, `a\n${one}b\n`])];
}

function listEntries(prng: Prng): { key: Buffer; value: Buffer }[] {
  const numbers = Array.from({ length: 10_000 }, () =>
    Array.from({ length: 1 + prng.nextBelow(5) }, () => pick(prng, NUMBER_PARTS)).join(''),
  );
  // Around the maximum length of an implicit key, in characters and in bytes.
  const long = [...'aé€😀'].flatMap(one =>
    [250, 257, 333, 342, 500, 513, 1_000, 1_025].map(count => one.repeat(count)),
  );
  const texts = [...listUnicode(), ...numbers, ...long].map(text => Buffer.from(text));
  const entries = [...texts.map(text => ({ key: text, value: text })), ...generateEntries(prng, 3_000)];
  return entries
    .sort((a, b) => Buffer.compare(a.key, b.key))
    .filter(({ key }, at) => !entries[at - 1]?.key.equals(key));
}

function assertEqualEntries(actual: readonly string[], expected: readonly string[], parser: string): void {
  for (const [at, entry] of expected.entries()) assert.equal(actual[at], entry, `${parser} misreads ${entry}`);
  assert.equal(actual.length, expected.length, parser);
}

test('other parsers and an import read an export with every code point exactly', async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const entries = listEntries(new Prng(singleSeed(t)));
  countValueKinds(requireEvents(t, VALUE_KINDS), entries);
  const expected = toHex(entries);
  for (const [format, parsers] of [
    ['yaml', ['CSafeLoader', 'SafeLoader']],
    ['json', ['json']],
  ] as const) {
    const input = formatKeyFile(entries, format);
    const file = await parseKeyFile(Buffer.from(input), format);
    assertEqualEntries(toHex(file.entries), expected, 'kvorum');
    assert.deepEqual(file.warnings, []);
    for (const parser of parsers) {
      assertEqualEntries((await readOutput(python, [READER, parser], { input })).trim().split('\n'), expected, parser);
    }
  }
});
