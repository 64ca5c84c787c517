/** The syntax of key files: what users write, what export writes, and the errors. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEY_FILE_BYTES_MAX, KEY_FILE_KEYS_MAX, KeyFileBuilder } from '../../src/key-file/format/entries.js';
import { parseKeyFile } from '../../src/key-file/format/parse.js';
import { formatKeyFile } from '../../src/key-file/format/write.js';
import { parse } from './parse.js';

const code = 'KVORUM_INVALID_KEY_FILE';

/** More entries than the YAML reader parses in one piece. */
const MANY_LINES = Array.from({ length: 5_000 }, (_, at) => `filler/${at}: x\n`).join('');

test('parseKeyFile stores scalars as typed', async () => {
  for (const text of ['007', '1.10', 'No', 'null', '~', '0x1F', '1e3', '2024-01-02', '12345678901234567890', 'a#b']) {
    assert.deepEqual(await parse(`${text}: ${text} # comment`), { [text]: text });
  }
  assert.deepEqual(await parse('a:\nb: # none\nc: |\n  x\n  y\n'), { a: '', b: '', c: 'x\ny\n' });
  const json = '{"a": 1.10, "b": null, "c": 12345678901234567890, "d": "\\u00e9"}';
  assert.deepEqual(await parse(json), { a: '1.10', b: 'null', c: '12345678901234567890', d: 'é' });
});

test('parseKeyFile stores a nested value as JSON, with its numbers and the order of its fields as typed', async () => {
  const a = '{"z":1.10,"2":[true,null,"007","No","1"],"__proto__":{"s":"x y"}}';
  assert.deepEqual(await parse('a:\n  z: 1.10\n  2: [True, ~, 007, No, "1"]\n  __proto__: {s: x y}'), { a });
  assert.deepEqual(await parse(`{"a": ${a.replaceAll(',', ' ,\n\t')}}`), { a });
  assert.deepEqual(await parse('a:\n- 1\n- k: v\nb: [k: v]'), { a: '[1,{"k":"v"}]', b: '[{"k":"v"}]' });
});

test('parseKeyFile resolves aliases and merge keys, also far from their anchor', async () => {
  const { b, c } = await parse(`a: &base {x: 1, y: &two 2}\n${MANY_LINES}b: {y: 3, <<: *base}\nc: *two`);
  assert.deepEqual([b, c], ['{"y":3,"x":1}', '2']);
});

test('parseKeyFile reads one YAML document with markers, indentation or braces', async () => {
  for (const text of ['%YAML 1.1\n---\na: No\n...\n', '---\na: No\n---\n', '  a: No', '{a: No}', '# c\n{"a": "No"}']) {
    assert.deepEqual(await parse(text), { a: 'No' }, text);
  }
  assert.equal(Object.keys(await parse(`# c\n{\n${MANY_LINES.replaceAll('\n', ',\n')}}`)).length, 5_000);
  assert.deepEqual(await parse('{}'), {});
});

test('parseKeyFile gives the same result for every encoding, byte order mark and line end', async () => {
  for (const text of ['a: |\n  é\n  😀\n', '{\n"a": "é\\n😀\\n"\n}\n']) {
    for (const variant of ['\n', '\r\n', '\r'].flatMap(end =>
      ['', '\ufeff'].map(mark => mark + text.replaceAll('\n', end)),
    )) {
      const utf16 = () => Buffer.from(variant, 'utf16le');
      for (const bytes of [Buffer.from(variant), utf16(), utf16().swap16()]) {
        assert.deepEqual(await parse(bytes), { a: 'é\n😀\n' });
      }
    }
  }
});

