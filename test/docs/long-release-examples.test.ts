/** Runs the examples of the last release, with its fixtures. release.ts says what to do if one fails. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { installExample, NPM_VARIABLES } from '../package/example.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT } from '../support/kubernetes.js';
import { createGoModule, missingPeer, requirePeer, requirePython } from '../support/peers.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { extractRelease, FIXTURES, judge } from './release.js';
import { Sandbox } from './sandbox.js';

const GO_FIXTURE = 'mkdir kvorumtest && cp "$FIXTURES/kvorumtest.go" kvorumtest';
const JAVA_FIXTURE = 'mkdir src/test/java/kvorumtest && cp "$FIXTURES/KvorumCluster.java" src/test/java/kvorumtest';

/** The shell command that runs each example. A server is interrupted once it has printed `until`. */
const EXAMPLES: Readonly<Record<string, { readonly command: string; readonly until?: string }>> = {
  election: {
    command: `kvorum drill --strict --incident lose-leases --probe "node probe.js $PORT $OTHER_PORT" -- \\
      sh -c 'node replica.js $PORT & node replica.js $OTHER_PORT'`,
  },
  failures: {
    command: `node --test failures.test.js
      kvorum exec --lab -- python3 -m unittest test_add
      kvorum exec --lab -- go test -vet=off`,
  },
  go: { command: `${GO_FIXTURE} && go test -vet=off -count=1 ./...` },
  'go-operator': {
    command: `${GO_FIXTURE} && go test -vet=off -count=1 ./parallel && kvorum exec --kubernetes -- go test -vet=off .`,
  },
  java: { command: `${JAVA_FIXTURE} && mvn -B test` },
  'job-queue': { command: 'npm test' },
  operator: { command: 'npm test' },
  python: { command: 'cp "$FIXTURES/kvorumtest.py" conftest.py && pytest' },
  registry: { command: 'node --test registry.test.js' },
  service: { command: 'exec node server.js', until: 'Server listening' },
  workload: { command: 'kvorum bench --script jobs.mjs --clients 10 --total 200' },
};

test("the last release's examples work, or have an upgrade step", async t => {
  const root = await extractRelease(t);
  if (root === undefined) return;
  const sandbox = await Sandbox.open(root);
  for (const name of readdirSync(join(root, 'examples'))) {
    await t.test(`examples/${name}`, each => judge(each.name, runExample(each, sandbox, root, name)));
  }
});

async function runExample(t: TestContext, sandbox: Sandbox, root: string, name: string): Promise<void> {
  const { command, until } = EXAMPLES[name] ?? assert.fail(`add the command of examples/${name} to EXAMPLES`);
  const python = requirePython(t);
  if (python === undefined || !['go', 'mvn'].every(peer => requirePeer(t, peer))) return;
  if (KUBERNETES_BINARIES === undefined) return missingPeer(t, 'kube-apiserver');
  const directory = join(sandbox.examples, name);
  if (readdirSync(directory).includes('package.json')) await installExample(name, directory, root);
  if (name === 'failures') createGoModule(directory);
  const [port, otherPort] = await freePorts(2);
  const variables = {
    ...NPM_VARIABLES,
    ...KUBERNETES_ENVIRONMENT,
    FIXTURES: join(root, FIXTURES),
    KVORUM_BIN: sandbox.command,
    PATH: [dirname(python), process.env.PATH].join(delimiter),
    PORT: String(port),
    OTHER_PORT: String(otherPort),
    TEST_TIMEOUT_MS: String(HANG_TIMEOUT_MS),
  };
  const { code, output } = await sandbox.run(['/bin/sh', '-ec', command], directory, variables, until);
  assert.equal(code, 0, output);
}
