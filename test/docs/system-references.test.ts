/**
 * Checks that everything the README and the guides mention exists, and that everything public is documented: links,
 * paths, scripts, flags, options, metrics, and the invariant codes that comments cite.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { test } from 'node:test';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { startTestCluster } from '../support/cluster.js';
import { scrape } from '../support/exposition.js';
import { packageRoot } from '../support/package-root.js';
import { readFlagsByCommand } from './cli-flags.js';
import { apiPages, isValidLink, pages } from './pages.js';

const everything = pages.map(({ text }) => text).join('\n');
const flagsByCommand = await readFlagsByCommand();
const flags = new Set([...flagsByCommand.values()].flatMap(each => [...each]));

test('every link in the documentation resolves', () => {
  const dead = [...pages, ...apiPages].flatMap(page =>
    page.links.filter(link => !isValidLink(page, link)).map(link => `${page.path}: ${link}`),
  );
  assert.deepEqual(dead, []);
});

test('every path and npm script in the documentation exists', () => {
  const missing = pages.flatMap(({ path, text }) =>
    [...text.matchAll(/(?<![\w./-])(?:src|test|bench|scripts|workers|dashboards|docs|dist)\/[\w./-]*\w/g)]
      // Map compiled files to their sources.
      .map(([name]) => name.replace(/^dist\/(.*)\.js$/, '$1.ts').replace(/^dist\//, ''))
      // The keys of a benchmark run also begin with bench/.
      .filter(name => !name.startsWith('bench/k3f9/') && !existsSync(join(packageRoot, name)))
      .map(name => `${path}: ${name}`),
  );
  assert.deepEqual(missing, []);
  const { scripts } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { scripts: object };
  for (const [, name] of everything.matchAll(/npm run ([\w:-]+)/g)) assert.ok((name as string) in scripts, name);
});

const forUsers = [...pages, ...apiPages].filter(
  ({ path }) => !/architecture|design-|how-to|invariants|CONTRIB/.test(path),
);

test('a section for users that cites an example which the package lacks says that it is in the repository', () => {
  const { files } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { files: string[] };
  const citing = forUsers
    .flatMap(({ text }) => text.split(/^(?=##+ )/m))
    .filter(section => section.match(/examples\/[\w-]+/g)?.some(folder => !files.includes(folder)));
  assert.ok(citing.length > 0);
  const silent = citing.filter(section => !/\b(repository|clone)\b/.test(section));
  assert.deepEqual(
    silent.map(section => section.split('\n')[0]),
    [],
  );
});

test('no page for users cites a source file, which the package lacks', () => {
  assert.deepEqual(
    forUsers.flatMap(({ path, prose }) => (prose.match(/`src\/[\w/-]+\.ts`/g) ?? []).map(cited => `${path}: ${cited}`)),
    [],
  );
});

test('the API reference has a page for each entry point', () => {
  const { exports } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { exports: object };
  const names = Object.keys(exports).filter(name => name !== './package.json');
  const titles = apiPages.map(({ prose }) => /^# (kvorum.*)/m.exec(prose)?.[1]).filter(Boolean);
  assert.deepEqual(titles.sort(), names.map(name => posix.join('kvorum', name)).sort());
});

test("no sample has a top-level await using, which would close its resource before a server's first request", () => {
  const found = pages.flatMap(({ blocks }) => blocks).filter(({ text }) => /^await using /m.test(text));
  assert.deepEqual(
    found.map(({ location }) => location),
    [],
  );
});

test('the index and the README link to every page of the manual', () => {
  const manual = pages.map(({ path }) => path).filter(path => path.startsWith('docs/'));
  for (const { path, links } of pages.filter(page => page.path.endsWith('README.md'))) {
    const linked = new Set([path, ...links.map(link => posix.join(posix.dirname(path), link))]);
    assert.deepEqual(
      manual.filter(page => !linked.has(page)),
      [],
      `${path} does not link to these pages`,
    );
  }
});

test('the source, the README, the changelog and the names of the tarball agree with package.json', () => {
  const read = (path: string): string => readFileSync(join(packageRoot, path), 'utf8');
  const { version, description } = JSON.parse(read('package.json')) as { version: string; description: string };
  assert.equal(KVORUM_VERSION, version);
  assert.equal(/^kvorum is (.*?)\. /m.exec(read('README.md'))?.[1]?.toLowerCase(), description.toLowerCase());
  assert.equal(/^## (\d\S*)/m.exec(read('CHANGELOG.md'))?.[1], version);
  assert.deepEqual([...new Set(everything.match(/kvorum-[\d.]+tgz/g))], [`kvorum-${version}.tgz`]);
});

/** Flags of third-party programs that the pages mention. */
const THIRD_PARTY_FLAGS = new Set([
  // vitest
  'pool',
  'no-isolate',
  // kubectl
  'image',
  'for',
  'show-labels',
  // V8
  'max-semi-space-size',
  // npm version
  'no-git-tag-version',
  // npm pack
  'silent',
  'ignore-scripts',
  // npm 12
  'allow-git',
  // scripts/test-file.js
  'changed',
  'list',
  'no-bundle',
  'prefix',
  'user',
  'dial-timeout',
  'max-learners',
  'save-dev',
  'global',
  // pnpm, Yarn, esbuild
  'frozen-lockfile',
  'dev',
  'allow-all',
  'no-check',
  'immutable',
  'external',
  'platform',
  'interrupt-budget',
  'heap-growing-percent',
  'enable-source-maps',
  'expose-gc',
  'write-out',
  'keys-only',
  'prev-kv',
  'enable-v2',
  'config.file',
  'test',
  'test-name-pattern',
  'kubeconfig',
  'from-literal',
  'watch',
  'ignore',
]);
/** Flags of the programs in bench/, scripts/ and test/. */
const programFlags = new Set(
  ['bench', 'scripts', 'test'].flatMap(folder =>
    readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('.ts'))
      .flatMap(name => [
        ...readFileSync(join(packageRoot, folder, name), 'utf8').matchAll(/^ {4,6}'?([a-z-]+)'?: \{ type:/gm),
      ])
      .map(([, flag]) => flag as string),
  ),
);