test('parseKeyFile rejects an invalid file with one line that names the line of the mistake', async () => {
  const aliases = Array.from({ length: 9 }, (_, at) => `k${at + 1}: &a${at + 1} [${`*a${at},`.repeat(10)}]\n`).join('');
  const cases: readonly [string | Buffer, number, RegExp][] = [
    ['a: 1\nb: 2\n"a": 3', 3, /duplicate key "a", first at line 1/],
    ['{"a": 1,\n"a": 2}', 2, /duplicate key/],
    ['a:\n  b: 1\n  b: 2', 3, /duplicate field/],
    ['a: 1\n"": 2', 2, /cannot be empty/],
    ['a: 1\n: 2', 2, /cannot be empty/],
    ['a: 1\nb: c: d', 2, /invalid YAML/],
    ['a: 1\nb:2\n', 2, /invalid YAML/],
    ['a:\n\tb: 1', 2, /indent with spaces/],
    ['a: "C:\\dir"', 1, /single quotes/],
    [`a: 1\nb: "${'\\d'.repeat(2_000_000)}"`, 2, /single quotes/],
    ['// note\n{"a": 1}', 1, /invalid JSON/],
    ['A=1\nB=2', 1, /expected a mapping, found .*key=value/],
    ['a: 1\nB=2', 2, /key=value/],
    ['/app/a\n1\n', 1, /expected a mapping, found the text '\/app\/a'/],
    ['# note\n- a\n- *syntax error', 2, /expected a mapping, found a list/],
    ['[{"key": "a"}, *syntax error', 1, /expected a mapping, found a list/],
    ['{\n“a”: “b”}', 2, /curly quotes/],
    ['[db]\nport = 1', 1, /INI or TOML/],
    ['<!DOCTYPE html>\n<title>a: b</title>', 1, /HTML/],
    ['```yaml\na: 1\n```\n', 1, /Markdown fence/],
    ['```json\n{"a": 1}\n```\n', 1, /Markdown fence/],
    ['Use this file:\n\n```yaml\na: 1\n```\n', 3, /Markdown fence/],
    ['a: 1\n```\n', 2, /Markdown fence/],
    ['{"a": 1}\n```\n', 2, /Markdown fence/],
    ['a: 1\n<<<<<<< HEAD\nb: 1\n=======\nb: 2\n>>>>>>> main\n', 2, /merge conflict/],
    ['{a:1}', 1, /no value/],
    ['a: 1\ncolor: #fff', 2, /needs quotes/],
    ['password: &x7', 1, /needs quotes/],
    ['password: !x7', 1, /unknown tag/],
    ['password: *x7', 1, /unknown alias/],
    ['a: &a [*a]', 1, /unknown alias/],
    ['a: {{name}}', 1, /must be text/],
    ['a: &a {b: 1}\n<<: *a', 2, /merges only within/],
    ['a: !!binary "%"', 1, /base64/],
    ['{"a": "!!binary %"}', 1, /base64/],
    ['a: [!!binary AA==]', 1, /JSON cannot hold/],
    ['a: "\\ud800"', 1, /surrogate/],
    ['a: 1\n---\nb: 2', 3, /second YAML document/],
    [`a: ${'x'.repeat(40_000)}\n---\nb: 2`, 3, /second YAML document/],
    [`${MANY_LINES}a: b: c`, 5_001, /invalid YAML/],
    [`a: ${'['.repeat(100_000)}`, 1, /nesting/],
    [`{"a": ${'['.repeat(100_000)}`, 1, /nesting/],
    [`k0: &a0 xxxxxxxxxx\n${aliases}`, 8, /too large/],
    [`a: &a {x: ${'x'.repeat(1_000_000)}}\n${'c: {x: 1, <<: *a}\n'.repeat(70)}`, 69, /aliases repeat/],
    ['{"a": 1,\n}', 2, /invalid JSON/],
    ['{"a": [1\n2]}', 2, /invalid JSON/],
    ['{\n// note\n"a": 1}', 2, /invalid JSON/],
    ['{"a": "x\n"}', 1, /closing quote/],
    ['{"a": 1}\n{"b": 2}', 2, /end of the file/],
    ['{"header":{"revision":2},"kvs":[{"key":"YQ=="}],"count":1}', 1, /--keys-only/],
    ['{"header":{"revision":2},"count":1}', 1, /--count-only/],
    ['{"header":{"revision":2},\n"kvs":[null]}', 2, /kvs\[0\]\.key/],
    [Buffer.from('a: 1\nb: café', 'latin1'), 2, /invalid UTF-8/],
    ['a: 1\nb: \x1b[0m', 2, /control character/],
  ];
  for (const [contents, line, cause] of cases) {
    const message = new RegExp(`^f:${line}: .*${cause.source}.*$`);
    await assert.rejects(parse(contents), { code, message }, String(contents).slice(0, 60));
  }
});

test('parseKeyFile rejects a file without content, which a failed export leaves', async () => {
  for (const text of ['', '\n', '# keys\n', '---\n']) await assert.rejects(parse(text), { code, message: /empty/ });
});

test('a key file is limited in its size and in its number of keys', async () => {
  await assert.rejects(parseKeyFile(new Uint8Array(KEY_FILE_BYTES_MAX + 1), 'f'), { code, message: /64 MiB/ });
  const [file, key] = [new KeyFileBuilder('f'), Uint8Array.of(1)];
  for (let count = 0; count < KEY_FILE_KEYS_MAX; count++) file.add(key, key);
  assert.throws(() => file.add(key, key), { code, message: /500,000 keys/ });
});

test('formatKeyFile writes text plainly, lines as a block, and other bytes as base64', () => {
  const values = ['http://db:5432/a', '8080', '007', '{"a": 1}', 'x\n  y\n', 'a\r\n', '', '\xff'];
  const entries = values.map((value, at) => ({ key: Buffer.from(`/k${at}`), value: Buffer.from(value, 'latin1') }));
  const yaml = `/k0: http://db:5432/a
/k1: 8080
/k2: '007'
/k3: '{"a": 1}'
/k4: |
  x
    y
/k5: "a\\r\\n"
/k6: ''
/k7: !!binary /w==
`;
  assert.equal(formatKeyFile(entries, 'yaml'), yaml);
  assert.equal(formatKeyFile(entries.slice(6), 'json'), '{\n  "/k6": "",\n  "/k7": "!!binary /w=="\n}\n');
});
