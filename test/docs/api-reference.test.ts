/** The generated API reference, as a reader sees it. `.ci/run` checks that it is current. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apiPages } from './pages.js';

/** The texts without their invisible anchors. */
const texts = new Map(apiPages.map(({ path, text }) => [path, text.replace(/<a id="[^"]*"><\/a>/g, '')]));

function listDeclarations(text: string): string[] {
  return text.match(/(?<=^### ).+/gm) ?? [];
}

function readDeclaration(page: string, name: string): string {
  const sections = texts.get(`docs/api/${page}.md`)!.split(/^(?=#{2,3} )/m);
  return sections.find(section => section.startsWith(`### ${name}\n`)) ?? assert.fail(`${page} lacks ${name}`);
}

test('every label in the API reference, such as "Returns:", is followed by its text', () => {
  const all = [...texts.values(), '# The end'].join('\n');
  assert.match(all, /^\*\*Returns:\*\* \w/m);
  assert.deepEqual(all.match(/^\*\*[\w ]+:\*\*\s*(?=^#|^\*\*[\w ]+:\*\*)/gm) ?? [], []);
});

test('each page of the API reference begins with a table of contents that has all its declarations', () => {
  for (const [path, text] of texts) {
    const [, contents = ''] = text.split(/^## /m);
    for (const name of listDeclarations(text))
      assert.ok(contents.startsWith('Contents\n') && contents.includes(`[${name}](`), `${path}: ${name}`);
  }
});

test('the pages of the cluster and the client begin with their main function and class', () => {
  const readFirstTwo = (page: string) => listDeclarations(texts.get(`docs/api/${page}.md`)!).slice(0, 2);
  assert.deepEqual(readFirstTwo('kvorum'), ['startCluster()', 'Cluster']);
  assert.deepEqual(readFirstTwo('kvorum.client'), ['connect()', 'EtcdClient']);
});

test('a type in the API reference links to the methods and options that it inherits', () => {
  assert.match(readDeclaration('kvorum', 'ClusterMember'), /\[kill\(\)\]\(#/);
  assert.match(readDeclaration('kvorum.simulator', 'WorldMember'), /kill\(\)/);
  assert.match(readDeclaration('kvorum.client', 'RangeOptions'), /\[limit\]\(#.*\[timeoutMs\]\(#/);
});
