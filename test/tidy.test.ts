/**
 * Enforces the codebase's conventions: import rules, import cycles, the I/O boundary, line length, unused code and
 * banned patterns. Each failure names the file and the rule.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, posix, sep } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { KVORUM_VERSION } from '../src/base/version.js';
import { LMDB_VERSION } from '../src/loader/lmdb-addon.js';
import { runsInIntegration } from './support/tier.js';

const root = repositoryRoot();

interface SourceFile {
  /** `src/base/assert.ts` */
  readonly path: string;
  readonly lines: readonly string[];
  /** Imported repository files as .ts paths, and the unchanged names of built-in modules and packages. */
  readonly imports: readonly string[];
}

const files = ['src', 'workers', 'test', 'bench', 'scripts'].flatMap(folder => readFolder(folder));
const byPath = new Map(files.map(file => [file.path, file]));

/** The parts of src/runtime that describe the operating system. Any thread may import them. */
const PLATFORM = [
  'src/runtime/platform.ts',
  'src/runtime/background-sync.ts',
  'src/runtime/file-errors.ts',
  'src/runtime/file-identity.ts',
  'src/runtime/file-sync.ts',
  'src/runtime/file-systems.ts',
  'src/runtime/rename.ts',
  'src/runtime/sleep-sync.ts',
  'src/runtime/system-calls.ts',
];

/** The folders and files that each folder may import. A file follows the rule of the innermost listed folder. */
const IMPORT_RULES: Record<string, readonly string[]> = {
  'src/base': ['src/base'],
  'src/runtime': ['src/runtime', 'src/base'],
  'src/wire': ['src/wire', 'src/base'],
  'src/transport': ['src/transport', 'src/wire', 'src/runtime', 'src/base'],
  'src/member/raft': ['src/member/raft', 'src/base'],
  'src/member': ['src/member', 'src/transport', 'src/wire', ...PLATFORM, 'src/base'],
  'src/http2': ['src/http2', 'src/runtime', 'src/base'],
  'src/host/grpc': ['src/host/grpc', 'src/http2', 'src/wire', 'src/runtime', 'src/base'],
  'src/host': [
    'src/host',
    'src/guard/boot.ts',
    'src/loader',
    'src/key-file',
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
    ...PLATFORM,
    'src/key-file/format',
    'src/snapshot',
    'src/member',
    'src/transport',
    'src/wire',
    'src/base',
  ],
  'src/client': ['src/client', 'src/snapshot/stream-revision.ts', 'src/http2', 'src/wire', 'src/runtime', 'src/base'],
  'src/key-file/format': ['src/key-file/format', 'src/base'],
  'src/key-file': ['src/key-file', 'src/client', 'src/wire', 'src/runtime/bounded-input.ts', 'src/base'],
  'src/snapshot/bbolt': ['src/snapshot/bbolt', 'src/base'],
  'src/snapshot': ['src/snapshot', 'src/wire', ...PLATFORM, 'src/base'],
  'src/load': ['src/load', 'src/client', 'src/http2', 'src/wire', 'src/runtime', 'src/base'],
  'src/lab': [
    'src/lab',
    'src/host',
    'src/key-file',
    'src/client',
    'src/transport',
    'src/wire',
    'src/runtime',
    'src/base',
  ],
  // The console shares the tables and types that define the lab's API.
  'src/console': [
    'src/console',
    'src/base',
    'src/key-file/format',
    'src/kubernetes/values',
    'src/lab/actions.ts',
    'src/lab/client-actions.ts',
    'src/lab/client-faults.ts',
    'src/lab/event-stream.ts',
    'src/lab/queries.ts',
    'src/lab/fields.ts',
    'src/lab/health.ts',
    'src/lab/responses.ts',
    'src/lab/space.ts',
  ],
  'src/kubernetes/values': ['src/kubernetes/values', 'src/base'],
  'src/guard': ['src/guard', 'src/loader', 'src/transport'],
  'src/loader': ['src/loader'],
  'src/kubernetes': ['src/kubernetes', 'src/host', 'src/client', 'src/wire', 'src/runtime', 'src/base'],
  'src/real-etcd': [
    'src/real-etcd',
    'src/lab',
    'src/host',
    'src/key-file',
    'src/client',
    'src/transport',
    'src/wire',
    'src/runtime',
    'src/base',
  ],
  'src/testing': ['src/testing', 'src/real-etcd/index.ts', 'src/runtime', 'src/base'],
  'src/pool': [
    'src/pool',
    'src/real-etcd',
    'src/testing/core',
    'src/lab',
    'src/kubernetes',
    'src/host',
    'src/runtime',
    'src/base',
  ],
  'src/cli': [
    'src/cli',
    'src/pool',
    'src/real-etcd',
    'src/kubernetes',
    'src/loader',
    'src/lab',
    'src/host',
    'src/key-file',
    'src/client',
    'src/snapshot',
    'src/kubernetes/values',
    'src/load',
    'src/runtime',
    'src/wire',
    'src/base',
  ],
  src: ['src/index.ts', 'src/lab/serve.ts', 'src/host', 'src/client', 'src/transport', 'src/runtime', 'src/base'],
  'src/simulator': [
    'src/simulator',
    'src/host',
    'src/client',
    'src/member',
    'src/transport',
    'src/wire',
    'src/runtime',
    'src/base',
  ],
  workers: ['src/member', 'src/tasks', 'src/key-file/format/packed.ts', 'src/load/script', 'src/transport', 'src/base'],
};

