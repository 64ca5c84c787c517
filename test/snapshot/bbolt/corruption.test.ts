/**
 * Crafted databases that each violate one rule, and randomly corrupted ones. Reading must give the right data or an
 * error with a location. It must never crash, and its work must be bounded by the file size.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { checkDatabase } from '../../../src/snapshot/bbolt/checker.js';
import { Database } from '../../../src/snapshot/bbolt/database.js';
import { BboltError, encodeMetaPage, PageKind } from '../../../src/snapshot/bbolt/format.js';
import {
  bucketValue,
  type Content,
  CRAFTED_PAGE_SIZE,
  type CraftedPage,
  craftDatabase,
  encodeDatabase,
  findProblems,
  hexContent,
  MemorySource,
  readContent,
} from './support.js';

const leaf = (...keys: string[]): CraftedPage => ({
  kind: PageKind.Leaf,
  elements: keys.map(key => ({ key, value: `value of ${key}` })),
});
const branch = (...children: [key: string, child: number][]): CraftedPage => ({
  kind: PageKind.Branch,
  elements: children.map(([key, child]) => ({ key, child })),
});
const freelist = (...free: number[]): CraftedPage => ({ kind: PageKind.Freelist, free });
/** Returns a root leaf with the given bucket names and root pages. */
const buckets = (...roots: [name: string, root: number][]): CraftedPage => ({
  kind: PageKind.Leaf,
  elements: roots.map(([name, root]) => ({ key: name, value: bucketValue(root), flags: 1 })),
});

/** Returns a database whose root leaf (page 2) has the bucket `key` at page 3. The given pages start at page 3. */
const withTree = (...pages: (CraftedPage | undefined)[]) => craftDatabase([buckets(['key', 3]), ...pages], { root: 2 });

