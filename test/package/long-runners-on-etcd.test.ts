/**
 * With KVORUM_ETCD, each runner skips a test that needs a feature that etcd lacks. A failure with another cause stays a
 * failure. A test's title begins with the outcome that it must have.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { packageRoot } from '../support/package-root.js';
import { requireRecentNode } from '../support/peers.js';
import { eventually } from '../support/wait.js';
import { type Project, projectOf } from './runner-project.js';
import {
  NODE_REPORTER,
  PLAYWRIGHT_REPORTER,
  type Result,
  readJestResults,
  readMochaResults,
  readReport,
} from './runner-reports.js';

interface Dialect {
  /** Returns the source that defines `test`, `describe` and the four hooks under jest's names, and the fixture. */
  header(options: object): string;
  /** The parameters of a test or hook, and the prefix of the fixture's values in it. */
  readonly context?: string;
  readonly etcd?: string;
  /** Further tests that are passed or skipped. */
  readonly more?: string;
  /** The hooks whose error cannot skip a test. */
  readonly lacks?: readonly string[];
}

/** Shorter than the advance of one test. */
const TIMEOUT_MS = 900;
const REASON = /a trace is not supported on etcd/;

/** Returns the files of a suite. Those that begin with `good` have no failure. */
function createFiles({ header, context = '', etcd = 'etcd.', more = '', lacks = [] }: Dialect, suffix = 'test.js') {
  const fn = (body: string): string => `async (${context}) => { ${body}; }`;
  const declare = (title: string, body = ''): string => `test('${title}', ${fn(body)});`;
  const trace = `${etcd}cluster.trace()`;
  const caught = `try { ${trace} } catch {}`;
  const mark = "process.getBuiltinModule('fs').writeFileSync('has-run', '')";
  const hooks = ['beforeAll', 'beforeEach', 'afterEach', 'afterAll'];
  const inHook = (hook: string): string => `describe('${hook}', () => { ${hook}(${fn(trace)});
    ${['one', 'two'].map(name => declare(`skipped ${name} by ${hook}`, hook === 'afterEach' ? '' : mark)).join('\n')} });`;
  const texts = {
    good: `${header({ members: 1 })}
      ${declare('skipped if thrown', trace)}
      ${declare('skipped if caught', caught)}
      ${declare('skipped if wrapped', `try { ${trace} } catch (cause) { throw new Error('wrapped', { cause }) }`)}
      test('skipped with Kubernetes', async (${context && '{ kubernetes }'}) => { await ${etcd}kubernetes; ${mark}; });
      ${declare('passed beyond its timeout', `await ${etcd}cluster.advance({ seconds: 1 })`)}
      ${more}
      ${hooks
        .slice(0, -1)
        .filter(hook => !lacks.includes(hook))
        .map(inHook)
        .join('\n')}`,
    'good-kubernetes': `${header({ members: 1, kubernetes: true })}
      const declareAll = name => {
        ${hooks.map(hook => (lacks.includes(`own ${hook}`) ? '' : `${hook}(async () => { ${mark}; });`)).join('\n')}
        test('skipped by the option ' + name, async () => { ${mark}; });
      };
      declareAll('at the top');
      describe('nested', () => declareAll('in a suite'));`,
    bad: `${header({ members: 1 })}
      ${declare('failed after a caught error', `${caught}; throw new Error('on purpose')`)}
      describe('cleanup', () => {
        afterEach(${fn("throw new Error('on purpose')")});
        ${declare('failed in its cleanup', trace)}
      });`,
    'bad-option': `${header({ members: 1, kubernetes: true, dataDir: 'data' })} ${declare('failed by dataDir', mark)}`,
  };
  return Object.fromEntries(Object.entries(texts).map(([name, text]) => [`${name}.${suffix}`, text]));
}

async function createProject(t: TestContext, runner: Parameters<typeof projectOf>[2], files: object, node?: string) {
  const etcd = await requireEtcd(t);
  const type = runner?.[0].startsWith('jest') ? 'commonjs' : 'module';
  return etcd && (await projectOf(t, type, runner, { ...files }, { node, variables: { KVORUM_ETCD: etcd.server } }));
}

interface Run {
  /** Returns the arguments that run the files that begin with `prefix`, and write report.json. */
  args(prefix: 'good' | 'bad'): string[];
  read(directory: string): Promise<readonly Result[]>;
  /** The number of tests in the good files. */
  readonly count: number;
  /** Whether to omit the bad files, which another release of the runner runs. */
  readonly isBrief?: boolean;
}