/** Folders that use no built-in modules, timers, clocks, randomness or promises. */
const PURE_FOLDERS = [
  'src/base',
  'src/wire',
  'src/member/raft',
  'src/member/mvcc',
  'src/member/watch',
  'src/member/lease',
  'src/member/auth',
  'src/member/membership',
  'src/http2',
  'src/snapshot',
  'src/kubernetes/values',
  'src/key-file/format',
];
/** The files in pure folders that perform their I/O. */
const IO_BOUNDARY = new Set([
  'src/http2/socket.ts',
  'src/http2/throttled-socket.ts',
  'src/snapshot/file.ts',
  'src/kubernetes/values/load.ts',
  'src/key-file/format/parse.ts',
]);
const IMPURE =
  /\b(Date\.now|Math\.random|performance\.now|setTimeout|setInterval|setImmediate|async |await |new Promise)\b/;

/** The formatter wraps code at 120 columns, but does not wrap comments. They may exceed it slightly. */
const COLUMNS_MAX = 124;

test('every import follows the import rules of its folder', () => {
  for (const file of files) {
    const folder = Object.keys(IMPORT_RULES)
      .filter(prefix => file.path.startsWith(`${prefix}/`))
      .sort((a, b) => b.length - a.length)[0];
    if (folder === undefined) continue;
    const allowed = IMPORT_RULES[folder] as readonly string[];
    for (const target of file.imports.filter(name => name.includes('/') && byPath.has(name))) {
      const fits = allowed.some(path => target === path || target.startsWith(`${path}/`));
      assert.ok(fits, `${file.path} imports ${target}: ${folder} may import only ${allowed.join(', ')}`);
    }
  }
});

test('no files in src import each other in a cycle', () => {
  const sources = files.filter(({ path }) => path.startsWith('src/'));
  assert.deepEqual(findCycles(new Map(sources.map(({ path, imports }) => [path, new Set(imports)]))), []);
});

test('in every folder of src, the modules (subfolders and files) import each other in no cycle', () => {
  const graph = new Map<string, Set<string>>();
  for (const { path, imports } of files.filter(file => file.path.startsWith('src/'))) {
    for (const target of imports.filter(name => name.startsWith('src/'))) {
      // An import is an edge between two entries of the innermost folder that contains both files.
      const [from, to] = [path.split('/'), target.split('/')];
      const depth = from.findIndex((name, at) => name !== to[at]);
      const moduleOf = (names: readonly string[]): string => names.slice(0, depth + 1).join('/');
      graph.set(moduleOf(from), (graph.get(moduleOf(from)) ?? new Set<string>()).add(moduleOf(to)));
    }
  }
  assert.deepEqual(findCycles(graph), []);
});

