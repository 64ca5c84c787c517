/**
 * Runs the code blocks and the examples of the last release, unchanged, with the packed current package.
 *
 * If one fails and users gain from the break, write its upgrade step in CHANGELOG.md, followed by a comment with the
 * title of the failed test: `<!-- breaks docs/client.md:12 -->`. That test must then fail.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { installExample, NPM_VARIABLES } from '../package/example.js';
import { readOutput, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT } from '../support/kubernetes.js';
import { packageRoot } from '../support/package-root.js';
import { createGoModule, missingPeer, requirePeer, requirePython } from '../support/peers.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { type Judge, runBlocks } from './blocks.js';
import { readPages } from './pages.js';
import { Sandbox } from './sandbox.js';

/** The commit of 0.7.0. */
const RELEASE = 'daa43830';
/** The fixtures as the users of the release have saved them. */
const FIXTURES = 'src/cli/fixture/templates';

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
};

const [unreleased = ''] = readFileSync(join(packageRoot, 'CHANGELOG.md'), 'utf8').split(/^## \d/m);
const breaks = [...unreleased.matchAll(/<!-- breaks (\S+) -->/g)].map(([, title]) => title);

const judge: Judge = (title, running) =>
  breaks.includes(title) ? assert.rejects(running, `${title} passes; remove its comment from CHANGELOG.md`) : running;

test("the last release's code blocks and examples work, or have an upgrade step", async t => {
  const found = await runCommand('git', ['cat-file', '-e', RELEASE], { cwd: packageRoot });
  // A shallow clone or a source archive has no history. The GitHub workflow fetches it for this test.
  if (found.code !== 0) return t.skip(`this checkout lacks the commit ${RELEASE}; run git fetch --unshallow`);
  const root = temporaryDirectory(t);
  const paths = ['README.md', 'docs', 'examples', FIXTURES];
  await readOutput('git', ['archive', `--output=${join(root, 'release.tar')}`, RELEASE, ...paths], {
    cwd: packageRoot,
  });
  await readOutput('tar', ['-xf', 'release.tar'], { cwd: root });
  const sandbox = await Sandbox.open(root);
  await t.test('code blocks', { concurrency: 2 }, each => runBlocks(each, sandbox, readPages(root), judge));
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