async function assertOutcomes(project: Project | undefined, { args, read, count, isBrief }: Run): Promise<void> {
  if (project === undefined) return;
  const good = await project.run(...args('good'));
  const results = await read(project.directory);
  const wrong = results.filter(([title, outcome]) => !title.startsWith(outcome.replace('pending', 'skipped')));
  assert.deepEqual(wrong, [], good.output);
  assert.equal(results.length, count, good.output);
  assert.equal(good.code, 0, good.output);
  assert.match(good.output, /kvorum: using etcd 3\.7/);
  assert.match(good.output, REASON);
  assert.doesNotMatch(good.output, /Failed test: |did not exit|force exited|Warning/);
  assert.equal(existsSync(join(project.directory, 'has-run')), false);
  await eventually(async () => !(await readdir(project.temporary)).some(name => name.startsWith('kvorum')));
  if (isBrief === true) return;

  const bad = await project.run(...args('bad'));
  const failures = (await read(project.directory)).filter(([, outcome]) => outcome === 'failed');
  assert.notEqual(bad.code, 0);
  for (const name of ['after a caught error', 'in its cleanup']) {
    assert.ok(
      failures.some(([title]) => title.includes(name)),
      `${name}\n${bad.output}`,
    );
  }
  assert.match(bad.output + failures.join(), /cannot use dataDir with KVORUM_ETCD/);
}

const useCluster = (options: object): string =>
  `import { useCluster } from 'kvorum/testing'; const etcd = useCluster(${JSON.stringify(options)});`;
const readAllFiles = async (directory: string): Promise<Result[]> => (await readJestResults(directory)).flat();
const listFiles = (prefix: string): string[] =>
  [prefix, prefix === 'good' ? 'good-kubernetes' : 'bad-option'].map(name => `${name}.test.js`);

for (const release of ['this', 'a recent']) {
  test(`node:test of ${release} Node.js skips the tests that etcd cannot run`, async t => {
    const node = release === 'this' ? process.execPath : requireRecentNode(t);
    if (node === undefined) return;
    const files = createFiles({
      header: options => `import { after as afterAll, afterEach, before as beforeAll, beforeEach, describe, it }
        from 'node:test'; const test = (title, fn) => it(title, { timeout: ${TIMEOUT_MS} }, fn); ${useCluster(options)}`,
      more: `test('skipped with done', (t, done) => void etcd.cluster.checkpoint().catch(done));
        test('skipped if unhandled', (t, done) => void etcd.cluster.checkpoint().then(done));
        it('skipped if expected to fail', { expectFailure: true }, () => etcd.cluster.trace());
        test('skipped as a parent', async t => {
          await t.test('passed as a subtest', () => {});
          await t.test('skipped as a subtest', () => etcd.cluster.trace());
        });`,
    });
    const project = await createProject(t, undefined, { ...files, 'reporter.js': NODE_REPORTER }, node);
    const reporters = ['./reporter.js', 'report.json', 'tap', 'stdout'].map(
      (value, at) => `--test-reporter${at % 2 === 0 ? '' : '-destination'}=${value}`,
    );
    const args = (prefix: string): string[] => ['--test', ...reporters, ...listFiles(prefix)];
    await assertOutcomes(project, { args, read: readReport, count: 19 });
  });
}

for (const spec of ['vitest@3', 'vitest@4', 'vitest@5']) {
  test(`${spec} skips the tests that etcd cannot run, with createTest and with useCluster`, async t => {
    const imports = "import { afterAll, afterEach, beforeAll, beforeEach, describe } from 'vitest';";
    const more = (context: string, etcd: string): string => `
      test.fails('skipped if expected to fail', (${context}) => ${etcd}cluster.trace());
      test('skipped with retries', { retry: 2 }, (${context}) => ${etcd}cluster.trace());`;
    const ofCreateTest: Dialect = {
      header: options => `${imports} import { createTest } from 'kvorum/testing/vitest';
        const test = createTest(${JSON.stringify(options)});`,
      context: '{ cluster }',
      etcd: '',
      more: more('{ cluster }', ''),
      // The fixtures do not exist in these hooks.
      lacks: ['beforeAll', 'own beforeAll', 'own afterAll'],
    };
    const ofUseCluster: Dialect = {
      header: options => `${imports} import { test } from 'vitest'; ${useCluster(options)}`,
      more: more('', 'etcd.'),
    };
    const files = { ...createFiles(ofCreateTest, 'a.test.js'), ...createFiles(ofUseCluster, 'b.test.js') };
    const flags = [`--testTimeout=${TIMEOUT_MS}`, '--reporter=json', '--reporter=verbose', '--outputFile=report.json'];
    // In Node.js 20, a vm context has no Symbol.dispose.
    if (spec === 'vitest@4') flags.push('--pool=vmThreads');
    const project = await createProject(t, [spec, 'vitest.mjs'], files);
    await assertOutcomes(project, {
      args: prefix => ['run', prefix, ...flags],
      read: readAllFiles,
      count: 28,
      isBrief: spec !== 'vitest@4',
    });
  });
}

