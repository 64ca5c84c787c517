/** `kvorum exec --kubernetes` of the packed package, with a real API server and kubectl. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { defineVersions } from '../../kubernetes/control-plane/dirty-test.js';
import { assertNothingIsLeft, createProject, NEEDS_PROJECT, project, runScript, startScript } from './project.js';

describe('exec --kubernetes', NEEDS_PROJECT, () => {
  before(createProject);

  test('exec applies manifests, and the lab resets to the start or a checkpoint, also with TLS', async t => {
    const script = `
      list() { echo $(kubectl get configmaps -l test -o name | cut -d / -f 2); }
      echo "$USE_EXISTING_CLUSTER \${KUBERNETES_SERVICE_HOST-unset}"
      kubectl create -f c.json >&2; kvorum lab reset >&2; list
      kubectl create -f c.json >&2; kvorum lab checkpoint >&2
      kubectl create -f d.json >&2; kvorum lab checkpoint >&2
      kubectl delete configmaps -l test >&2; kvorum lab reset >&2; list
      kvorum lab restore c1 >&2; list
      exit 3`;
    writeFileSync(join(project, 'script.sh'), script);
    const command =
      'kvorum exec --kubernetes --tls --members 1 --manifests a.json --manifests b.json -- sh -e script.sh';
    const { code, stdout: out, stderr: error } = await startScript(t, command).waitForExit();
    assert.deepEqual([code, out], [3, 'true unset\na b\na b c d\na b c\n'], error);
    await assertNothingIsLeft();
  });

  test('the first reset without a checkpoint warns once of the CRDs that the command has installed', async t => {
    for (const kind of ['Kept', 'Lost']) {
      const plural = `${kind.toLowerCase()}s`;
      const spec = { group: 'example.test', scope: 'Cluster', names: { plural, kind }, versions: defineVersions('a') };
      const type = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' };
      const definition = { ...type, metadata: { name: `${plural}.example.test` }, spec };
      writeFileSync(join(project, `${plural}.json`), JSON.stringify(definition));
    }
    const script = 'for round in 1 2; do kubectl create -f losts.json; kvorum lab reset; done';
    const command = `kvorum exec --kubernetes --members 1 --manifests kepts.json -- sh -ec '${script}'`;
    const { code, stderr: error } = await startScript(t, command).waitForExit();
    assert.deepEqual([code, error.match(/"crds":\[.*?\]/g)], [0, ['"crds":["losts.example.test"]']], error);
  });

  test('under --chaos, the API server meets the faults, and a command that retries passes', async t => {
    const script = `
      for name in a b c; do
        until kubectl apply --server-side -f $name.json && kubectl delete -f $name.json; do :; done
      done
      until kubectl apply --server-side -f a.json; do :; done
      kvorum lab reset
      until left=$(kubectl get configmaps -l test -o name); do :; done
      [ -z "$left" ]`;
    writeFileSync(join(project, 'chaos.sh'), script);
    const { code, stderr: error } = await startScript(
      t,
      'kvorum exec --kubernetes --chaos --seed 1 -- sh -e chaos.sh',
    ).waitForExit();
    assert.equal(code, 0, error);
    assert.match(error, /the command passed with [1-9]\d* faults?/);
    await assertNothingIsLeft();
  });

  test('a command and a fixture that do not ask for Kubernetes load none of its bundles', async t => {
    const report = "process.on('exit', () => console.log(Object.keys(require.cache).join('\\n')));";
    writeFileSync(join(project, 'report.cjs'), report);
    const fixture = `const etcd = require('kvorum/testing').useCluster({ members: 1 });
      require('node:test').test('puts', () => etcd.client.put('a', '1'));`;
    writeFileSync(join(project, 'fixture.cjs'), fixture);
    for (const args of ['bin/kvorum exec --members 1 --lab -- true', 'fixture.cjs']) {
      const loaded = (await runScript(t, `node -r ./report.cjs ${args}`)).replaceAll(project, '');
      assert.match(loaded, /\.bundle\.js/);
      const bundles = loaded.match(/dist\/lib\/.*\.js$/gm) ?? [];
      const code = bundles.map(path => readFileSync(join(project, 'node_modules/kvorum', path), 'utf8')).join('\n');
      assert.match(code, /^\/\/ src\/host\//m);
      assert.deepEqual(code.match(/^\/\/ src\/(cli\/)?kubernetes\/.*/gm), null);
    }
  });
});
