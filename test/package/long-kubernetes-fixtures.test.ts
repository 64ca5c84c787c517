/** The `kubernetes` fixture of the packed package in each test runner, with a real API server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listTemporaryFiles } from '../support/directory.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { assertPasses, projectOf } from './runner-project.js';

if (KUBERNETES_ENVIRONMENT.KUBEBUILDER_ASSETS !== undefined) Object.assign(process.env, KUBERNETES_ENVIRONMENT);

/** Functions that create and list config maps, for ES modules and CommonJS. */
const HELPERS = `
  const send = ({ url, ca, token }, method, query, body) => new Promise((resolve, reject) => {
    const options = { method, ca, agent: false, headers: { authorization: 'Bearer ' + token } };
    const path = '/api/v1/namespaces/default/configmaps' + query;
    process.getBuiltinModule('node:https').request(url + path, options, async response => {
      const text = await process.getBuiltinModule('node:stream/consumers').text(response);
      if (response.statusCode < 300) resolve(JSON.parse(text)); else reject(new Error(text));
    }).on('error', reject).end(body && JSON.stringify(body));
  });
  const create = (kubernetes, name) => send(kubernetes, 'POST', '', { metadata: { name, labels: { test: 'yes' } } });
  async function expectNames(kubernetes, expected) {
    const names = (await send(kubernetes, 'GET', '?labelSelector=test')).items.map(item => item.metadata.name).join();
    if (names !== expected) throw new Error('expected ' + expected + ', found ' + names);
  }
  function expectStarted(expected) {
    const names = process.getBuiltinModule('node:fs').readdirSync(process.env.TMPDIR);
    if (names.some(name => name.includes('kubernetes')) !== expected) throw new Error('expected started: ' + expected);
  }`;
const MANIFEST = JSON.stringify({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'manifest', labels: { test: 'yes' } },
});
const OPTIONS = "{ manifests: ['manifest.json'], setup: ({ kubernetes }) => create(kubernetes, 'setup') }";

/** Two tests that pass only if Kubernetes is reset between them, despite their checkpoints. */
const dirtyThenClean = (context: string, value: string, expected: string): string => `
  for (const name of ['one', 'two']) test(name, async (${context}) => {
    const k8s = ${value};
    await expectNames(k8s, '${expected}');
    await create(k8s, 'left');
    await k8s.checkpoint();
  });`;

test(
  'vitest: kubernetes starts at its first use, or earlier with the option, and is reset',
  NEEDS_KUBERNETES,
  async t => {
    const project = await projectOf(t, 'module', ['vitest@4', 'vitest.mjs'], {
      'manifest.json': MANIFEST,
      'lazy.test.js': `import { test } from 'kvorum/testing/vitest';${HELPERS}
      test('without', ({ client }) => expectStarted(false));${dirtyThenClean('{ kubernetes }', 'kubernetes', '')}`,
      'option.test.js': `import { vi } from 'vitest'; import { createTest } from 'kvorum/testing/vitest';${HELPERS}
      vi.useFakeTimers();
      const test = createTest({ members: 1, kubernetes: ${OPTIONS} });
      test('without', () => expectStarted(true));${dirtyThenClean('{ kubernetes }', 'kubernetes', 'manifest,setup')}`,
    });
    for (const name of ['lazy', 'option'])
      await assertPasses(project, ['run', name, `--testTimeout=${HANG_TIMEOUT_MS}`], /Tests +3 passed/);
  },
);

test('Playwright: kubernetes starts at its first use, and keeps the objects of a hook', NEEDS_KUBERNETES, async t => {
  const project = await projectOf(t, 'module', ['@playwright/test@1', 'cli.js'], {
    'manifest.json': MANIFEST,
    'a.spec.js': `import { createTest } from 'kvorum/testing/playwright';${HELPERS}
      const test = createTest({ members: 1, kubernetes: ${OPTIONS} });
      test('without', ({ client }) => expectStarted(false));
      test.describe('suite', () => {
        test.beforeAll(({ kubernetes }) => create(kubernetes, 'hook'));
        ${dirtyThenClean('{ kubernetes }', 'kubernetes', 'hook,manifest,setup')}
      });
      test('outside', ({ kubernetes }) => expectNames(kubernetes, 'manifest,setup'));`,
  });
  await assertPasses(project, ['test', `--timeout=${HANG_TIMEOUT_MS}`], /4 passed/);
});

