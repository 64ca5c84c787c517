/** Large YAML documents are parsed in parts, which bounds the memory of the parser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { parseInParts } from '../../../src/kubernetes/manifests/parts.js';
import { parseYaml } from '../../../src/kubernetes/manifests/yaml.js';

test('parseInParts returns the value of a large list, and parses at most 3 MiB at a time', () => {
  const items = [...'abcde'].map(name => ({ metadata: { name }, data: { a: name.repeat(1e6), b: '- b\nc: d\n' } }));
  const list = { apiVersion: 'v1', items, kind: 'List' };
  for (const indentSeq of [true, false]) {
    const value = parseInParts({ file: 'f', line: 1, lines: stringify(list, { indentSeq }).split('\n') }, part => {
      assert.ok(part.lines.join('\n').length <= 3 * 1024 * 1024);
      return parseYaml(part);
    });
    assert.deepEqual(value, list);
  }
});