const CASES: Record<string, [file: Uint8Array, problems: readonly (string | RegExp)[]]> = {
  'a tree of two levels': [withTree(branch(['a', 4], ['c', 5]), leaf('a', 'b'), leaf('c')), []],
  'unreachable pages without a stored freelist': [withTree(leaf('a'), undefined, undefined), []],
  'a free page': [
    craftDatabase([buckets(['key', 3]), leaf('a'), freelist(5), undefined], { root: 2, freelist: 4 }),
    [],
  ],
  'a leaked page': [
    craftDatabase([buckets(['key', 3]), leaf('a'), freelist(), undefined, undefined], { root: 2, freelist: 4 }),
    ['page 5 is neither free nor reachable (and 1 more)'],
  ],
  'a page that is free and in use': [
    craftDatabase([buckets(['key', 3]), leaf('a'), freelist(3)], { root: 2, freelist: 4 }),
    ['page 3 is free and in use'],
  ],
  'a meta page that is free': [
    craftDatabase([buckets(['key', 3]), leaf('a'), freelist(1)], { root: 2, freelist: 4 }),
    [/free pages 1 and 1 are out of order/],
  ],
  'free pages beyond the file': [
    craftDatabase([buckets(['key', 3]), leaf('a'), freelist(9)], { root: 2, freelist: 4 }),
    ['page 4: the free page 9 is beyond 5 pages'],
  ],
  'a freelist longer than its page': [
    craftDatabase([buckets(['key', 3]), leaf('a'), { ...freelist(), header: { count: 200 } }], {
      root: 2,
      freelist: 4,
    }),
    ['page 4: 200 free pages do not fit into it'],
  ],
  'a long freelist with an impossible count': [
    craftDatabase([buckets(['key', 3]), leaf('a'), { ...freelist(2 ** 50), header: { count: 0xffff } }], {
      root: 2,
      freelist: 4,
    }),
    ['page 4: 1125899906842624 free pages do not fit into it'],
  ],
  'a freelist whose count is in its first word': [
    craftDatabase(
      [buckets(['key', 3]), leaf('a'), { ...freelist(2, 5, 6), header: { count: 0xffff } }, undefined, undefined],
      {
        root: 2,
        freelist: 4,
      },
    ),
    [],
  ],
  'a leaf as freelist': [
    craftDatabase([buckets(['key', 3]), leaf('a'), leaf('a')], { root: 2, freelist: 4 }),
    ['page 4: flags 2, expected a freelist'],
  ],
  'a branch that is its own child': [
    withTree(branch(['a', 3], ['b', 4]), leaf('b')),
    ['page 3 is used more than once'],
  ],
  'a cycle of two branches': [withTree(branch(['a', 4]), branch(['a', 3])), ['page 3 is used more than once']],
  'a child that is shared': [withTree(branch(['a', 4], ['b', 4]), leaf('a')), ['page 4 is used more than once']],
  'two buckets in one tree': [
    craftDatabase([buckets(['key', 3], ['lease', 3]), leaf('a')], { root: 2 }),
    ['page 3 is used more than once'],
  ],
  'a bucket whose root is the root page': [
    craftDatabase([buckets(['key', 2])], { root: 2 }),
    ['page 2 is used more than once'],
  ],
  'a chain above the maximum depth': [
    withTree(...Array.from({ length: 100 }, (_, at) => branch(['a', at + 4])), leaf('a')),
    [/the tree is deeper than 64 pages/],
  ],
  'an overflow into another page': [
    withTree(branch(['a', 4], ['b', 5]), { ...leaf('a'), header: { overflow: 1 } }, leaf('b')),
    ['page 5 is used more than once'],
  ],
  'an overflow beyond the file': [
    withTree({ ...leaf('a'), header: { overflow: 0xffffffff } }),
    ['page 3: 4294967295 overflow pages reach beyond the 4 pages'],
  ],
  'a child beyond the file': [withTree(branch(['a', 99])), ['page 99 is out of range (4 pages)']],
  'a child that is a meta page': [withTree(branch(['a', 1])), ['page 1 is out of range (4 pages)']],
  'a child id above 2^53': [withTree(branch(['a', 2 ** 63])), [/^page 92233720368547\d+ is out of range \(4 pages\)/]],
  'a header with the wrong page id': [
    withTree({ ...leaf('a'), header: { id: 9 } }),
    ['page 3: its header has the page id 9'],
  ],
  'invalid page flags': [withTree({ kind: 3 }), ['page 3: flags 3, expected a branch or a leaf']],
  'more elements than fit': [
    withTree({ ...leaf('a'), header: { count: 64 } }),
    ['page 3: 64 elements do not fit into it'],
  ],
  'a branch without children': [withTree(branch()), ['page 3: a branch without children']],
  'an empty leaf below a branch': [
    withTree(branch(['a', 4], ['b', 5]), leaf('a'), leaf()),
    ['page 5: an empty leaf below a branch'],
  ],
  'unsorted keys': [withTree(leaf('a', 'c', 'b')), ['page 3: the keys of elements 1 and 2 are out of order']],
  'a duplicate key': [withTree(leaf('a', 'a')), ['page 3: the keys of elements 0 and 1 are out of order']],
  'unsorted branch keys': [
    withTree(branch(['b', 4], ['a', 5]), leaf('b'), leaf('a')),
    ['page 3: the keys of elements 0 and 1 are out of order'],
  ],
  'a key below its branch': [
    withTree(branch(['a', 4], ['c', 5]), leaf('a'), leaf('b')),
    ["page 5: its first key is less than the parent's"],
  ],
  'a key in the range of the next leaf': [
    withTree(branch(['a', 4], ['c', 5]), leaf('a', 'd'), leaf('e')),
    ["page 4: its last key is not below the next page's first key"],
  ],
  'a key in the range of the next subtree': [
    withTree(branch(['a', 4], ['m', 5]), branch(['a', 6]), leaf('m'), leaf('a', 'z')),
    ["page 6: its last key is not below the next page's first key"],
  ],
  'an element with an unknown flag': [
    withTree({ kind: PageKind.Leaf, elements: [{ key: 'a', flags: 2 }] }),
    ['page 3: element 0 has flags 2'],
  ],
  'an empty key': [withTree(leaf('')), ['page 3: element 0 has a key of 0 bytes']],
  'a root element that is not a bucket': [
    craftDatabase([leaf('stray key\n')], { root: 2 }),
    ['page 2: stray\\x20key\\x0a is not a bucket'],
  ],
  'a bucket with a short header': [
    craftDatabase([{ kind: PageKind.Leaf, elements: [{ key: 'key', value: 'short', flags: 1 }] }], { root: 2 }),
    ['page 2: the bucket key has a header of 5 bytes'],
  ],
  'an inline bucket without a page': [
    craftDatabase([buckets(['key', 0])], { root: 2 }),
    ['bucket key: an inline bucket of 0 bytes'],
  ],
  'an inline bucket with an invalid page': [
    craftDatabase([{ kind: PageKind.Leaf, elements: [{ key: 'key', value: new Uint8Array(32), flags: 1 }] }], {
      root: 2,
    }),
    ['bucket key: the page of an inline bucket is page 0, flags 0, overflow 0'],
  ],
  'several problems in one file': [
    craftDatabase([buckets(['a', 3], ['b', 9], ['c', 4], ['d', 5]), leaf('x', 'a'), leaf('fine'), leaf('y', 'b')], {
      root: 2,
    }),
    [
      'page 3: the keys of elements 0 and 1 are out of order',
      'page 9 is out of range (6 pages)',
      'page 5: the keys of elements 0 and 1 are out of order',
    ],
  ],
  'a root beyond the file': [craftDatabase([leaf()], { root: 77 }), ['the root page 77 is out of range (3 pages)']],
  'a freelist beyond the file': [
    craftDatabase([leaf()], { root: 2, freelist: 77 }),
    ['the freelist page 77 is out of range (3 pages)'],
  ],
  'more pages than the file has': [
    craftDatabase([leaf()], { root: 2, highWater: 2 ** 40 }),
    ['the file is truncated: expected 1099511627776 pages of 1024 bytes, found 3072 bytes'],
  ],
  'a file of zeros': [new Uint8Array(8192), [/^not a bbolt database: page 0: no bbolt magic number, and no second/]],
  'an empty file': [new Uint8Array(0), [/^not a bbolt database: page 0: the file ends before it/]],
};

