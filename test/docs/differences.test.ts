/** Checks that docs/differences.md tells users about every difference that the differential tests allow. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_DIFFERENCES } from '../support/known-differences.js';
import { pages } from './pages.js';

const PAGE = 'docs/differences.md';
const { prose } = pages.find(({ path }) => path === PAGE) ?? assert.fail(`${PAGE} does not exist`);
/** The list items of the page, each on one line. */
const items = (prose.match(/^- .*(?:\n {2}.*)*/gm) ?? []).map(item => item.replace(/\s+/g, ' '));

for (const { name, documentedAs } of KNOWN_DIFFERENCES) {
  test(`${PAGE} lists the known difference "${name}"`, () => {
    const count = items.filter(item => item.includes(documentedAs)).length;
    assert.equal(count, 1, `one list item must contain "${documentedAs}", but ${count} do`);
  });
}

test(`no two known differences refer to the same item of ${PAGE}`, () => {
  const found = KNOWN_DIFFERENCES.flatMap(({ documentedAs }) => items.filter(item => item.includes(documentedAs)));
  assert.deepEqual(found, [...new Set(found)]);
});
