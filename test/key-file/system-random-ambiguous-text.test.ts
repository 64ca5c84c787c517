/** Unquoted text that YAML may take for syntax, at each position of generated documents. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { pick } from './generate.js';
import { parse, tryParse } from './parse.js';

const AMBIGUOUS = [
  ...['#fff', '#1', '##', '&x7Tq', '&a=1&b=2', '&x7 Tq', '&copy; 2024', '&', '*x7', '*', '*.log', '!x7', '!', '! x'],
  ...['!!x', '>', '|', '>5', '>-', '|+', '>=2', '||', '?', '? x', '?x', ':', ': x', ':x', '%x', '@x', '`x`', '=', '<<'],
  ...['{name}', '{{name}}', '{a:1}', '{a,b}', '[x] y', "'x' y", '"x', 'a#b', 'a&b', '-x', '007', 'No', '1:30', '--'],
  ...['build #7', 'press #', 'a\t#b c', 'issue #7: fix', 'a ##b', 'a ##', '7 up #1'],
];

/** A document whose leaves are numbered. */
type Tree = number | Tree[] | { [field: string]: Tree };
type Style = 'block' | 'flow' | 'wrapped flow';

function generateTree(prng: Prng, depth: number, nextLeaf: () => number): Tree {
  const kind = depth === 0 ? 'leaf' : pick(prng, ['leaf', 'list', 'list', 'mapping', 'mapping']);
  if (kind === 'leaf') return nextLeaf();
  const children = Array.from({ length: 1 + prng.nextBelow(2) }, () => generateTree(prng, depth - 1, nextLeaf));
  return kind === 'list' ? children : Object.fromEntries(children.map((child, at) => [`f${at}`, child]));
}

/** Returns the text that follows the `:` or `-` of the tree's parent. */
function format(tree: Tree, style: Style, indent: string, toText: (leaf: number) => string): string {
  if (typeof tree === 'number') return ` ${toText(tree)}`;
  const isList = Array.isArray(tree);
  const items = Object.entries(tree).map(([field, child]) => {
    const mark = !isList ? `${field}:` : style === 'block' ? '-' : '';
    return mark + format(child, style, `${indent}  `, toText);
  });
  if (style === 'block') return items.map(item => `\n${indent}${item}`).join('');
  // A comment on its own line is meant as one, so every line begins with a fixed element.
  const separator = style === 'flow' ? ',' : isList ? `,\n${indent}z,` : `,\n${indent}`;
  return isList ? ` [${items.join(separator)} ]` : ` {${items.join(separator)} }`;
}

/** Returns the stored value of a tree. */
function toStored(tree: Tree, style: Style, toText: (leaf: number) => string): string {
  if (typeof tree === 'number') return toText(tree);
  return JSON.stringify(tree, (_, node) => {
    if (typeof node === 'number') return toText(node);
    return Array.isArray(node) && style === 'wrapped flow' ? node.flatMap(item => ['z', item]).slice(1) : node;
  });
}

for (const style of ['block', 'flow', 'wrapped flow'] as const) {
  test(`ambiguous text at any depth in ${style} style is stored as typed or rejected`, async t => {
    const events = requireEvents(t, ['stored', 'rejected']);
    for (const seed of seeds(6, 60)) {
      const prng = new Prng(seed);
      let leaves = 0;
      const trees = Object.entries({ a: 3, b: 1 }).map(
        ([key, depth]) => [key, generateTree(prng, depth, () => leaves++)] as const,
      );
      for (let position = 0; position < leaves; position++) {
        for (const text of ['word', ...AMBIGUOUS]) {
          const toText = (leaf: number): string => (leaf === position ? text : `v${leaf}`);
          const file = trees.map(([key, tree]) => `${key}:${format(tree, style, '  ', toText)}\n`).join('');
          const { keys } = await tryParse(file);
          if (text !== 'word') events.count(keys === undefined ? 'rejected' : 'stored');
          if (text !== 'word' && keys === undefined) continue;
          const expected = Object.fromEntries(trees.map(([key, tree]) => [key, toStored(tree, style, toText)]));
          assert.deepEqual(keys, expected, `seed ${seed}:\n${file}`);
        }
      }
    }
  });
}

test('text that YAML would drop is an error that shows a quoted form, which stores the text', async () => {
  for (const text of ['#fff', '&x7', '&copy; 2024', '>5', '{name}']) {
    assert.match((await tryParse(`a:\n  - b: ${text}\n`)).error ?? '', /^f:2: .*quotes/, text);
  }
  for (const text of ['&x7 Tq', "&x7 it's", 'build #7', 'build #7 of 9', 'press #', '&x7 build #7', '|', '>', '>-']) {
    const quoted = `'${text.replaceAll("'", "''")}'`;
    for (const before of ['a: 1\nb: ', 'a:\n  b: ', 'a:\n  - ']) {
      const { error = '' } = await tryParse(`${before}${text}\nz: 1\n`);
      assert.ok(error.startsWith('f:2: ') && error.includes(`write ${quoted}`), `${text}: ${error}`);
    }
    assert.deepEqual(await parse(`a: ${quoted}`), { a: text });
  }
});

test('a comment that cannot be part of the value is accepted, at the top level and within a value', async () => {
  const marks = ['#seconds', '#NOTE remove', '#', '##', '#7', '## or prod', '### note'];
  const lines = [
    ...['30', '-1.5e3', '0755', '0x1F', '.5', 'true', 'False', 'null', '~'].flatMap(value =>
      marks.map(comment => [value, comment]),
    ),
    ...['dev', 'two words', ''].flatMap(value => ['## or prod', '###\tnote'].map(comment => [value, comment])),
  ];
  for (const [value, comment] of lines) {
    for (const before of ['a: ', 'a:\n  b: ', 'a:\n  - ']) {
      const expected = await parse(`${before}${value}\nz: 1\n`);
      assert.deepEqual(await parse(`${before}${value} ${comment}\nz: 1\n`), expected, `${value} ${comment}`);
    }
  }
});

test('an alias makes only the latest anchor of its name a used one', async () => {
  assert.deepEqual(await parse('a: &x 1\nb: *x\nc: &x 2\nd: *x\n'), { a: '1', b: '1', c: '2', d: '2' });
  assert.match((await tryParse('a: &x 1\nb: &x 2\nc: *x\n')).error ?? '', /^f:1: .*'&x 1'/);
});

test('comments, anchors and empty values keep their meaning within a value', async () => {
  const file = `a: #note
  b: # none
  c:
  #d: 1
  e: &e 1 # one
  f: [*e, #first
    2,
    #3,
    '#4' #last
    ]
  g:
  -
  - ''
`;
  assert.deepEqual(await parse(file), { a: '{"b":null,"c":null,"e":1,"f":[1,2,"#4"],"g":[null,""]}' });
  assert.deepEqual((await tryParse(file)).warnings, []);
});
