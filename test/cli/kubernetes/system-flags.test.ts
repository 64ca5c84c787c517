/** The errors of `--kubernetes` that need no API server, and the kubeconfig in the data directory. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readFlags } from '../../../src/cli/args/cluster-options.js';
import { KUBERNETES_FLAGS } from '../../../src/cli/args/start-flags.js';
import { readArguments, UsageError } from '../../../src/cli/etcd/command-line.js';
import { removeKubeconfig } from '../../../src/cli/kubernetes/kubeconfig-file.js';
import { prepareKubernetes, readKubernetesFlags } from '../../../src/cli/start/kubernetes-flags.js';
import { runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';

test('the flags of Kubernetes are rejected without --kubernetes, and with an invalid value', async () => {
  const invalid = [
    '--manifests=a,',
    '--controllers=no',
    '--kubernetes-port=65536',
    '--apiserver-flag=v',
    '--kubernetes-version=new',
  ];
  for (const args of [
    ['--controllers'],
    ['--kubernetes=false', '--manifests=a'],
    ...invalid.map(flag => ['--kubernetes', flag]),
  ]) {
    await assert.rejects(
      async () => prepareKubernetes(readFlags(args, {})),
      { code: 'KVORUM_INVALID_OPTION' },
      `${args}`,
    );
  }
  assert.equal(await prepareKubernetes(readFlags([], { ETCD_KUBERNETES: 'true' })), undefined);
});

test('watchCache stays unset without --watch-cache, so that watch-cache-sizes can enable the cache', () => {
  const read = (...flags: string[]) => readKubernetesFlags(readFlags(['--kubernetes', ...flags], {}))?.watchCache;
  assert.deepEqual([read(), read('--watch-cache'), read('--watch-cache=false')], [undefined, true, false]);
});

test('kvorum-etcd rejects the flags of Kubernetes', () => {
  for (const flag of Object.keys(KUBERNETES_FLAGS))
    assert.throws(() => readArguments([`--${flag}=1`]), UsageError, flag);
});

test('start --kubernetes without an API server names the install command, and creates no data directory', async t => {
  const cwd = temporaryDirectory(t);
  const env = { KUBEBUILDER_ASSETS: cwd, TEST_ASSET_KUBE_APISERVER: '' };
  const { code, stderr } = await runKvorum(['start', '--port=0', '--members=1', '--kubernetes'], { cwd, env });
  assert.equal(code, 1);
  assert.match(stderr, /^kvorum: cannot find kube-apiserver .*kvorum kubernetes install\n$/);
  assert.deepEqual(readdirSync(cwd), []);
});

test("a kubeconfig that kubectl has rewritten is removed, but not one with the user's clusters", async t => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'kubeconfig');
  const cluster = (name: string): string => `- cluster:\n    server: https://127.0.0.1:1234\n  name: ${name}\n`;
  for (const text of [`clusters:\n${cluster('kind')}`, `clusters:\n${cluster('kvorum')}${cluster('kind')}`, 'notes']) {
    writeFileSync(path, text);
    await assert.rejects(removeKubeconfig(path), { code: 'KVORUM_FILE_EXISTS' });
    assert.equal(readFileSync(path, 'utf8'), text);
  }
  writeFileSync(path, `clusters:\n${cluster('kvorum')}`);
  await removeKubeconfig(path);
  assert.equal(existsSync(path), false);
});
