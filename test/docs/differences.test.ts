/** Checks that docs/etcd.md tells users about every difference that the differential tests allow. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_DIFFERENCES } from '../support/known-differences.js';
import { pages } from './pages.js';

const { prose } = pages.find(({ path }) => path === 'docs/etcd.md') ?? assert.fail('docs/etcd.md does not exist');
const section = prose.split(/^## /m).find(text => text.startsWith('Differences\n')) ?? '';
/** The list items of the section "Differences", each on one line. */
const items = (section.match(/^- .*(?:\n {2}.*)*/gm) ?? []).map(item => item.replace(/\s+/g, ' '));

for (const { name, documentedAs } of KNOWN_DIFFERENCES) {
  test(`docs/etcd.md lists the known difference "${name}"`, () => {
    const count = items.filter(item => item.includes(documentedAs)).length;
    assert.equal(count, 1, `one list item under "Differences" must contain "${documentedAs}", but ${count} do`);
  });
}

test('no two known differences refer to the same item of docs/etcd.md', () => {
  const found = KNOWN_DIFFERENCES.flatMap(({ documentedAs }) => items.filter(item => item.includes(documentedAs)));
  assert.deepEqual(found, [...new Set(found)]);
});