test('findCycles reports a cycle, and ignores nodes that only lead to it', () => {
  const graph = new Map(Object.entries({ a: new Set('b'), b: new Set('cd'), c: new Set('b') }));
  assert.deepEqual(findCycles(graph), ['b -> c -> b']);
});

test('the bundled lmdb has the version that package.json pins', () => {
  const read = (path: string) => JSON.parse(readFileSync(join(root, path), 'utf8'));
  assert.equal(read('package.json').dependencies.lmdb, LMDB_VERSION);
  assert.equal(read('node_modules/lmdb/package.json').version, LMDB_VERSION);
});

test('only the storage folders import lmdb, and only the network folders import sockets', () => {
  for (const file of files.filter(({ path }) => path.startsWith('src/'))) {
    const inStore = /^src\/member\/(store|log|transfer)\//.test(file.path);
    assert.ok(!file.imports.includes('lmdb') || inStore, `${file.path} imports lmdb`);
    const socket = file.imports.some(name => ['node:net', 'node:http2', 'node:tls'].includes(name));
    assert.ok(
      !socket ||
        [
          'src/http2/',
          'src/host/',
          'src/client/',
          'src/load/',
          'src/runtime/',
          'src/kubernetes/',
          'src/real-etcd/',
        ].some(folder => file.path.startsWith(folder)),
      `${file.path} imports sockets`,
    );
  }
});