for (const [name, [file, expected]] of Object.entries(CASES)) {
  test(`the bbolt checker ${expected.length === 0 ? 'accepts' : 'reports'} ${name}`, () => {
    const problems = findProblems(file);
    assert.equal(problems.length, expected.length, problems.join('\n'));
    expected.forEach((problem, at) => {
      if (typeof problem === 'string') assert.equal(problems[at], problem);
      else assert.match(problems[at] as string, problem);
    });
    const isFreelistProblem = problems.some(line => /free/.test(line)) && !/freelist page/.test(problems[0] as string);
    // The reader ignores the freelist. Every other problem is an error for the reader too.
    if (problems.length === 0 || isFreelistProblem) assert.doesNotThrow(() => readContent(file));
    else assert.throws(() => readContent(file), BboltError);
  });
}

test('with one corrupted meta page, the reader uses the other and the checker reports it', () => {
  const content: Content = [['b', [['k', 'v']]]];
  const file = encodeDatabase(content);
  for (const page of [0, 1]) {
    const damaged = file.slice();
    damaged[page * 4096 + 40] = damaged[page * 4096 + 40]! ^ 1;
    assert.deepEqual(findProblems(damaged), [`page ${page}: meta page checksum mismatch`]);
    assert.deepEqual(readContent(damaged), hexContent(content));
  }
  const both = file.slice();
  both[40] = 99;
  both[4096 + 40] = 99;
  assert.throws(() => readContent(both), /not a bbolt database: page 0: meta page checksum/);
});

test('the reader uses the meta page with the higher transaction id', () => {
  const pages = [buckets(['old', 4]), buckets(['new', 4]), leaf('a')];
  const file = craftDatabase(pages, { root: 2, txid: 2n ** 63n });
  file.set(
    encodeMetaPage(1, {
      pageSize: CRAFTED_PAGE_SIZE,
      root: 3,
      freelist: undefined,
      highWater: 5,
      txid: 2n ** 63n + 1n,
    }),
    CRAFTED_PAGE_SIZE,
  );
  assert.equal(readContent(file)[0]?.[0], Buffer.from('new').toString('hex'));
});

test('the checker rejects elements that refer to the same bytes', () => {
  const file = withTree(leaf(...Array.from({ length: 20 }, (_, at) => `k${String(at).padStart(2, '0')}`)));
  const view = new DataView(file.buffer, 3 * CRAFTED_PAGE_SIZE);
  // Make element 1 start at the same offset as element 0.
  view.setUint32(16 + 16 + 4, view.getUint32(16 + 4, true) - 16, true);
  assert.deepEqual(findProblems(file), ['page 3: element 1 is not contiguous with the previous one']);
});

test('the checker walks nested buckets up to a maximum depth', () => {
  const chain = (depth: number): Uint8Array =>
    craftDatabase([...Array.from({ length: depth }, (_, at) => buckets(['b', at + 3])), leaf('a')], { root: 2 });
  assert.deepEqual(findProblems(chain(10)), []);
  assert.match(findProblems(chain(40)).join('\n'), /more than 16 nested buckets/);
});