for (const spec of ['jest@29', 'jest@30']) {
  test(`${spec} skips the tests that etcd cannot run, and exits`, async t => {
    const files = createFiles({
      header: options =>
        `/** @jest-environment-options ${JSON.stringify(options)} */ jest.setTimeout(${TIMEOUT_MS}); jest.retryTimes(1);`,
      etcd: '',
      more: `test('skipped with done', done => void cluster.checkpoint().catch(done));
        test('skipped with a count of assertions', () => { expect.assertions(1); cluster.trace(); });
        test.failing('skipped if expected to fail', () => { cluster.trace(); });
        test.failing('skipped if expected to fail and caught', () => cluster.checkpoint().catch(() => {}));
        test.concurrent('skipped if concurrent', async () => { cluster.trace(); });`,
    });
    const config = JSON.stringify({ testEnvironment: 'kvorum/testing/jest-environment', transform: {} });
    const project = await createProject(t, [spec, 'bin/jest.js'], { ...files, 'jest.config.json': config });
    const flags = ['--ci', '--runInBand', '--json', '--outputFile=report.json'];
    await assertOutcomes(project, {
      args: prefix => [...flags, ...listFiles(prefix)],
      read: readAllFiles,
      count: 18,
      isBrief: spec === 'jest@29',
    });
  });
}

test('mocha skips the tests that etcd cannot run', async t => {
  const files = createFiles({
    header:
      options => `import { useCluster } from 'kvorum/testing'; const test = it, beforeAll = before, afterAll = after;
      describe('file', () => { const etcd = useCluster(${JSON.stringify(options)});`,
    more: `test('skipped with done', done => void etcd.cluster.checkpoint().catch(done));
      test('passed beyond its own timeout', function () {
        this.timeout(${TIMEOUT_MS});
        return etcd.cluster.advance({ seconds: 1 });
      });`,
    lacks: ['afterEach'],
  });
  const closed = Object.fromEntries(Object.entries(files).map(([name, text]) => [name, `${text} });`]));
  const project = await createProject(t, ['mocha@12', 'bin/mocha.js'], closed);
  const flags = [`--timeout=${TIMEOUT_MS}`, '--retries=1', '--reporter=json', '-O', 'output=report.json'];
  await assertOutcomes(project, {
    args: prefix => [...flags, ...listFiles(prefix)],
    read: readMochaResults,
    count: 13,
  });
});

test('Playwright skips the tests that etcd cannot run', async t => {
  const files = createFiles({
    header: options => `import { createTest } from 'kvorum/testing/playwright';
      const test = createTest(${JSON.stringify(options)});
      const { afterAll, afterEach, beforeAll, beforeEach, describe } = test;`,
    context: '{ cluster }',
    etcd: '',
    more: "test.fail('skipped if expected to fail', ({ cluster }) => cluster.trace());",
    lacks: ['beforeAll'],
  });
  const project = await createProject(t, ['@playwright/test@1', 'cli.js'], {
    ...files,
    'reporter.js': PLAYWRIGHT_REPORTER,
  });
  const flags = [`--timeout=${TIMEOUT_MS}`, '--workers=1', '--reporter=./reporter.js,json'];
  await assertOutcomes(project, { args: prefix => ['test', prefix, ...flags], read: readReport, count: 12 });
});

/** Runs a test file of `examples` with node:test. */
async function runExample(path: string, etcd: string) {
  const args = ['--test', '--test-reporter=tap', join(packageRoot, 'examples', path)];
  return await runCommand(process.execPath, args, { env: { KVORUM_ETCD: etcd } });
}

for (const [path, passed, skipped] of [
  ['registry/registry.test.js', 2, 1],
  ['failures/failures.test.js', 2, 6],
] as const) {
  test(`on etcd, examples/${path} passes ${passed} tests and skips ${skipped}`, async t => {
    const etcd = await requireEtcd(t);
    if (etcd === undefined) return;
    const { code, stdout } = await runExample(path, etcd.server);
    assert.match(stdout, new RegExp(`^# pass ${passed}\n# fail 0\n# cancelled 0\n# skipped ${skipped}$`, 'm'));
    assert.equal(code, 0);
  });
}

test('a KVORUM_ETCD that does not exist fails the tests, and skips none', async () => {
  const { code, stdout } = await runExample('registry/registry.test.js', join(packageRoot, 'no-such-etcd'));
  assert.match(stdout, /KVORUM_INVALID_OPTION/);
  assert.match(stdout, /^# pass 0\n# fail 3\n# cancelled 0\n# skipped 0$/m);
  assert.equal(code, 1);
});