test('every flag in the documentation exists, and every flag is documented', () => {
  const named = new Set(
    [...everything.matchAll(/(?<![\w-])--([a-z][a-z0-9.-]*[a-z0-9])/g)].map(([, name]) => name as string),
  );
  const known = (name: string): boolean => flags.has(name) || THIRD_PARTY_FLAGS.has(name) || programFlags.has(name);
  assert.deepEqual(
    [...named].filter(name => !known(name)),
    [],
    'these flags do not exist',
  );
  const documented = new Set([...everything.matchAll(/`--([a-z][a-z0-9-]*)/g)].map(([, name]) => name as string));
  assert.deepEqual(
    [...flags].filter(name => !documented.has(name)),
    [],
    'these flags are not documented',
  );
});

/** Text in the source that names the flag of another program, or a CSS variable. */
const OTHER_FLAGS =
  /useradd --system|enable --now|--save-dev|--external:|unknown flag: --\S+|PROGRAM --endpoints|--[a-z]+: /g;

test('every flag that a message advises exists, in the command that the message names or belongs to', () => {
  const paths = readdirSync(join(packageRoot, 'src'), { recursive: true, encoding: 'utf8' });
  const advised = paths
    .filter(path => /\.tsx?$/.test(path))
    .flatMap(path => {
      const code = readFileSync(join(packageRoot, 'src', path), 'utf8')
        .replace(/^\s*(\/\/|\/?\*).*/gm, '')
        .replace(OTHER_FLAGS, '');
      // A flag in a sentence has a space next to it, unlike an argument for another program.
      return [...code.matchAll(/(?<= --)[a-z][a-z0-9-]*(?![\w.$-])|(?<=['"`(]--)[a-z][a-z0-9-]*(?= )/g)].map(
        ({ 0: flag, index }) => {
          const named = /kvorum ([a-z]+)(?: (?!and |or )[^\s,;]+)* --$/.exec(
            code.slice(Math.max(0, index - 100), index),
          )?.[1];
          return { path, flag, named: flagsByCommand.get(named ?? '') };
        },
      );
    });
  assert.ok(advised.length > 300 && advised.filter(({ named }) => named).length > 50);
  const missing = advised.filter(({ path, flag, named }) => {
    // The banner of `start` suggests other commands.
    const owner = /^cli[\\/](?!start)(\w+)/.exec(path)?.[1] ?? '';
    if (named !== undefined || !flagsByCommand.has(owner)) return !(named ?? flags).has(flag);
    // Any command may advise a flag of the server.
    return ![owner, 'start', 'etcd'].some(command => flagsByCommand.get(command)?.has(flag));
  });
  assert.deepEqual(
    missing.map(({ path, flag }) => `${path}: --${flag}`),
    [],
  );
});