/** A database with multi-level trees, inline buckets, large values and an empty bucket. */
const MIXED_CONTENT: Content = [
  ['auth', [['authEnabled', '\u0000']]],
  ['empty', []],
  ['key', Array.from({ length: 600 }, (_, at) => [String(at).padStart(17, '0'), 'v'.repeat((at * 37) % 300)] as const)],
  ['long', [0, 1, 2].map(at => [`k${at}`, 'w'.repeat(900 * (at + 1))] as const)],
];

test('reading a randomly corrupted database gives an error or plausible data, with bounded work', () => {
  const intact = encodeDatabase(MIXED_CONTENT, { pageSize: 512 });
  const expected = hexContent(MIXED_CONTENT);
  const prng = new Prng(20_260);
  let rejected = 0;
  for (let round = 0; round < 1000; round += 1) {
    const damaged = corrupt(intact, prng);
    const source = new MemorySource(damaged);
    const { problems } = checkDatabase(source);
    assert.ok(source.readBytes <= 4 * intact.length, `round ${round}: ${source.readBytes} bytes read`);
    if (problems.length > 0) rejected += 1;
    for (const line of problems) assert.match(line, /^[\x20-\x7e…]{1,300}$/, 'a problem is one printable line');
    let content: ReturnType<typeof readContent> | undefined;
    try {
      content = readContent(damaged);
    } catch (error) {
      assert.ok(error instanceof BboltError, `round ${round}: ${error}`);
      assert.ok(problems.length > 0, `round ${round}: the checker finds what the reader finds`);
    }
    if (content === undefined) continue;
    // Keys and values have no checksum, so a database that passes can only be compared by its structure.
    if (problems.length === 0) assert.ok(content.length <= expected.length + 1);
  }
  assert.ok(rejected > 250, `${rejected} of 1000 were rejected`);
});

/** Flips bits, overwrites bytes, copies pages or truncates the file. Prefers headers and elements to data. */
function corrupt(intact: Uint8Array, prng: Prng): Uint8Array {
  const bytes = intact.slice();
  const pages = bytes.length / 512;
  for (let times = 1 + prng.nextBelow(3); times > 0; times -= 1) {
    const page = prng.nextBelow(pages) * 512;
    const at = page + prng.nextBelow(prng.nextBelow(4) === 0 ? 512 : 64);
    const kind = prng.nextBelow(5);
    if (kind <= 1) bytes[at] = bytes[at]! ^ (1 << prng.nextBelow(8));
    else if (kind === 2) bytes[at] = [0, 1, 0xff, prng.nextBelow(256)][prng.nextBelow(4)] as number;
    else if (kind === 3) bytes.copyWithin(page, prng.nextBelow(pages) * 512, (prng.nextBelow(pages) + 1) * 512);
    else return bytes.slice(0, prng.nextBelow(bytes.length));
  }
  return bytes;
}

test('the checker and the reader reject every truncated database', () => {
  const intact = encodeDatabase(MIXED_CONTENT, { pageSize: 512 });
  for (let length = 0; length < intact.length; length += 64) {
    const problems = findProblems(intact.slice(0, length));
    assert.equal(problems.length, 1, `${length} bytes`);
    assert.match(problems[0] as string, /truncated|not a bbolt database/);
    assert.throws(() => Database.open(new MemorySource(intact.slice(0, length))), BboltError);
  }
});

test('the checker does bounded work on random page graphs', () => {
  for (let seed = 1; seed <= 1000; seed += 1) {
    const prng = new Prng(seed);
    const count = 2 + prng.nextBelow(30);
    const pages = Array.from({ length: count }, (): CraftedPage => {
      const kind = prng.nextBelow(4);
      const children = Array.from({ length: 1 + prng.nextBelow(8) }, (_, at): [string, number] => [
        String.fromCharCode(97 + at * 3 + prng.nextBelow(4)),
        prng.nextBelow(count + 3),
      ]);
      const header = prng.nextBelow(10) === 0 ? { overflow: prng.nextBelow(4) } : {};
      if (kind === 0) return { ...leaf(...children.map(([key]) => key)), header };
      if (kind === 1) return { ...buckets(...children), header };
      return { ...branch(...children), header };
    });
    const file = craftDatabase(pages, { root: 2 + prng.nextBelow(count) });
    const source = new MemorySource(file);
    const { problems } = checkDatabase(source);
    assert.ok(source.readBytes <= 4 * file.length, `seed ${seed}: ${source.readBytes} bytes read`);
    if (problems.length === 0) assert.doesNotThrow(() => readContent(file));
  }
});
