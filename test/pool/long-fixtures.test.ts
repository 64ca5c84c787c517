/**
 * Runs the examples, the tests of docs/languages.md and those of suites/ with the packed package. Each language finds
 * kvorum in another way, and has failing tests, whose output must include their requests. Each project then runs on
 * a real etcd.
 */
import assert from 'node:assert/strict';
import { utimesSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage, packPackage } from '../support/installed-package.js';
import { requirePeer, requirePython } from '../support/peers.js';
import { FixtureProject, findBlock } from './fixture-project.js';

const NO_SUCCESSOR = /no other member can become the leader/;
const USING_ETCD = /^kvorum: using etcd 3\.7\.\S+ at /m;
const SKIP_REASON = /KVORUM_UNSUPPORTED_ON_ETCD: a partition /;

/** Asserts that `output` has exactly one report with a put of each key. */
function assertReported(output: string, ...keys: readonly string[]): void {
  const reported = [...output.matchAll(/Last requests of the failed test:\s+.* Put (\S+) rev 2/g)].map(
    ([, key]) => key,
  );
  assert.deepEqual(reported.sort(), keys.toSorted(), output);
}

/** Asserts which rules of suites/ the output reports as unfired, by their keys. */
function assertUnfired(output: string, ...keys: readonly string[]): void {
  const reported = [...output.matchAll(/has never fired: \{[^}]*key: '([\w-]+)'/g)].map(([, key]) => key);
  assert.deepEqual([...new Set(reported)].sort(), keys.toSorted(), output);
}

/** Runs `check` as a subtest, with the path of etcd in KVORUM_ETCD. */
async function testOnEtcd(t: TestContext, { env }: FixtureProject, title: string, check: () => Promise<void>) {
  await t.test(title, async t => {
    env.KVORUM_ETCD = requirePeer(t, 'etcd');
    if (env.KVORUM_ETCD !== undefined) await check();
  });
  env.KVORUM_ETCD = undefined;
}

/** Returns the sorted results of `go test -v`, such as `SKIP: TestName`. */
const listGoResults = (output: string): string[] => output.match(/(?<=--- )(PASS|FAIL|SKIP): \S+/g)?.sort() ?? [];

