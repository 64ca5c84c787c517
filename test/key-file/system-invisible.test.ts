/** Invisible characters in key files, as pasting and joining files leave them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse, tryParse } from './parse.js';

const CHARACTERS = [
  ...'\u00a0\u00ad\u200b\u2003\u200e\u2028\u202f\u2060\u3000\ufeff\u0085\u007f',
  '\u200d',
  '\u{e0041}',
];
const FILES = {
  YAML: `---
# note
a: 1 # note
b:
  c: &x "y"
  d:
    - 2
    - e: [*x, {f: g}]
'h': |
  i
j:
  k: l
m:
  - n
`,
  JSON: '{\n  "a": 1,\n  "b": {"c": ["y", true]}\n}\n',
};

for (const [syntax, file] of Object.entries(FILES)) {
  test(`an invisible character at any position of ${syntax} changes no key and no structure silently`, async () => {
    const expected = await parse(file);
    for (const character of CHARACTERS) {
      for (let at = 0; at <= file.length; at++) {
        // The character is inserted, or takes the place of white space.
        for (const replaced of /\s/.test(file.charAt(at)) ? ['', file.charAt(at)] : ['']) {
          const changed = file.slice(0, at) + character + file.slice(at + replaced.length);
          // Only these characters can be taken for the end of a line.
          if (replaced === '\n' && !'\u0085\u2028\ufeff'.includes(character)) continue;
          const { keys, warnings } = await tryParse(changed);
          if (keys === undefined || warnings.length > 0) continue;
          const restored = Object.entries(keys).map(([key, value]) => [key, value.replaceAll(character, '')]);
          assert.deepEqual(Object.fromEntries(restored), expected, JSON.stringify(changed));
        }
      }
    }
  });
}

test('the error for an invisible character names it and its line', async () => {
  const cases = [
    ['a:\u00a01\nb: 2\n', /^f:1: .*U\+00A0 \(no-break space\)/],
    ['a:\n  b: 1\n\u00a0\u00a0c: 2\n', /^f:3: .*U\+00A0/],
    ['a: 1\nb\u200bc: 2\n', /^f:2: .*U\+200B/],
    ['a: 1\ufeffb: 2\n', /^f:1: .*U\+FEFF/],
    ['{"a": 1,\n\u00a0"b": 2}', /^f:2: .*U\+00A0/],
    ['{"a": 1,\n"\u200eb": 2}', /^f:2: .*U\+200E/],
  ] as const;
  for (const [file, message] of cases) assert.match((await tryParse(file)).error ?? '', message, JSON.stringify(file));
});

test('joined files are read as one, each with its byte order mark', async () => {
  const joined = '\ufeffa: |\r\n  x\r\n\ufeff# note\r\nb: 2\n\ufeffc: 3\r\n';
  for (const bytes of [Buffer.from(joined), Buffer.from(joined, 'utf16le')]) {
    assert.deepEqual(await tryParse(bytes), { keys: { a: 'x\n', b: '2', c: '3' }, warnings: [] });
  }
});

test('line ends and byte order marks are recognized at any offset of a large file', async () => {
  for (let shift = 0; shift < 6; shift++) {
    const long = 'x'.repeat(1024 * 1024 - 4 - shift);
    assert.deepEqual(await parse(`a: ${long}\r\n\ufeffb: |\r\n y\r\n`), { a: long, b: 'y\n' });
    assert.match((await tryParse(`a: ${long}\r\n\r\nb: *x`)).error ?? '', /^f:3:/);
  }
});

test('invisible characters that belong to a text are stored without a warning', async () => {
  const keys = {
    '👩\u200d💻': '❤\ufe0f',
    'می\u200cخواهم': '1\ufe0f\u20e3',
    price: '5\u00a0€',
    name: '山田\u3000太郎',
  };
  const unquoted = Object.entries(keys).map(entry => entry.join(': '));
  assert.deepEqual(await tryParse(unquoted.join('\n')), { keys, warnings: [] });
  const quoted = '"\\u200bk": "\ufeffx\u00a0"\nb: |\n  x\n  \u00a0y\u200b\n';
  const stored = { '\u200bk': '\ufeffx\u00a0', b: 'x\n\u00a0y\u200b\n' };
  assert.deepEqual(await tryParse(quoted), { keys: stored, warnings: [] });
});

test('a key with an unusual space, as earlier exports have it, is stored with a warning', async () => {
  for (const [file, key] of [
    ["'\u00a0a': 1", '\u00a0a'],
    ['{"a\u3000b": 1}', 'a\u3000b'],
    ['\u3164a\ufe0f: 1', '\u3164a\ufe0f'],
  ] as const) {
    const { keys, warnings } = await tryParse(file);
    assert.deepEqual(keys, { [key]: '1' });
    assert.match(warnings.join(), /line 1 contains U\+/);
  }
});
