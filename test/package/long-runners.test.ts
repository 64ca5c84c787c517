/**
 * Tests the packed package with each test runner. Without configuration, every test gets a clean cluster, also in files
 * that run in parallel. The cluster's log and last requests are printed only for a failing test, and the process exits
 * on its own.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { assertPasses, concurrentTests, EXPECT_KEYS, projectOf, SETUP } from './runner-project.js';

/** Two tests that pass only if the cluster is reset between them. */
const dirtyThenClean = (client: string, context: string): string => `
  for (const name of ['one', 'two']) {
    test(name, async (${context}) => {
      if (await ${client}.get('left') !== undefined) throw new Error('the cluster was not reset');
      await ${client}.put('left', '1');
    });
  }`;

const failingUseCluster = (test: string): string => `import { useCluster } from 'kvorum/testing';
  const etcd = useCluster({ members: 1 });
  ${test}('fails', async () => { throw new Error(await etcd.client.get('left')); });`;

const REPORT_TITLE = /Failed test: /;
const FAILURE_REPORT = /Failed test: fails[\s#]+Last requests of the failed test:.* Range left /s;

test('vitest: the fixture provides a clean cluster and prints its log on failure', async t => {
  const text = `import { test } from 'kvorum/testing/vitest';${dirtyThenClean('client', '{ client }')}`;
  const failing = `import { test } from 'kvorum/testing/vitest';
    test('fails', async ({ client }) => { throw new Error(await client.get('left')); });`;
  const files = {
    'a.test.ts': text,
    'b.test.ts': text,
    'failing.test.ts': failing,
    'use-cluster.test.ts': `import { test } from 'vitest'; ${failingUseCluster('test')}`,
  };
  const project = await projectOf(t, 'module', ['vitest@4', 'vitest.mjs'], files);
  if (project === undefined) return;
  const good = await project.run('run', 'a.test', 'b.test', '--testTimeout=120000');
  assert.equal(good.code, 0, good.output);
  assert.match(good.output, /Tests +4 passed/);
  assert.doesNotMatch(good.output, REPORT_TITLE);
  for (const name of ['failing', 'use-cluster']) {
    const bad = await project.run('run', name, '--testTimeout=120000');
    assert.equal(bad.code, 1);
    assert.match(bad.output, FAILURE_REPORT);
  }
});

test('Playwright: the fixture provides a clean cluster and prints its log on failure', async t => {
  const text = `import { test } from 'kvorum/testing/playwright';${dirtyThenClean('client', '{ client }')}`;
  const failing = `import { test } from 'kvorum/testing/playwright';
    test('fails', async ({ client }) => { throw new Error(await client.get('left')); });`;
  const files = { 'a.spec.ts': text, 'b.spec.js': text, 'failing.spec.ts': failing };
  const project = await projectOf(t, 'module', ['@playwright/test@1', 'cli.js'], files);
  if (project === undefined) return;
  const good = await project.run('test', 'a.spec', 'b.spec', '--timeout=120000', '--workers=2');
  assert.equal(good.code, 0, good.output);
  assert.match(good.output, /4 passed/);
  assert.doesNotMatch(good.output, REPORT_TITLE);
  const bad = await project.run('test', 'failing', '--timeout=120000');
  assert.equal(bad.code, 1);
  assert.match(bad.output, FAILURE_REPORT);
});

test('jest: the kvorum preset provides a clean cluster and prints its log on failure', async t => {
  const text = `const { EtcdError } = require('kvorum');${dirtyThenClean('client', '')}
    test('errors are of the class that tests import', async () => {
      await expect(client.put('', '')).rejects.toThrow(EtcdError);
      expect(cluster.endpoints).toEqual(endpoints);
    });`;
  const failing = "test('fails', async () => { throw new Error(await client.get('left')); });";
  const files = {
    'a.test.js': text,
    'b.test.js': text,
    'failing.test.js': failing,
    'jest.config.json': JSON.stringify({ preset: 'kvorum' }),
  };
  const project = await projectOf(t, 'commonjs', ['jest@30', 'bin/jest.js'], files);
  if (project === undefined) return;
  const good = await project.run('--ci', '--testTimeout=120000', 'a.test', 'b.test');
  assert.equal(good.code, 0, good.output);
  assert.match(good.output, /Tests: +6 passed, 6 total/);
  assert.doesNotMatch(good.output, /Failed test: |did not exit|force exited/);
  const bad = await project.run('--ci', 'failing');
  assert.equal(bad.code, 1);
  assert.match(bad.output, FAILURE_REPORT);
});

test('node:test: useCluster provides a clean cluster in ES modules and CommonJS', async t => {
  const tests = `const etcd = useCluster();${dirtyThenClean('etcd.client', '')}`;
  const project = await projectOf(t, 'module', undefined, {
    'a.test.mjs': `import { test } from 'node:test'; import { useCluster } from 'kvorum/testing';${tests}`,
    'b.test.cjs': `const { test } = require('node:test'); const { useCluster } = require('kvorum/testing');${tests}`,
    'failing.mjs': `import { test } from 'node:test'; ${failingUseCluster('test')}`,
  });
  const good = await project?.run('--test', '--test-reporter=tap');
  assert.equal(good?.code, 0, good?.output);
  assert.match(good?.output ?? '', /# pass 4/);
  assert.doesNotMatch(good?.output ?? '', REPORT_TITLE);
  const bad = await project?.run('--test', 'failing.mjs');
  assert.equal(bad?.code, 1);
  assert.match(bad?.output ?? '', FAILURE_REPORT);
});

test('the types of the test fixtures compile in a strict project', async t => {
  const project = await projectOf(t, 'module', ['vitest@4', 'vitest.mjs'], {
    'a.mts': `import { createTest } from 'kvorum/testing/vitest';
      createTest({ members: 1 })('a', async ({ client, cluster, endpoints, kubernetes }) => {
        const kubeconfig: string = kubernetes.kubeconfig;
        const text: string | undefined = (await client.get(endpoints[0] ?? ''))?.value;
        const name: string | undefined = cluster.leader()?.name;
        return void [text, name, kubeconfig];
      });`,
    'b.cts': `import 'kvorum/testing/jest';
      import { useCluster } from 'kvorum/testing';
      const { revision }: { revision: number } = { revision: useCluster().endpoints.length };
      export const url = async (): Promise<string> => (await kubernetes).url;
      export const token: string = useCluster({ kubernetes: true }).kubernetes.token;
      export const read = async (): Promise<string | undefined> => (await client.get(String(revision)))?.value;`,
  });
  if (project === undefined) return;
  const compilerOptions = { module: 'nodenext', target: 'es2022', strict: true, noEmit: true, types: ['node'] };
  // Do not check vitest's own declarations.
  const text = JSON.stringify({ compilerOptions: { ...compilerOptions, skipLibCheck: true } });
  await writeFile(join(project.directory, 'tsconfig.json'), text);
  const compiler = join(packageRoot, 'node_modules', 'typescript', 'bin', 'tsc');
  assert.equal(await readOutput(process.execPath, [compiler, '-p', project.directory]), '');
});

/** Two suites with four tests, which see the seed data and the data of their own suite's hook only. */
const siblingSuites = (describe: string, beforeAll: string, client: string, context = ''): string => `
  for (const name of ['x', 'y']) ${describe}(name, () => {
    ${beforeAll}(async (${context}) => { await ${client}.put(name, '1'); });
    for (const title of ['one', 'two']) test(title, async (${context}) => {
      await expectKeys(${client}, 'seed,' + name);
      await ${client}.put('left', '1');
    });
  });`;

for (const spec of ['vitest@3', 'vitest@4', 'vitest@5']) {
  test(`${spec}: seed data, test.extend, concurrent tests and the hooks of nested suites`, async t => {
    const project = await projectOf(t, 'module', [spec, 'vitest.mjs'], {
      'a.test.js': `import { createTest } from 'kvorum/testing/vitest'; ${EXPECT_KEYS}
        const test = createTest({ members: 1, setup: ${SETUP} });
        const extended = test.extend({ user: async ({ client }, use) => use(await client.put('user', '1')) });
        extended('extended', ({ user, client }) => expectKeys(client, 'seed,user'));
        ${concurrentTests('{ client }')}`,
      'b.test.js': `import { beforeAll, describe, test } from 'vitest'; import { useCluster } from 'kvorum/testing';
        const etcd = useCluster({ members: 1, setup: ${SETUP} }); ${EXPECT_KEYS}
        ${siblingSuites('describe', 'beforeAll', 'etcd.client')}`,
    });
    await assertPasses(project, ['run', '--testTimeout=120000'], /Tests +7 passed/);
  });
}

for (const spec of ['jest@29', 'jest@30']) {
  test(`${spec}: the environment isolates suites and concurrent tests, with one cluster for a worker`, async t => {
    const text = `test('shares the cluster', async () => {
      await expect(client.put('', '')).rejects.toThrow(require('kvorum').EtcdError);
      require('node:fs').appendFileSync('endpoints', endpoints[0] + '\\n');
    });`;
    const project = await projectOf(t, 'commonjs', [spec, 'bin/jest.js'], {
      'jest.config.json': JSON.stringify({
        testEnvironment: 'kvorum/testing/jest-environment',
        testEnvironmentOptions: { members: 1, setup: './seed.js' },
        transform: {},
      }),
      'seed.js': `module.exports = ${SETUP};`,
      'a.test.js': EXPECT_KEYS + siblingSuites('describe', 'beforeAll', 'client') + concurrentTests(''),
      'b.test.js': text,
      'c.test.js': text,
    });
    if (project === undefined) return;
    await assertPasses(project, ['--ci', '--runInBand', '--testTimeout=120000'], /Tests: +8 passed, 8 total/);
    const [first, second] = (await readFile(join(project.directory, 'endpoints'), 'utf8')).split('\n');
    assert.equal(first, second);
  });

  test(`${spec}: with reuse, the cluster of the first test file works in the next one`, async t => {
    // The second file is the first to use the parts that a cluster loads on demand.
    const text = `const { startCluster, EtcdError, StartError } = require('kvorum');
      test('uses the cluster', async () => {
        const cluster = await startCluster({ dataDir: 'data', reuse: true, members: 1, lab: true, bcryptCost: 4 });
        const client = cluster.client();
        if ((await client.put('key', 'value')).revision === 2) return;
        await expect(client.get('key', { revision: 99 })).rejects.toBeInstanceOf(EtcdError);
        expect(() => cluster.member('m9')).toThrow(StartError);
        await client.user.add('ann', 'secret');
        await cluster.snapshot('backup.db');
        await (await cluster.fork()).close();
        await cluster.member('m1').kill();
        await cluster.member('m1').start();
        const { origin, hash } = new URL(cluster.consoleUrl);
        const responses = await Promise.all([
          fetch(cluster.endpoints[0] + '/metrics'),
          fetch(cluster.endpoints[0] + '/v3/kv/range', { method: 'POST', body: '{"key":"YQ=="}' }),
          fetch(origin + '/lab/openapi', { headers: { authorization: 'Bearer ' + hash.slice(1) } }),
        ]);
        expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
        require('node:fs').writeFileSync('reused', '');
      });`;
    const files = { 'jest.config.json': '{"transform":{}}', 'a.test.js': text, 'b.test.js': text };
    const project = await projectOf(t, 'commonjs', [spec, 'bin/jest.js'], files);
    if (project === undefined) return;
    await assertPasses(project, ['--ci', '--runInBand', '--testTimeout=120000'], /Tests: +2 passed, 2 total/);
    await readFile(join(project.directory, 'reused'));
  });
}

test('Playwright: seed data, the hooks of nested suites, and a hook that runs again', async t => {
  const project = await projectOf(t, 'module', ['@playwright/test@1', 'cli.js'], {
    'a.spec.js': `import { createTest } from 'kvorum/testing/playwright'; ${EXPECT_KEYS}
      const test = createTest({ members: 1, setup: ${SETUP} });
      test('first', ({ client }) => expectKeys(client, 'seed'));
      ${siblingSuites('test.describe', 'test.beforeAll', 'client', '{ client }')}`,
    // The worker enters this file once for each suite, and runs its hook again.
    'b.spec.js': `import { createTest } from 'kvorum/testing/playwright'; ${EXPECT_KEYS}
      const test = createTest({ members: 1 });
      test.describe.configure({ mode: 'parallel' });
      let runs = 0;
      test.beforeAll(({ client }) => client.put('run' + ++runs, '1'));
      for (const run of ['run1', 'run2'])
        test.describe.serial(run, () => test('one', ({ client }) => expectKeys(client, run)));`,
  });
  await assertPasses(project, ['test', '--timeout=120000', '--workers=1'], /7 passed/);
});

test('mocha: seed data, the hooks of nested suites, and the report of a failure', async t => {
  const project = await projectOf(t, 'module', ['mocha@12', 'bin/mocha.js'], {
    'a.js': `import { useCluster } from 'kvorum/testing'; ${EXPECT_KEYS}
      const test = it, etcd = useCluster({ members: 1, setup: ${SETUP} });
      ${siblingSuites('describe', 'before', 'etcd.client')}`,
    'failing.js': failingUseCluster('it'),
  });
  await assertPasses(project, ['a.js', '--timeout=120000'], /4 passing/);
  if (project !== undefined) assert.match((await project.run('failing.js', '--timeout=120000')).output, FAILURE_REPORT);
});