test("go test passes with kvorum in the project's node_modules, and every failure has its report", async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const project = await FixtureProject.create(t, 'go');
  await packPackage(project.directory);
  await project.run(findBlock('sh', '--save-dev'));
  await project.run(findBlock('sh', 'fixture go').replace('kvorum ', 'npx kvorum '));
  await project.write('app/first_test.go', findBlock('go', 'package app').replace('.com/app', '.com/registry'));
  await project.addSuite('go', '.');
  const outside = join(temporaryDirectory(t), 'keys.yaml');
  project.env.OUTSIDE_KEYS = outside;
  const writeKeys = (key: string): void => {
    for (const path of [outside, join(project.directory, 'keys.yaml')]) {
      writeFileSync(path, `${key}: "1"`);
      // Go caches no result that depends on a new file.
      utimesSync(path, 1e9, 1e9);
    }
  };
  writeKeys('wanted');
  await project.run('go vet ./... && gofmt -d app');
  const output = await project.run('go test . ./app ./cached ./faults ./suite');
  assert.equal(output.match(/^ok /gm)?.length, 5, output);
  assert.doesNotMatch(output, /node_modules/);
  assert.match(await project.run('go test ./cached'), /\(cached\)/);
  writeKeys('other');
  assert.equal((await project.run('go test ./cached ./suite', { fails: true })).match(/^--- FAIL/gm)?.length, 2);

  const rules = await project.run('go test -v ./rules', { fails: true });
  assertUnfired(rules, 'unfired', 'healed', 'failed', 'of-test', 'of-suite');
  assert.deepEqual(rules.match(/(?<=--- )(FAIL|SKIP): \w+/g)?.sort(), [
    ...['Failed', 'Healed', 'SharedUnfired', 'Unfired'].map(name => `FAIL: Test${name}`),
    'SKIP: TestSharedSkipped',
    'SKIP: TestSkipped',
  ]);

  await project.run('go test -c ./failures');
  for (const name of ['TestKillsTheOnlyMember', 'TestPanics', 'TestPanicsInAGoroutine', 'TestExits', 'TestIsKilled']) {
    const failed = await project.run(`./failures.test -test.run '^${name}$'`, { fails: true });
    assertReported(failed, name);
    if (name === 'TestKillsTheOnlyMember') assert.match(failed, /failures_test.go:27: .*no other member can become/);
  }

  await testOnEtcd(t, project, 'on etcd, go test passes the example or skips its tests', async () => {
    const output = await project.run('go test -v -parallel 4 .');
    // One of the passed tests has three subtests.
    const results = listGoResults(output).map(result => result.slice(0, 4));
    assert.deepEqual(results, [...Array(6).fill('PASS'), ...Array(3).fill('SKIP')], output);
    assert.match(output, USING_ETCD);
    assert.match(output, /registry_test.go:\d+: KVORUM_UNSUPPORTED_ON_ETCD: a partition /);
  });
  await testOnEtcd(t, project, 'on etcd, a Go test that skips fails no other, and an ignored error fails', async () => {
    await project.run('go test -c ./skips');
    assert.deepEqual(listGoResults(await project.run('./skips.test -test.v -test.skip Ignores')), [
      'PASS: TestOwn',
      'PASS: TestSharedPasses',
      'SKIP: TestKubernetes',
      'SKIP: TestOwn/skips',
      'SKIP: TestSharedRecovers',
      'SKIP: TestSharedSkips',
    ]);
    const ignored = await project.run('./skips.test -test.run "Ignores|SharedSkips"', { fails: true });
    assert.deepEqual(listGoResults(ignored), ['FAIL: TestOwnIgnores']);
    assert.match(ignored, /^panic: kvorum: the lab's action inject /m);
    const inMain = await project.run('SKIP_IN_MAIN=1 ./skips.test', { fails: true });
    assert.match(inMain, /^kvorum: using etcd .*\nKVORUM_UNSUPPORTED_ON_ETCD: .*\n$/);
  });
  await testOnEtcd(t, project, 'go test repeats its tests on another server, and on a replaced etcd', async () => {
    const etcd = join(temporaryDirectory(t), 'etcd');
    const writeEtcd = (script: string): void => {
      writeFileSync(etcd, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      utimesSync(etcd, 1e9, 1e9);
    };
    const run = (path: string, fails = false) =>
      project.run(`KVORUM_ETCD='${path}' go test -v ./server/...`, { fails });
    writeEtcd(`exec '${project.env.KVORUM_ETCD}' "$@"`);
    for (const path of [etcd, '', etcd]) {
      assert.deepEqual((await run(path)).match(/(?<=ran on )\w+/g), Array(2).fill(path === '' ? 'kvorum' : 'etcd'));
    }
    assert.match(await project.run(`KVORUM_ETCD='${etcd}' go test -v ./server`), /\(cached\)/);
    writeEtcd('true');
    const replaced = await run(etcd, true);
    assert.equal(replaced.match(/ is not etcd/g)?.length, 2, replaced);
    assert.doesNotMatch(replaced, /panic|SKIP/);
  });
  await project.waitForCleanup();
});

test('pytest passes with kvorum installed globally, and the fixture has strict types', async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const project = await FixtureProject.create(t, 'python');
  const prefix = temporaryDirectory(t);
  const PATH = [join(prefix, 'bin'), dirname(python), process.env.PATH].join(delimiter);
  Object.assign(project.env, { npm_config_prefix: prefix, PATH });
  await packPackage(project.directory);
  await project.run(findBlock('sh', '--global'));
  await project.run(findBlock('sh', 'fixture pytest'));
  await project.run('mypy --strict .');
  await project.write('test_first.py', findBlock('python', 'def test_'));
  assert.match(await project.run('pytest -n 2 -W error'), /\b9 passed/);
  await testOnEtcd(t, project, 'on etcd, pytest passes the example or skips its tests', async () => {
    const output = await project.run('pytest -n 2 -W error -rs test_registry.py');
    for (const expected of [/= 5 passed, 3 skipped in /, /kvorum: using etcd 3\.7/, SKIP_REASON])
      assert.match(output, expected);
  });

  // As in a project that has its own conftest.py files, in a package and below it.
  await project.run('mv conftest.py kvorumtest.py');
  await project.write('conftest.py', 'pytest_plugins = ["kvorumtest"]\n');
  for (const name of ['__init__.py', 'conftest.py', 'integration/conftest.py'])
    await project.write(`tests/${name}`, '');
  await project.addSuite('python', 'tests/integration');
  assert.match(
    await project.run('KVORUM_POOL_MAX_CLUSTERS=2 pytest -W error tests/integration/test_suites.py'),
    /\b4 passed/,
  );
  const rules = await project.run('pytest -W error tests/integration/test_rules.py', { fails: true });
  assertUnfired(rules, 'unfired', 'healed', 'failed', 'of-test', 'of-suite');
  assert.deepEqual(
    rules.match(/(?<=^FAILED .*::test_)\w+/gm),
    ['unfired', 'healed', 'failed', 'shared_unfired'],
    rules,
  );
  assert.match(rules, /on purpose.*4 failed, 3 passed, 2 skipped in /s);
  const ofSuite = await project.run("pytest tests/integration/test_rules.py -k 'suite or begins'", { fails: true });
  assertUnfired(ofSuite, 'of-suite');
  assert.match(ofSuite, /1 passed, 1 skipped, 7 deselected, 1 error/);
  const failed = await project.run('pytest tests/integration/test_failures.py -k "not killed"', { fails: true });
  assertReported(failed, 'call', 'teardown', 'suite', 'suite');
  for (const expected of [NO_SUCCESSOR, /unknown member m9/, /did you mean members/]) assert.match(failed, expected);
  assertReported(await project.run('pytest tests/integration/test_failures.py -k killed', { fails: true }), 'killed');
  await testOnEtcd(
    t,
    project,
    'on etcd, a pytest test that skips fails no other, and a caught skip fails',
    async () => {
      const output = await project.run('pytest -W error tests/integration/test_skips.py', { fails: true });
      assert.deepEqual(output.match(/(?<=^FAILED .*::test_)\w+/gm), [
        'own_catches',
        'shared_catches',
        'shared_ignores',
      ]);
      assert.match(output, /= 3 failed, 1 passed, 5 skipped in /);
    },
  );
  await project.waitForCleanup();
});