test(
  'jest: the files of a worker share the global kubernetes, which ends with the worker',
  NEEDS_KUBERNETES,
  async t => {
    const kubernetes = { manifests: ['<rootDir>/manifest.json'], setup: './setup.js' };
    const text = `${HELPERS}${dirtyThenClean('', 'kubernetes', 'manifest,setup')}`;
    const project = await projectOf(t, 'commonjs', ['jest@30', 'bin/jest.js'], {
      'manifest.json': MANIFEST,
      'setup.js': `${HELPERS} module.exports = ({ kubernetes }) => {
      require('node:fs').writeFileSync('started-once', '', { flag: 'wx' });
      return create(kubernetes, 'setup');
    };`,
      'a.test.js': text,
      'b.test.js': text,
      'lazy.test.js': `${HELPERS}
      test('without', () => { expectStarted(false); expect(() => kubernetes.kubeconfig).toThrow(/await/); });
      ${dirtyThenClean('', 'await kubernetes', '')}
      test('own global', () => { global.kubernetes = 1; expect(kubernetes).toBe(1); });`,
      'environment.json': JSON.stringify({
        testEnvironment: 'kvorum/testing/jest-environment',
        testEnvironmentOptions: { members: 1, kubernetes },
      }),
      'preset.json': JSON.stringify({ preset: 'kvorum' }),
    });
    if (project === undefined) return;
    const flags = ['--ci', '--runInBand', `--testTimeout=${HANG_TIMEOUT_MS}`];
    for (const args of [
      ['--config=environment.json', 'a.test', 'b.test'],
      ['--config=preset.json', 'lazy.test'],
    ]) {
      await assertPasses(project, [...flags, ...args], /Tests: +4 passed, 4 total/);
      await eventually(
        () => listTemporaryFiles(project.temporary),
        names => names.every(name => !name.startsWith('kvorum')),
      );
    }
  },
);

test(
  'mocha: a client from a hook is reset, and a failed test prints the log of the API server',
  NEEDS_KUBERNETES,
  async t => {
    const project = await projectOf(t, 'module', ['mocha@12', 'bin/mocha.js'], {
      'a.test.js': `import { useCluster } from 'kvorum/testing';${HELPERS}
      const test = it, fixtures = useCluster({ members: 1 });
      describe('suite', () => {
        let saved;
        before(async () => create(saved = await fixtures.kubernetes, 'hook'));
        ${dirtyThenClean('', 'saved', 'hook')}
        after(() => fixtures.kubernetes.kubeconfig);
      });
      describe('other', () => test('fails', async () => {
        const kubernetes = await fixtures.kubernetes;
        await expectNames(kubernetes, '');
        process.getBuiltinModule('node:fs').appendFileSync(kubernetes.logFile, 'a line of this test\\n');
        throw new Error('on purpose');
      }));`,
    });
    if (project === undefined) return;
    const { output } = await project.run('a.test.js', '--timeout=0');
    assert.match(output, /2 passing.*1 failing.*on purpose.*API server log of the failed test:.*a line of this test/s);
  },
);

test(
  'node:test: kubernetes recovers from faults and a close, and separates concurrent tests',
  NEEDS_KUBERNETES,
  async t => {
    const project = await projectOf(t, 'module', undefined, {
      'a.test.js': `import { before, describe, test } from 'node:test'; import { useCluster } from 'kvorum/testing';${HELPERS}
      const fixtures = useCluster({ members: 1, kubernetes: { cluster: { members: 3 } } });
      before(() => create(fixtures.kubernetes, 'hook'));
      describe('sequential', () => {
        test('loses the quorum', async () => {
          const { cluster } = fixtures.kubernetes;
          await create(fixtures.kubernetes, 'left');
          cluster.inject({ method: 'Range', error: 'timeout', times: Infinity });
          cluster.client().get('key').catch(() => {});
          await cluster.rules[0].triggered;
          await Promise.all(cluster.members.slice(1).map(member => member.kill()));
        });
        test('closes Kubernetes', async () => {
          await expectNames(fixtures.kubernetes, 'hook');
          await fixtures.kubernetes.close();
        });
      });
      test('has a rule that never fires', { todo: true }, () => {
        fixtures.kubernetes.cluster.inject({ key: '/registry/unused', error: 'timeout' });
      });
      describe('concurrent', { concurrency: 2 }, () => {
        const waiting = [];
        for (const name of ['x', 'y']) test(name, async () => {
          await create(fixtures.kubernetes, name);
          await new Promise(resolve => waiting.push(resolve) === 2 && waiting.forEach(release => release()));
          await expectNames(fixtures.kubernetes, 'hook,' + name);
        });
      });`,
    });
    await assertPasses(
      project,
      ['--test', '--test-reporter=tap'],
      /rule 1 has never fired: \{ key: '\/registry\/unused'.*# pass 4/s,
    );
    if (project !== undefined)
      await eventually(
        () => listTemporaryFiles(project.temporary),
        names => names.length === 0,
      );
  },
);