/** Public interfaces whose members must all be documented. */
const OPTION_TYPES = [
  'ClusterOptions',
  'ConnectionLimitOptions',
  'ClusterTlsOptions',
  'AddMemberOptions',
  'LinkFaults',
  'ClusterMember',
  'ConnectOptions',
  'TlsOptions',
  'CallOptions',
  'WatchSettings',
  'WatchOptions',
  'LeaseSettings',
  'OwnershipOptions',
  'PutSettings',
  'GetSettings',
  'RangeSettings',
  'DeleteSettings',
  'CompactOptions',
  'MemberAddOptions',
  'KubernetesOptions',
];

test('every option is documented', () => {
  const sources = readdirSync(join(packageRoot, 'src'), { recursive: true, encoding: 'utf8' })
    // The simulator has an internal interface that is also named ClusterOptions.
    .filter(name => name.endsWith('.ts') && name !== join('simulator', 'cluster.ts'))
    .map(name => readFileSync(join(packageRoot, 'src', name), 'utf8'))
    .join('\n');
  const manual = [everything, ...apiPages.map(({ prose }) => prose)].join('\n');
  const named = new Set([...manual.matchAll(/`[^`\n]+`/g)].flatMap(([code]) => code.match(/\w+/g) ?? []));
  for (const type of OPTION_TYPES) {
    const body = new RegExp(`^export interface ${type}\\b[^{]*\\{\\n(.*?)^\\}`, 'ms').exec(sources)?.[1];
    assert.ok(body !== undefined, `no interface ${type}`);
    const members = [...body.matchAll(/^ {2}(?:readonly )?(\w+)\??[:(]/gm)].map(([, name]) => name as string);
    assert.ok(members.length > 0 || body.trim() === '', `${type} has no members`);
    assert.deepEqual(
      members.filter(name => !named.has(name)),
      [],
      `these members of ${type} are not documented`,
    );
  }
});

test('every metric in the documentation exists, and every metric is documented', async context => {
  const cluster = await startTestCluster(context, { members: 1, metrics: 'extensive' });
  const { families } = await scrape(cluster.endpoints[0] as string);
  assert.ok(families.size > 100);
  const names = [...families.keys()];
  // Labels, an environment variable, and directives of nginx.
  const otherNames = /^grpc_(type|service|method|code|proxy|pass|read_timeout)$/;
  for (const [, name, isPattern] of everything.matchAll(
    /\b((?:etcd|kvorum|grpc|os|process|nodejs)_[a-z0-9_]+)(\.?\*)?/g,
  )) {
    if (otherNames.test(name as string)) continue;
    // A query names the series of a histogram.
    const isSeries = families.get(name!.replace(/_count$/, ''))?.type === 'histogram';
    const isKnown =
      isPattern === undefined
        ? families.has(name as string) || isSeries
        : names.some(other => other.startsWith(name as string));
    assert.ok(isKnown, `there is no metric ${name}`);
  }
  const rows = new Map(
    [...everything.matchAll(/^\| `(\w+)` +\| (counter|gauge|histogram) +\|/gm)].map(([, name, type]) => [name, type]),
  );
  for (const [name, { type }] of families) {
    if (name.startsWith('kvorum_')) {
      assert.equal(rows.get(name), type, `docs/metrics.md has no row | \`${name}\` | ${type} |`);
    } else if (!/^(process|nodejs)_/.test(name)) {
      assert.ok(everything.includes(`\`${name}\``), `docs/metrics.md does not list ${name}`);
    }
  }
});

test('every invariant code that a comment cites is defined in the documentation', () => {
  const catalog = new Set([...everything.matchAll(/^\| ([BFILMRSVW]\d+) +\| \S/gm)].map(([, code]) => code));
  assert.ok(catalog.size > 50);
  for (const folder of ['src', 'workers', 'test']) {
    for (const name of readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })) {
      if (!name.endsWith('.ts')) continue;
      const lines = readFileSync(join(packageRoot, folder, name), 'utf8').split('\n');
      for (const line of lines.filter(each => /^\s*(\/\/|\/?\*)|\btest\(/.test(each))) {
        // V8 is the JavaScript engine, not a code.
        for (const [code] of line.matchAll(/(?<![\w/.-])[BFILMRSVW]\d{1,2}\b(?!8)/g)) {
          assert.ok(
            code === 'V8' || catalog.has(code),
            `docs/invariants.md does not define ${code}: ${folder}/${name}`,
          );
        }
      }
    }
  }
});