test("only file-sync.ts calls Node's syncs, which hide a failure on macOS", () => {
  for (const file of files.filter(({ path }) => path.startsWith('src/') && path !== 'src/runtime/file-sync.ts')) {
    const call = file.lines.find(line => /\bf(data)?syncSync\b|\.datasync\(\)|FileSync\(.*\bflush\b/.test(line));
    assert.equal(call, undefined, file.path);
  }
});

test('pure folders use no built-in modules, timers, clocks, randomness or promises', () => {
  for (const file of files) {
    if (IO_BOUNDARY.has(file.path) || !PURE_FOLDERS.some(folder => file.path.startsWith(`${folder}/`))) continue;
    const outside = file.imports.filter(name => name.startsWith('node:'));
    assert.deepEqual(outside, [], `${file.path} imports ${outside.join(', ')}`);
    file.lines.forEach((line, at) => {
      assert.ok(isComment(line) || !IMPURE.test(line), `${file.path}:${at + 1} is not pure: ${line.trim()}`);
    });
  }
});

test('code in the thread of a test uses no timer or clock that the test can fake', () => {
  const folders = ['src/host/', 'src/client/', 'src/http2/', 'src/lab/', 'src/testing/', 'src/kubernetes/'];
  const timers = /(?<![.\w])(setTimeout|setInterval|setImmediate|queueMicrotask)\((?!\w+: )|node:timers/;
  const others = /Date\.now|new Date\(\)|performance\.now|Math\.random|process\.(nextTick|hrtime)|Signal\.timeout/;
  const isFakeable = (line: string): boolean => !isComment(line) && (timers.test(line) || others.test(line));
  const found = files
    .filter(({ path }) => folders.some(folder => path.startsWith(folder)))
    .flatMap(({ path, lines }) => lines.filter(isFakeable).map(line => `${path}: ${line}`));
  assert.deepEqual(found, [], 'use src/runtime/real-clock.ts');
});

test('a running cluster imports modules on demand only with lazyImport, so that reuse can load them early', () => {
  const isBare = (line: string): boolean =>
    /(?<!typeof |lazyImport\(\(\) => )\bimport\(/.test(line) && !isComment(line);
  const found = files.filter(({ path, lines }) => /^src\/(host|lab|client)\//.test(path) && lines.some(isBare));
  // These imports belong to the first start of a cluster, or to kvorum-etcd.
  assert.deepEqual(found.map(({ path }) => path).sort(), [
    'src/host/cluster/initial-data.ts',
    'src/host/cluster/initial-keys.ts',
    'src/host/cluster/start.ts',
    'src/host/peers/port/port.ts',
    'src/host/reuse.ts',
  ]);
});

test("no request to kvorum's own servers uses fetch, which may go through a proxy", () => {
  const found = files
    .filter(({ path }) => /^src\/(?!console\/|kubernetes\/binaries\/download)/.test(path))
    .flatMap(({ path, lines }) => lines.filter(line => /\bfetch\(/.test(line)).map(line => `${path}: ${line}`));
  assert.deepEqual(found, [], 'use src/cli/connect/http.ts');
});

test('only the main module of the commands handles signals and the exit of the parent', () => {
  // An event that is not a literal in lowercase may be a signal.
  const handles = /\bprocess\s*\.(on|once|addListener|prepend\w+)\((?!\s*'[a-z])|\.(on|once)\('SIG|\bonce\(process,/;
  const find = (pattern: RegExp) =>
    files
      .filter(({ path, lines }) => /^(src|workers)\//.test(path) && pattern.test(lines.join('\n')))
      .map(({ path }) => path);
  // `exec` forwards signals to its command, and `pool` must survive those of its tests. The password prompt
  // gets Ctrl-C and the end of a suspension from readline, as events with the names of the signals.
  const allowed = [
    'src/cli/connect/credentials.ts',
    'src/cli/exec/run-command.ts',
    'src/cli/interruption.ts',
    'src/cli/pool/command.ts',
  ];
  assert.deepEqual(find(handles).sort(), allowed, "call the command's trapSignals");
  assert.deepEqual(find(/new Interruption\(|package-manager\.js/), ['src/cli/main.ts']);
});

test('only the platform module asks which operating system it runs on', () => {
  const asks = /process\.platform|\b(platform|type)\b.* from 'node:os'|['"](win32|darwin)['"]/;
  const found = files
    .filter(({ path }) => /^(src|workers)\//.test(path) && path !== 'src/runtime/platform.ts')
    .flatMap(({ path, lines }) => lines.filter(line => asks.test(line)).map(line => `${path}: ${line}`));
  assert.deepEqual(found, [], 'add a capability to src/runtime/platform.ts');
});

test('only src/transport creates shared memory or views of it', () => {
  const shares = /new SharedArrayBuffer|new (\w+Array|DataView)\((boot\.|\S*\.memory\b|\S*(cells|metrics)\.buffer)/;
  // The simulator has one thread, and no other thread sees a cell that only serves to sleep.
  const found = files
    .filter(({ path }) => /^(src\/(?!transport|simulator)|workers\/)/.test(path))
    .flatMap(({ path, lines }) => lines.filter(line => shares.test(line)).map(line => `${path}: ${line}`))
    .filter(line => !/const (SLEEP_CELL|sleepCell) = /.test(line));
  assert.deepEqual(found, [], 'use Cells in src/transport/cells.ts');
});

test('src/transport accesses shared memory only with Atomics, because ARM reorders plain loads and stores', () => {
  /** A ring's records are published by its tail, #reusable is private, and a writer may read its own cells. */
  const plainViews = /\/((sender|receiver)\.ts #(words|bytes|reusable)|cells\.ts #writerView)$/;
  const createsView = /new (\w+Array|DataView)\(((\w+\.)?memory|buffer|existing|new SharedArrayBuffer)\b/;
  const found: string[] = [];
  for (const { path, lines } of files.filter(file => file.path.startsWith('src/transport/'))) {
    for (const line of lines.filter(line => createsView.test(line) && !line.includes('Atomics.'))) {
      const name = /([#\w]+) = new [^(]+\([^)]*\);/.exec(line)?.[1];
      // Without the #, because a field is often copied to a constant of the same name.
      const access = new RegExp(`\\b${name?.replace('#', '')}(\\[|\\.(fill|set|subarray|slice|at|[gs]et\\w+)\\()`);
      const isPlain = name === undefined || lines.some(other => !isComment(other) && access.test(other));
      if (isPlain && !plainViews.test(`${path} ${name}`)) found.push(`${path}: ${line}`);
    }
  }
  assert.deepEqual(found, [], 'use Atomics, or Cells');
});

test('no line exceeds the column limit', () => {
  const long: string[] = [];
  for (const file of files) {
    file.lines.forEach((line, at) => {
      const data = /https?:\/\/|^\s*'|^\s*"|^\s*`/.test(line);
      if (line.length > COLUMNS_MAX && !data) long.push(`${file.path}:${at + 1} has ${line.length} columns`);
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
        'src/kubernetes/index.ts',
        'src/cli/main.ts',
        'src/console/main.tsx',
        'src/cli/entry.ts',
        'src/entry.ts',
        'src/guard/guard-entry.ts',
        'src/guard/guarded-entry.ts',
        'src/loader/member-entry.ts',
        'src/loader/task-entry.ts',
        'src/runtime/bundle-globals.ts',
      ].includes(path) || /^(workers|bench)\/|^src\/testing\/(index|vitest|playwright|jest-[a-z]+)\.m?ts$/.test(path),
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

test('every export is used by another file, and not only by tests', () => {
  /** Encoders for data that kvorum only reads, and names that tests print. */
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

test('test files that use seeds have a name that the integration tier selects', () => {
  for (const { path, imports } of files.filter(({ path }) => path.endsWith('.test.ts'))) {
    if (!imports.includes('test/support/seeds.ts')) continue;
    assert.ok(runsInIntegration(path), `${path} imports test/support/seeds.ts`);
  }
});

test('tests that use seeds name the events that they must reach', () => {
  // Here a seed selects among fixed cases or delays, or every run asserts the effect of its input.
  const exempt = [
    /^test\/crash\/(long-import-kill|under-load)/,
    /^test\/docs\/long-failures/,
    /^test\/host\/data\/long-.*damage/,
    /^test\/kubernetes\/manifests\/long-kubectl/,
  ];
  const found = files
    .filter(({ path, imports }) => imports.includes('test/support/seeds.ts') && !exempt.some(each => each.test(path)))
    .filter(({ lines }) => !lines.some(line => /\b(requireEvents|runCyclesUntil)\(/.test(line)));
  assert.deepEqual(
    found.map(({ path }) => path),
    [],
    'use requireEvents',
  );
});

test('tests use the shared helpers for waits and temporary directories', () => {
  const bans: readonly [RegExp, string][] = [
    [/^\s*while \(.*\) await (delay|sleep|pause)\(\w+\);$/, 'use eventually'],
    // An empty loop around `await`: the parenthesis after `while` closes at the end of the line.
    [/^\s*while (?=.*\bawait\b)\((?:[^()]|\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\))*\);$/, 'use eventually'],
    [/\bmkdtemp(Sync)?\(/, 'use temporaryDirectory'],
  ];
  // These programs run outside the checkout, create a cache in it, or keep the files of a failure.
  const exempt = [
    /^test\/(tidy\.test|support\/(directory|peers))\.ts$/,
    /^test\/platform\/(tour\/|tools)/,
    /^test\/crash\/(cycles|long-log-cuts|long-fsync-error)/,
  ];
  const found = files
    .filter(({ path }) => path.startsWith('test/') && !exempt.some(pattern => pattern.test(path)))
    .flatMap(({ path, lines }) =>
      lines.flatMap((line, at) =>
        bans.filter(([ban]) => ban.test(line)).map(([, remedy]) => `${path}:${at + 1}: ${remedy}`),
      ),
    );
  assert.deepEqual(found, []);
});

test('loops that sleep between attempts use src/runtime/retry.ts', () => {
  const exempt = [
    // These loops do periodic work, and wait for no condition.
    /^src\/(cli\/(bench\/(monitor|compare\/pace)|control\/lease)|host\/(api\/trace-feed|cluster\/backups))\.ts$/,
    /^src\/cli\/(bench\/script-workload|drill\/probe-loop)\.ts$/,
    /^src\/client\/recipes\/mirror-follower\.ts$/,
    // A policy or a member decides whether and how long these loops sleep.
    /^src\/(client\/(kv\/range-stream|recipes\/stm|remote\/balancer)|host\/cluster\/(advance|supervisor))\.ts$/,
    // The console runs in a browser, and the simulator imitates Node's timers.
    /^src\/(console|simulator\/node)\//,
  ];
  const found = files
    .filter(({ path }) => path.startsWith('src/') && !exempt.some(pattern => pattern.test(path)))
    .flatMap(({ path, lines }) => findSleepingLoops(lines).map(line => `${path}:${line}`));
  assert.deepEqual(found, [], 'use poll or retry');
});

test('findSleepingLoops reports a sleep in the head or body of a loop, and none after it', () => {
  const lines = [
    'for (;;) {',
    '  if (a) {',
    '    await sleep(1);',
    '  }',
    '}',
    'while (a) await delay(1);',
    'while (a) b();',
    'await sleep(1);',
  ];
  assert.deepEqual(findSleepingLoops(lines), [1, 6]);
});

test('no file contains a banned pattern', () => {
  const bans: readonly [RegExp, string][] = [
    [/\b(TODO|FIXME|XXX)\b/, 'finish it or write an issue'],
    [/^\s*(export )?(const )?enum /, 'use a const object'],
    [/:\s*any\b|<any>|as any\b/, 'use unknown or the type'],
    [/@ts-(ignore|nocheck|expect-error)/, 'fix the type'],
    [/\btest\.skip\(|\bit\.skip\(|\.only\(/, 'do not skip or focus tests'],
    [/\/work\/|\.library|\/root\//, 'remove the machine-specific path'],
  ];
  const found: string[] = [];
  for (const file of files) {
    if (file.path === 'test/tidy.test.ts') continue;
    // Outside CI, this helper skips a test whose peer program is not installed.
    const looksForPeers = file.path === 'test/support/peers.ts';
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

test('KVORUM_VERSION equals the version in package.json', () => {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };
  assert.equal(manifest.version, KVORUM_VERSION);
});

/** Returns at least one cycle, as `a -> b -> a`, for each group of nodes that depend on each other. */
function findCycles(graph: ReadonlyMap<string, ReadonlySet<string>>): string[] {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (node: string, ancestors: readonly string[]): void => {
    if (ancestors.includes(node)) cycles.push([...ancestors.slice(ancestors.indexOf(node)), node].join(' -> '));
    if (visited.has(node)) return;
    visited.add(node);
    for (const next of graph.get(node) ?? []) visit(next, [...ancestors, node]);
  };
  for (const node of graph.keys()) visit(node, []);
  return cycles;
}

/** Returns the line numbers of the loops that await a timer. The body of a loop is what is indented below it. */
function findSleepingLoops(lines: readonly string[]): number[] {
  const sleeps = /await (sleep|delay)\(|await new Promise\(.*setTimeout/;
  return lines.flatMap((line, at) => {
    const indent = /^( *)(for \(|while \(|do \{)/.exec(line)?.[1];
    if (indent === undefined) return [];
    const end = lines.findIndex((other, index) => index > at && other !== '' && !other.startsWith(`${indent} `));
    return lines.slice(at, end === -1 ? undefined : end).some(each => sleeps.test(each)) ? [at + 1] : [];
  });
}

function isComment(line: string): boolean {
  return /^\s*(\/\/|\/\*|\*)/.test(line);
}

function readFolder(folder: string): SourceFile[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter(name => /\.(tsx?|mts)$/.test(name) && !name.endsWith('.d.ts'))
    .map(name => {
      const path = `${folder}/${name.replaceAll(sep, '/')}`;
      const text = readFileSync(join(root, path), 'utf8');
      const specifiers = [
        ...text.matchAll(/(?:^|\n)(?:import|export)\s(?:[^'";]*?from\s*)?'([^']+)'/g),
        ...text.matchAll(/\bimport\('([^']+)'\)/g),
      ].map(match => match[1] as string);
      const imports = specifiers.map(specifier => {
        if (!specifier.startsWith('.')) return specifier;
        const source = posix.join(posix.dirname(path), specifier).replace(/\.js$/, '.ts');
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
