/**
 * Runs the examples and the first tests of docs/languages.md with the packed package. Each language finds kvorum in
 * another way, and has a failing test, whose output must include its request.
 */
import assert from 'node:assert/strict';
import { delimiter, dirname, join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage, packPackage } from '../support/installed-package.js';
import { requirePeer, requirePython } from '../support/peers.js';
import { FixtureProject, findBlock } from './fixture-project.js';

const REPORT = /Last requests of the failed test:\s+.* Put reported rev 2/;

const FAILING_GO = `package registry

import (
	"os"
	"syscall"
	"testing"

	"example.com/registry/kvorumtest"
)

func TestFails(t *testing.T) {
	c := kvorumtest.New(t, kvorumtest.Fields{"members": 1})
	connect(t, c.Endpoints...).Put(t.Context(), "reported", "")
	c.Lab("POST", "kill", kvorumtest.Fields{"member": "m9"})
}

func TestIsKilled(t *testing.T) {
	kvorumtest.New(t, kvorumtest.Fields{"members": 1})
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
}
`;

const FAILING_PYTHON = `import pytest
from test_first import connect

@pytest.mark.kvorum(members=1)
def test_fails(cluster):
    connect(cluster.endpoints[0]).put("reported", "")
    cluster.lab("POST", "kill", member="m9")

@pytest.mark.kvorum(membrs=1)
def test_invalid(cluster):
    pass
`;

const FAILING_JAVA = `import io.etcd.jetcd.*;
import java.util.Map;

class Failing {
  @org.junit.jupiter.api.extension.RegisterExtension
  final kvorumtest.KvorumCluster cluster = new kvorumtest.KvorumCluster(Map.of("members", 1));

  @org.junit.jupiter.api.Test
  void fails() throws Exception {
    try (Client client = Client.builder().endpoints(cluster.endpoints()).build()) {
      client.getKVClient().put(ByteSequence.from("reported".getBytes()), ByteSequence.EMPTY).get();
    }
    cluster.lab("POST", "kill", Map.of("member", "m9\\"\\\\\\n"));
  }
}
`;

test("go test passes with kvorum in the project's node_modules, and a killed run leaves nothing behind", async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const project = await FixtureProject.create(t, 'go');
  await packPackage(project.directory);
  await project.run(findBlock('sh', '--save-dev'));
  await project.run(findBlock('sh', 'fixture go').replace('kvorum ', 'npx kvorum '));
  await project.write('app/first_test.go', findBlock('go', 'package app').replace('.com/app', '.com/registry'));
  await project.run('go vet ./... && gofmt -d app');
  const output = await project.run('go test ./...');
  assert.equal(output.match(/^ok /gm)?.length, 2, output);
  assert.doesNotMatch(output, /node_modules/);

  await project.write('failing_test.go', FAILING_GO);
  const failed = await project.run('go test -run "TestFails|TestIsKilled" .', { fails: true });
  for (const expected of [REPORT, /failing_test.go:14: .*unknown member m9/, /signal: killed/])
    assert.match(failed, expected);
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

  // As in a project that has its own conftest.py.
  await project.run('mv conftest.py kvorumtest.py');
  await project.write('conftest.py', 'pytest_plugins = ["kvorumtest"]\n');
  await project.write('test_failing.py', FAILING_PYTHON);
  const failed = await project.run('pytest test_failing.py', { fails: true });
  for (const expected of [REPORT, /unknown member m9/, /did you mean members/]) assert.match(failed, expected);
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
  assert.match(await project.run('mvn -B checkstyle:check test'), /Tests run: 9, Failures: 0, Errors: 0, Skipped: 0/);

  await project.write('src/test/java/Failing.java', FAILING_JAVA);
  const failed = await project.run('mvn -B test -Dtest=Failing', { fails: true });
  for (const expected of [REPORT, /unknown member m9/]) assert.match(failed, expected);
  await project.waitForCleanup();
});
