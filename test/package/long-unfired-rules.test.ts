/** In each runner, a rule that never fires fails its own test, and no other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectOf } from './runner-project.js';
import {
  NODE_REPORTER,
  PLAYWRIGHT_REPORTER,
  type Result,
  readJestResults,
  readMochaResults,
  readReport,
} from './runner-reports.js';

interface Dialect {
  /** Defines `test`, `describe`, `afterEach` and, with `beforeAll`, that hook. */
  readonly header: string;
  /** The parameters of a test or hook, and the prefix of `cluster` and `client` in it. */
  readonly context: string;
  readonly etcd: string;
  /** The statement that skips the running test. */
  readonly skip?: string;
  readonly beforeAll?: string;
  /** Declares the tests `first` and `second` as concurrent. */
  readonly concurrent?: string;
}

/** Returns a test file, and the outcomes of its tests. The key of a rule is the title of its test. */
function createSuite({ header, context, etcd, skip, beforeAll, concurrent }: Dialect) {
  const inject = (key: string): string => `${etcd}cluster.inject({ key: '${key}', delayMs: 1 })`;
  const put = (key: string): string => `await ${etcd}client.put('${key}', '1')`;
  const declare = (title: string, body: string): string =>
    `test('${title}', async function (${context}) { const rule = ${inject(title)}; ${body}; });`;
  const meet = 'await new Promise(resolve => waiting.push(resolve) === 2 && waiting.forEach(release => release()))';
  const pair = `${declare('first', meet)} ${declare('second', `${meet}; ${put('second')}`)}`;
  const parts = [
    `${header} const waiting = []; let optional; afterEach(() => optional?.remove());`,
    declare('unfired', put('left')),
    declare('fired', `if (await ${etcd}client.get('left')) throw new Error('no reset'); ${put('fired')}`),
    declare('healed', `${etcd}cluster.heal()`),
    declare('removed', `${etcd}cluster.heal(); optional = rule`),
    declare('failed', "throw new Error('on ' + 'purpose')"),
    skip && declare('skipped', skip),
    beforeAll &&
      `describe('suite', () => { ${beforeAll}(async function (${context}) { ${inject('hook')}; });
        ${declare('hooked', put('hooked'))} });`,
    concurrent && `${concurrent} () => { ${pair} });`,
  ];
  const outcomes = {
    unfired: 'failed',
    fired: 'passed',
    healed: 'failed',
    removed: 'passed',
    failed: 'failed',
    ...(skip && { skipped: 'skipped' }),
    ...(beforeAll && { hooked: 'failed' }),
    ...(concurrent && { first: 'failed', second: 'passed' }),
  };
  return { text: parts.filter(Boolean).join('\n'), outcomes };
}

