/** Runs the Go instructions of docs/kubernetes.md in examples/go-operator, with the packed package. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { pages } from '../docs/pages.js';
import { FixtureProject } from '../pool/fixture-project.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage } from '../support/installed-package.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer } from '../support/peers.js';

const EXAMPLE = join(packageRoot, 'examples', 'go-operator');

function listBlocks(language: string): string[] {
  const blocks = pages.flatMap(page => page.blocks).filter(({ settings }) => settings.get('not-run') === 'example');
  const texts = blocks.filter(block => block.language === language).map(({ text }) => text.trim());
  assert.notEqual(texts.length, 0);
  return texts;
}

test("the guide's Go code consists of excerpts of the Go operator's suite", () => {
  const withoutIndentation = (text: string): string => text.replace(/^\t+/gm, '');
  const suite = withoutIndentation(readFileSync(join(EXAMPLE, 'suite_test.go'), 'utf8'));
  for (const text of listBlocks('go')) assert.ok(suite.includes(withoutIndentation(text)), text);
});

test("the Go operator example passes the guide's commands, go vet, and with the fixture", NEEDS_KUBERNETES, async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const project = await FixtureProject.create(t, 'go-operator');
  const cwd = project.directory;
  const bin = temporaryDirectory(t);
  await installPackage(bin, 'module');
  symlinkSync(join(bin, 'node_modules/kvorum/dist/lib/src/cli/main.js'), join(bin, 'kvorum'));
  Object.assign(project.env, KUBERNETES_ENVIRONMENT, { PATH: [bin, process.env.PATH].join(delimiter) });
  // `go vet` runs below. `go test` would analyze every dependency again, because its subset of checks is cached separately.
  project.env.GOFLAGS = `${(await project.run('go env GOFLAGS')).trim()} -vet=off`;
  // The guide's commands are for a project that has only the suite.
  rmSync(join(cwd, 'parallel'), { recursive: true });
  for (const command of listBlocks('sh')) {
    await t.test(command, async () =>
      assert.match(await project.run(command), /^ok\s+example\.com\/operator\s+[\d.]+s$/m),
    );
  }
  cpSync(join(EXAMPLE, 'parallel'), join(cwd, 'parallel'), { recursive: true });
  await project.run('kvorum fixture go --out kvorumtest/kvorumtest.go');
  await t.test('go vet', async () => void (await project.run('go vet ./...')));
  await t.test('with the fixture', async () =>
    assert.match(await project.run('go test -count=1 ./parallel'), /^ok\s/m),
  );
  await t.test('on etcd, the test with the fixture is skipped', async t => {
    project.env.KVORUM_ETCD = requirePeer(t, 'etcd');
    if (project.env.KVORUM_ETCD === undefined) return;
    const output = await project.run('go test -v ./parallel');
    assert.deepEqual(output.match(/(?<=^--- )\w+/gm), ['SKIP']);
    assert.match(output, /KVORUM_UNSUPPORTED_ON_ETCD: Kubernetes /);
  });
});
