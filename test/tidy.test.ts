/**
 * The house rules, executed: import walls, purity, columns, orphans, bans. Each failure names the file and the rule.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { KVORUM_VERSION } from '../src/base/version.js';
import { lmdbVersion } from '../src/loader/lmdb-addon.js';

const root = repositoryRoot();

interface SourceFile {
  /** `src/base/assert.ts` */
  readonly path: string;
  readonly lines: readonly string[];
  /** Repository files it imports, as .ts paths; `node:fs` and package names as they stand. */
  readonly imports: readonly string[];
}

const files = ['src', 'workers', 'test', 'bench', 'scripts'].flatMap(folder => readFolder(folder));
const byPath = new Map(files.map(file => [file.path, file]));

/** Folder -> what it may import, nearest folder first. A file's rule is the longest folder that contains it. */
const walls: Record<string, readonly string[]> = {
  'src/base': ['src/base'],
  'src/runtime': ['src/runtime', 'src/base'],
  'src/wire': ['src/wire', 'src/base'],
  'src/transport': ['src/transport', 'src/wire', 'src/runtime', 'src/base'],
  'src/member/raft': ['src/member/raft', 'src/base'],
  'src/member': ['src/member', 'src/transport', 'src/wire', 'src/base'],
  'src/http2': ['src/http2', 'src/runtime', 'src/base'],
  'src/host/grpc': ['src/host/grpc', 'src/http2', 'src/wire', 'src/runtime', 'src/base'],
  'src/host': [
    'src/host',
    'src/loader',
    'src/client',
    'src/http2',
    'src/transport',
    'src/wire',
    'src/runtime',
    'src/base',
  ],
  'src/tasks': [
    'src/tasks',
    'src/host/config/defaults.ts',
    'src/snapshot',
    'src/member',
    'src/transport',
    'src/wire',
    'src/base',
  ],
  'src/client': ['src/client', 'src/wire', 'src/runtime', 'src/base'],
  'src/snapshot/bbolt': ['src/snapshot/bbolt', 'src/base'],
  'src/snapshot': ['src/snapshot', 'src/wire', 'src/base'],
  'src/load': ['src/load', 'src/http2', 'src/wire', 'src/base'],
  'src/lab': ['src/lab', 'src/host', 'src/client', 'src/transport', 'src/wire', 'src/runtime', 'src/base'],
  // What the lab can do stands in tables that browsers load, too.
  'src/console': [
    'src/console',
    'src/lab/actions.ts',
    'src/lab/queries.ts',
    'src/lab/fields.ts',
    'src/lab/responses.ts',
  ],
  'src/loader': ['src/loader'],
  'src/testing': ['src/testing', 'src/runtime', 'src/base'],
  'src/cli': [
    'src/cli',
    'src/loader',
    'src/lab',
    'src/host',
    'src/client',
    'src/snapshot',
    'src/load',
    'src/runtime',
    'src/wire',
    'src/base',
  ],
  src: ['src/host', 'src/client', 'src/transport', 'src/wire', 'src/runtime', 'src/base'],
  // An import of src/host or src/client would put a second copy of it into the simulator's bundle.
  'src/simulator': ['src/simulator', 'src/internal.ts', 'src/member', 'src/transport', 'src/wire', 'src/base'],
  workers: ['src/member', 'src/tasks', 'src/transport', 'src/base'],
};

/** Folders without node modules, timers, clocks, randomness or promises; the named rims are where they meet the world. */
const pureFolders = [
  'src/base',
  'src/wire',
  'src/member/raft',
  'src/member/mvcc',
  'src/member/watch',
  'src/member/lease',
  'src/member/auth',
  'src/http2',
  'src/snapshot',
];
const rims = new Set(['src/http2/socket.ts', 'src/http2/throttled-socket.ts', 'src/snapshot/file.ts']);
const impure =
  /\b(Date\.now|Math\.random|performance\.now|setTimeout|setInterval|setImmediate|async |await |new Promise)\b/;

/** Code is held at 120 by the formatter; a comment may stand over by a word's end. */
const columnsMax = 124;

test('imports go one way', () => {
  for (const file of files) {
    const folder = Object.keys(walls)
      .filter(prefix => file.path.startsWith(`${prefix}/`))
      .sort((a, b) => b.length - a.length)[0];
    if (folder === undefined) continue;
    const allowed = walls[folder] as readonly string[];
    for (const target of file.imports.filter(name => name.includes('/') && byPath.has(name))) {
      const fits = allowed.some(place => target === place || target.startsWith(`${place}/`));
      assert.ok(fits, `${file.path} imports ${target}: ${folder} may import only ${allowed.join(', ')}`);
    }
  }
});

/** Folders whose rooms (subfolders and loose files) import each other in no circle, and those where only files must not. */
const housesOfRooms = ['src/client/', 'src/host/', 'src/load/', 'src/member/'];
const housesOfFiles = ['src/cli/', 'src/console/', 'src/lab/'];