function assertResults(results: readonly Result[], outcomes: Readonly<Record<string, string>>): void {
  assert.deepEqual(Object.fromEntries(results.map(([title, outcome]) => [title, outcome])), outcomes);
  for (const [title, outcome, error] of results) {
    if (outcome !== 'failed') continue;
    const keys = new Set(error.match(/(?<=has never fired: \{ key: '+)\w+/g));
    assert.deepEqual([...keys], title === 'failed' ? [] : [title === 'hooked' ? 'hook' : title], error);
    if (title === 'failed') assert.match(error, /on purpose/);
  }
}

const USE_CLUSTER = "import { useCluster } from 'kvorum/testing'; const etcd = useCluster({ members: 1 });";

test('node:test: an unfired rule fails its test', async t => {
  const { text, outcomes } = createSuite({
    header: `import { afterEach, before, describe, test } from 'node:test'; ${USE_CLUSTER}`,
    context: 't',
    etcd: 'etcd.',
    skip: 't.skip()',
    beforeAll: 'before',
    concurrent: "describe('pair', { concurrency: 2 },",
  });
  const project = await projectOf(t, 'module', undefined, {
    'a.js': `${text}
      test('parent', async t => {
        const rule = etcd.cluster.inject({ hold: true });
        t.after(() => rule.remove());
        await t.test('subtest', () => {});
      });`,
    'reporter.js': NODE_REPORTER,
  });
  if (project === undefined) return;
  const { code } = await project.run(
    '--test-reporter=./reporter.js',
    '--test-reporter-destination=report.json',
    'a.js',
  );
  assert.equal(code, 1);
  assertResults(await readReport(project.directory), { ...outcomes, parent: 'passed', subtest: 'passed' });
});

for (const spec of ['vitest@3', 'vitest@4', 'vitest@5']) {
  test(`${spec}: an unfired rule fails its test, with createTest and with useCluster`, async t => {
    const concurrent = "describe.concurrent('pair',";
    const suites = [
      createSuite({
        header: `import { afterEach, describe } from 'vitest'; import { createTest } from 'kvorum/testing/vitest';
          const test = createTest({ members: 1 });`,
        context: '{ cluster, client, skip }',
        etcd: '',
        skip: 'skip()',
        concurrent,
      }),
      createSuite({
        header: `import { afterEach, beforeAll, describe, test } from 'vitest'; ${USE_CLUSTER}`,
        context: '',
        etcd: 'etcd.',
        skip: 'arguments[0].skip()',
        beforeAll: 'beforeAll',
        ...(spec !== 'vitest@3' && { concurrent }),
      }),
    ];
    const files = Object.fromEntries(suites.map(({ text }, at) => [`${at}.test.js`, text]));
    const project = await projectOf(t, 'module', [spec, 'vitest.mjs'], files);
    if (project === undefined) return;
    await project.run('run', '--testTimeout=120000', '--reporter=json', '--outputFile=report.json');
    const results = await readJestResults(project.directory);
    for (const [at, { outcomes }] of suites.entries()) assertResults(results[at] ?? [], outcomes);
  });
}

for (const spec of ['jest@29', 'jest@30']) {
  test(`${spec}: an unfired rule fails its test`, async t => {
    const { text, outcomes } = createSuite({ header: '', context: '', etcd: '', beforeAll: 'beforeAll' });
    const pair = createSuite({ header: '', context: '', etcd: '', concurrent: "describe('pair'," });
    const project = await projectOf(t, 'commonjs', [spec, 'bin/jest.js'], {
      'jest.config.json': JSON.stringify({ preset: 'kvorum', testEnvironmentOptions: { members: 1 }, transform: {} }),
      'a.test.js': text,
      'b.test.js': pair.text.replace(/test(?=\('(first|second)')/g, 'test.concurrent'),
    });
    if (project === undefined) return;
    await project.run('--ci', '--runInBand', '--testTimeout=120000', '--json', '--outputFile=report.json');
    const [sequential = [], concurrent = []] = await readJestResults(project.directory);
    assertResults(sequential, outcomes);
    assertResults(concurrent, pair.outcomes);
  });
}

test('Playwright: an unfired rule fails its test', async t => {
  const { text, outcomes } = createSuite({
    header: `import { createTest } from 'kvorum/testing/playwright';
      const test = createTest({ members: 1 }), { afterEach, describe } = test;`,
    context: '{ cluster, client }',
    etcd: '',
    skip: 'test.info().skip()',
    beforeAll: 'test.beforeAll',
  });
  const project = await projectOf(t, 'module', ['@playwright/test@1', 'cli.js'], {
    'a.spec.js': text,
    'reporter.js': PLAYWRIGHT_REPORTER,
  });
  if (project === undefined) return;
  await project.run('test', '--timeout=120000', '--workers=1', '--reporter=./reporter.js');
  assertResults(await readReport(project.directory), outcomes);
});

test('mocha: an unfired rule fails its test, and the later tests run', async t => {
  const { text, outcomes } = createSuite({
    header: `${USE_CLUSTER} const test = it;`,
    context: '',
    etcd: 'etcd.',
    skip: 'this.skip()',
    beforeAll: 'before',
  });
  const project = await projectOf(t, 'module', ['mocha@12', 'bin/mocha.js'], { 'a.js': text });
  if (project === undefined) return;
  const { code } = await project.run('a.js', '--timeout=120000', '--reporter=json', '-O', 'output=report.json');
  assert.equal(code, 4);
  assertResults(await readMochaResults(project.directory), outcomes);
});
