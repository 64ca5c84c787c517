/** Key files that need the most memory for their size are read or rejected within a heap of 512 MB. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KEY_FILE_BYTES_MAX } from '../../src/key-file/format/entries.js';
import { formatKeyFile } from '../../src/key-file/format/write.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';

const REJECTED = 'KVORUM_INVALID_KEY_FILE';
const READ = `
  import { readKeyFile } from ${JSON.stringify(new URL('../../src/key-file/read.js', import.meta.url))};
  console.log(await readKeyFile(process.argv[1]).then(() => 'read', error => error.code));`;

/** Returns a text of the maximum size. A character beyond Latin-1 doubles its memory. */
function fill(start: string, unit: string, end = ''): string {
  return start + unit.repeat((KEY_FILE_BYTES_MAX - Buffer.byteLength(start + end)) / unit.length) + end;
}

function repeat(count: number, format: (at: number) => string): string {
  return Array.from({ length: count }, (_, at) => format(at)).join('');
}

function exportValue(text: string): string {
  return formatKeyFile([{ key: Buffer.from('€'), value: Buffer.from(text) }], 'yaml');
}

/** The files that are read are just within the estimate, so they fail if a new YAML library needs more memory. */
const FILES: Record<string, readonly [contents: () => string, result: string]> = {
  'a JSON list': [() => fill('[', '{"key":"a","value":"b"},', '1]'), REJECTED],
  'a JSON value with many lines': [() => fill('{"€":[', '1,\r', '1]}'), 'read'],
  "etcdctl's output with many strings": [() => fill('{"header":{"revision":1},"kvs":["€",', '"ab",', '1]}'), REJECTED],
  'a block of 2 million lines': [() => `€: |\n${'  x\n'.repeat(2_200_000)}`, 'read'],
  'a block of the maximum size': [() => fill('€: |\n', '  x\n'), REJECTED],
  'text in double quotes': [() => `a: "${'€'.repeat(5_800_000)}"`, 'read'],
  'longer text in double quotes': [() => `a: "${'€'.repeat(15_000_000)}"`, REJECTED],
  'nested lists': [() => `a: [${'[[[[[[[[]]]]]]]],'.repeat(28_000)}]`, 'read'],
  'more nested lists': [() => `a: [${'[[[[[[[[]]]]]]]],'.repeat(80_000)}]`, REJECTED],
  'many syntax errors': [() => `a: [${'@,'.repeat(300_000)}]`, REJECTED],
  'aliases of control characters': [() => `a: &a "€${'\\0'.repeat(500_000)}"\nb: [${'*a,'.repeat(110)}]`, REJECTED],
  'merges with anchors': [
    () => `a: &a {${repeat(1_000, at => `${at}: 1,`)}}\n${repeat(8_000, at => `k${at}: &b${at} {<<: *a}\n`)}`,
    REJECTED,
  ],
  'an export of many lines': [() => exportValue('x\n'.repeat(4_000_000)), 'read'],
  'an export of long text with escapes': [() => exportValue(`\t${'x'.repeat(20_000_000)}`), 'read'],
};

for (const [name, [contents, result]] of Object.entries(FILES)) {
  test(`a key file with ${name} is ${result === REJECTED ? 'rejected' : 'read'} within a heap of 512 MB`, async t => {
    const path = join(temporaryDirectory(t), 'keys');
    writeFileSync(path, contents());
    const args = ['--max-old-space-size=512', '--input-type=module', '--eval', READ, path];
    assert.equal((await readOutput(process.execPath, args)).trim(), result);
  });
}