for (const house of [...housesOfRooms, ...housesOfFiles]) {
  const rooms = housesOfFiles.includes(house) ? 'files' : 'rooms';
  test(`the ${rooms} of ${house} import each other in no circle`, () => {
    const roomOf = (path: string): string =>
      rooms === 'files' ? path : (path.slice(house.length).split('/')[0] as string);
    const arrows = new Map<string, Set<string>>();
    for (const { path, imports } of files.filter(file => file.path.startsWith(house))) {
      const targets = arrows.get(roomOf(path)) ?? new Set();
      arrows.set(roomOf(path), targets);
      for (const target of imports) {
        if (target.startsWith(house) && roomOf(target) !== roomOf(path)) targets.add(roomOf(target));
      }
    }
    // A room that imports none of those left cannot be part of a circle.
    const isDone = (room: string): boolean => [...(arrows.get(room) ?? [])].every(target => !arrows.has(target));
    for (let done = [...arrows.keys()].filter(isDone); done.length > 0; done = [...arrows.keys()].filter(isDone)) {
      for (const room of done) arrows.delete(room);
    }
    const circle = [...arrows].map(([room, targets]) => `${room} -> ${[...targets].join(', ')}`);
    assert.deepEqual(circle, [], 'these rooms, or those that they import, are a circle');
  });
}

test('the bundled half of lmdb is of the one release that users get', () => {
  const read = (path: string) => JSON.parse(readFileSync(join(root, path), 'utf8'));
  assert.equal(read('package.json').dependencies.lmdb, lmdbVersion);
  assert.equal(read('node_modules/lmdb/package.json').version, lmdbVersion);
});

test('only members open LMDB, only the socket rim opens sockets', () => {
  for (const file of files.filter(({ path }) => path.startsWith('src/'))) {
    const inStore = /^src\/member\/(store|log|transfer)\//.test(file.path);
    assert.ok(!file.imports.includes('lmdb') || inStore, `${file.path} imports lmdb`);
    const socket = file.imports.some(name => ['node:net', 'node:http2', 'node:tls'].includes(name));
    assert.ok(
      !socket ||
        ['src/http2/', 'src/host/', 'src/client/', 'src/load/', 'src/runtime/'].some(folder =>
          file.path.startsWith(folder),
        ),
      `${file.path} imports sockets`,
    );
  }
});

test('pure folders are pure', () => {
  for (const file of files) {
    if (rims.has(file.path) || !pureFolders.some(folder => file.path.startsWith(`${folder}/`))) continue;
    const outside = file.imports.filter(name => name.startsWith('node:'));
    assert.deepEqual(outside, [], `${file.path} imports ${outside.join(', ')}`);
    file.lines.forEach((line, at) => {
      assert.ok(isComment(line) || !impure.test(line), `${file.path}:${at + 1} is not pure: ${line.trim()}`);
    });
  }
});