test('mvn test passes with kvorum in KVORUM_BIN, and the fixture passes Checkstyle', async t => {
  if (requirePeer(t, 'mvn') === undefined) return;
  const project = await FixtureProject.create(t, 'java');
  // In such short runs, the JVM's optimizing compiler takes more CPU time than it saves.
  project.env.JAVA_TOOL_OPTIONS = `-XX:TieredStopAtLevel=1 ${process.env.JAVA_TOOL_OPTIONS ?? ''}`;
  const elsewhere = temporaryDirectory(t);
  await installPackage(elsewhere, 'module');
  project.env.KVORUM_BIN = join(elsewhere, 'node_modules/kvorum/dist/lib/src/cli/main.js');
  await project.run(findBlock('sh', 'fixture junit').replace('kvorum ', '"$KVORUM_BIN" '));
  await project.write('src/test/java/FirstTest.java', findBlock('java', 'class FirstTest'));
  await project.addSuite('java', 'src/test/java');
  assert.match(await project.run('mvn -B checkstyle:check test'), /Tests run: 12, Failures: 0, Errors: 0, Skipped: 0/);

  const threads = '-Djunit.jupiter.execution.parallel.config.dynamic.factor=2';
  const rules = await project.run(`mvn -B test '-Dtest=Rules*' ${threads}`, { fails: true });
  assertUnfired(rules, 'unfired', 'healed', 'failed', 'skipped', 'of-test', 'of-suite');
  assert.deepEqual(rules.match(/(?<=\.)\w+(?= -- .* <<< )/g)?.sort(), [
    'failed',
    'healed',
    'unfired',
    'unfiredInSuite',
  ]);
  assert.match(rules, /\.failed -- .*\s+java.lang.IllegalStateException: on purpose/);
  assert.match(rules, /\.unfiredInSuite -- .*\s+java.lang.AssertionError:\s+.*key: 'of-test'/);
  const failed = await project.run(`mvn -B test '-Dtest=Failures*' ${threads}`, { fails: true });
  assertReported(failed, 'lab', 'kill', 'interrupted', 'static');
  for (const expected of [NO_SUCCESSOR, /unknown member m9/, /parallel tests share/]) assert.match(failed, expected);
  await testOnEtcd(t, project, 'on etcd, mvn test passes the example or skips, and a caught skip fails', async () => {
    const output = await project.run(`mvn -B test '-Dtest=RegistryTest,Skips*' ${threads}`, { fails: true });
    assert.deepEqual(output.match(/(?<=\.)\w+(?= -- .* <<< )/g)?.sort(), ['catches', 'catchesInSuite'], output);
    // The example has five tests that pass, and three that skip.
    assert.match(output, /Tests run: 15, Failures: 2, Errors: 0, Skipped: 7$/m);
    assert.match(output, USING_ETCD);
    assert.match(output, SKIP_REASON);
  });
  await project.waitForCleanup();
});