test('code in the thread of a test uses no timer or clock that the test can fake', () => {
  const folders = ['src/host/', 'src/client/', 'src/http2/', 'src/lab/', 'src/testing/'];
  const timers = /(?<![.\w])(setTimeout|setInterval|setImmediate|queueMicrotask)\((?!\w+: )|node:timers/;
  const others = /Date\.now|new Date\(\)|performance\.now|Math\.random|process\.(nextTick|hrtime)|Signal\.timeout/;
  const isFakeable = (line: string): boolean => !isComment(line) && (timers.test(line) || others.test(line));
  const found = files
    .filter(({ path }) => folders.some(folder => path.startsWith(folder)))
    .flatMap(({ path, lines }) => lines.filter(isFakeable).map(line => `${path}: ${line}`));
  assert.deepEqual(found, [], 'use src/runtime/real-clock.ts');
});

test('lines fit the screen', () => {
  const long: string[] = [];
  for (const file of files) {
    file.lines.forEach((line, at) => {
      const data = /https?:\/\/|^\s*'|^\s*"|^\s*`/.test(line);
      if (line.length > columnsMax && !data) long.push(`${file.path}:${at + 1} has ${line.length} columns`);
    });
  }
  assert.deepEqual(long, []);
});

test('every source file is reachable from an entry', () => {
  const entries = files.filter(
    ({ path }) =>
      [
        'src/index.ts',
        'src/simulator/index.ts',
        'src/cli/main.ts',
        'src/cli/kvorum-etcd.ts',
        'src/console/main.tsx',
        'src/cli/entry.ts',
        'src/loader/library-entry.ts',
        'src/loader/member-entry.ts',
        'src/runtime/bundle-globals.ts',
      ].includes(path) || /^(workers|bench)\/|^src\/testing\/(index|vitest|playwright|jest-[a-z]+)\.ts$/.test(path),
  );
  const reached = new Set<string>();
  const visit = (path: string): void => {
    if (reached.has(path)) return;
    reached.add(path);
    for (const next of byPath.get(path)?.imports ?? []) if (byPath.has(next)) visit(next);
  };
  for (const { path } of entries.filter(entry => !entry.path.startsWith('bench/'))) visit(path);
  const orphans = files.filter(({ path }) => path.startsWith('src/') && !reached.has(path)).map(({ path }) => path);
  assert.deepEqual(orphans, [], 'nothing imports these');
});

test('what a file exports is used by another one, and not by tests alone', () => {
  /** What the product only reads and tests write, and names that they print. */
  const forTests = ['encodeConfChangeV2', 'LEAVE_JOINT', 'etcdErrorName', 'issueRevocationList'];
  const wordsOf = ({ lines }: SourceFile): string[] =>
    lines.filter(line => !isComment(line)).flatMap(line => line.match(/[\w$]+/g) ?? []);
  const users = new Map<string, Set<string>>();
  for (const file of files) {
    for (const word of wordsOf(file)) users.set(word, (users.get(word) ?? new Set()).add(file.path));
  }
  const found: string[] = [];
  for (const file of files.filter(({ path }) => path.startsWith('src/') && path !== 'src/index.ts')) {
    const words = wordsOf(file);
    for (const line of file.lines) {
      const name = /^export (?:abstract |async )*(?:const|class|function\*?) ([\w$]+)/.exec(line)?.[1];
      if (name === undefined || forTests.includes(name)) continue;
      const others = [...(users.get(name) as Set<string>)].filter(path => path !== file.path);
      if (others.length === 0) found.push(`${file.path}: no other file uses ${name}, so it needs no export`);
      const isInUse = words.filter(word => word === name).length > 1;
      if (!isInUse && others.every(path => path.startsWith('test/')))
        found.push(`${file.path}: only tests use ${name}`);
    }
  }
  assert.deepEqual(found, []);
});

test('tests that have more to do in test:all say so by their names (test/run.ts)', () => {
  for (const { path, imports } of files.filter(({ path }) => path.endsWith('.test.ts'))) {
    if (!imports.includes('test/support/seeds.ts')) continue;
    assert.match(path, /\/(random|etcdctl|long)[^/]*$/, `${path} imports test/support/seeds.ts`);
  }
});

test('banned words', () => {
  const bans: readonly [RegExp, string][] = [
    [/\b(TODO|FIXME|XXX)\b/, 'finish it or write an issue'],
    [/^\s*(export )?(const )?enum /, 'use a const object'],
    [/:\s*any\b|<any>|as any\b/, 'use unknown or the type'],
    [/@ts-(ignore|nocheck|expect-error)/, 'mend the type'],
    [/\btest\.skip\(|\bit\.skip\(|\.only\(/, 'every test runs'],
    [/\/work\/|\.library|\/root\//, 'no path of one machine'],
  ];
  const found: string[] = [];
  for (const file of files) {
    if (file.path === 'test/tidy.test.ts') continue;
    // Outside CI a test whose real peer is not installed is skipped, loudly, by the one helper that looks for peers.
    const looksForPeers = /^test\/support\/(etcd|peers)\.ts$/.test(file.path);
    file.lines.forEach((line, at) => {
      for (const [ban, instead] of bans) {
        if (!ban.test(line) || (looksForPeers && line.includes('.skip('))) continue;
        if (isComment(line) && instead.startsWith('use ')) continue;
        found.push(`${file.path}:${at + 1} ${line.trim()}: ${instead}`);
      }
    });
  }
  assert.deepEqual(found, []);
});

test('the version is stated once', () => {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  assert.equal(manifest.version, KVORUM_VERSION);
});

function isComment(line: string): boolean {
  return /^\s*(\/\/|\/\*|\*)/.test(line);
}

function readFolder(folder: string): SourceFile[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter(name => /\.tsx?$/.test(name) && !name.endsWith('.d.ts'))
    .map(name => {
      const path = join(folder, name);
      const text = readFileSync(join(root, path), 'utf8');
      const specifiers = [
        ...text.matchAll(/(?:^|\n)(?:import|export)\s(?:[^'";]*?from\s*)?'([^']+)'/g),
        ...text.matchAll(/\bimport\('([^']+)'\)/g),
      ].map(match => match[1] as string);
      const imports = specifiers.map(specifier => {
        if (!specifier.startsWith('.')) return specifier;
        const source = normalize(join(dirname(path), specifier)).replace(/\.js$/, '.ts');
        return existsSync(join(root, `${source}x`)) ? `${source}x` : source;
      });
      const lines = text.split('\n');
      if (lines.at(-1) === '') lines.pop();
      return { path, lines, imports };
    });
}

function repositoryRoot(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!readdirSync(folder).includes('package.json')) folder = dirname(folder);
  return folder;
}
