/** `kvorum exec --kubernetes` and `kvorum start --kubernetes` of the packed package, with a real API server and kubectl. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, type TestContext, test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { startCommand } from '../../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { installPackage } from '../../support/installed-package.js';
import { KUBERNETES_BINARIES, KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { requirePython } from '../../support/peers.js';
import { needsLinux } from '../../support/platform.js';
import { READY_MESSAGE } from '../../support/server.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

const KUBECTL = `${KUBERNETES_BINARIES}/kubectl --kubeconfig data/kubeconfig`;

let project: string;

/** Starts a shell script in the project. Its PATH has kvorum, but not the kubectl next to the API server. */
function startScript(t: TestContext, script: string) {
  const env = {
    PATH: `${join(project, 'bin')}:/usr/bin:/bin`,
    HOME: project,
    TMPDIR: join(project, 'tmp'),
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    ...KUBERNETES_ENVIRONMENT,
  };
  return startCommand(t, '/bin/sh', ['-ec', script], {
    cwd: project,
    env,
    inheritsEnv: false,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
}

async function runScript(t: TestContext, script: string): Promise<string> {
  const { code, stdout: out, stderr: error } = await startScript(t, script).waitForExit();
  assert.equal(code, 0, out + error);
  return out;
}

function writeManifest(name: string): void {
  writeFileSync(
    join(project, `${name}.json`),
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: { test: 'yes' } } }),
  );
}

/** Returns the process ids of the API servers whose files are in the project. */
function findApiServers(): number[] {
  const isApiServer = (pid: string): boolean => {
    try {
      const [program, ...args] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return program?.endsWith('/kube-apiserver') === true && args.some(flag => flag.includes(project));
    } catch {
      return false;
    }
  };
  return readdirSync('/proc').filter(isApiServer).map(Number);
}

async function assertNothingIsLeft(): Promise<void> {
  await eventually(
    async () => [...findApiServers(), ...listTemporaryFiles(join(project, 'tmp'))],
    left => left.length === 0,
  );
}

describe('--kubernetes', { skip: NEEDS_KUBERNETES.skip || needsLinux('reads /proc').skip }, () => {
  before(async () => {
    project = temporaryDirectory();
    await installPackage(project, 'module');
    for (const name of ['bin', 'tmp']) mkdirSync(join(project, name));
    symlinkSync(process.execPath, join(project, 'bin', 'node'));
    symlinkSync(join(project, 'node_modules/kvorum/dist/lib/src/cli/main.js'), join(project, 'bin', 'kvorum'));
    for (const name of ['a', 'b', 'c', 'd']) writeManifest(name);
  });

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

  test('start keeps the objects after a kill, and exits with code 1 when the API server dies', async t => {
    const command = 'exec kvorum start --kubernetes --members 1 --port 0 --data-dir data';
    const kubeconfig = join(project, 'data', 'kubeconfig');
    const first = startScript(t, command);
    const record = JSON.parse(await first.waitForLine(READY_MESSAGE));
    assert.equal(record.kubeconfig, kubeconfig);
    assert.match(record['kubernetes-url'], /^https:\/\/127\.0\.0\.1:\d+$/);
    assert.equal(await first.waitForLine(/^KUBECONFIG=/, 'stdout'), `KUBECONFIG=${kubeconfig}`);
    await runScript(t, `${KUBECTL} create -f a.json; ${KUBECTL} config set-context --current --namespace default`);
    await first.stop();
    await assertNothingIsLeft();

    const second = startScript(t, command);
    await second.waitForLine(READY_MESSAGE);
    const script = `
      ${KUBECTL} create -f b.json >&2
      kvorum lab reset --data-dir data >&2
      ${KUBECTL} get configmaps -l test -o name`;
    assert.equal(await runScript(t, script), 'configmap/a\n');
    process.kill(findApiServers()[0] ?? assert.fail('no API server'), 'SIGKILL');
    const { code, stderr: error } = await second.waitForExit();
    assert.equal(code, 1);
    assert.match(error, /"level":"error".*kube-apiserver/);
    assert.equal(existsSync(kubeconfig), false);
    await assertNothingIsLeft();
  });

  test('on a terminal, the banner has a kubectl command that works, and Ctrl-C removes everything', async t => {
    const python = requirePython(t);
    if (python === undefined) return;
    const command = 'kvorum start --kubernetes --members 1 --port 0 --ephemeral';
    const terminal = startScript(t, `exec ${python} -c 'import pty, sys; pty.spawn(sys.argv[1:])' ${command}`);
    await terminal.waitForLine('benchmark', 'stdout');
    const banner = stripVTControlCharacters(terminal.stdout).replaceAll('\r', '');
    assert.match(banner, /^ +KUBECONFIG=\S+kubeconfig$/m);
    const kubectl = /^ {2}kubectl +((?:.*\\\n)*.*)/m.exec(banner)?.[1] ?? assert.fail(banner);
    assert.match(await runScript(t, kubectl), /^kube-system +Active/m);
    terminal.child.stdin.end('\x03');
    assert.doesNotMatch((await terminal.waitForExit()).stdout, /error/i);
    await assertNothingIsLeft();
  });

  test('a failed start of Kubernetes prints one line that names the flag, and leaves nothing', async t => {
    const flags = '--kubernetes --members 1 --port 0 --ephemeral --log-level silent --apiserver-flag secure-port=1';
    for (const command of [`kvorum start ${flags}`, `kvorum exec ${flags} -- true`]) {
      const { code, stderr: error } = await startScript(t, command).waitForExit();
      assert.equal(code, 1);
      assert.match(error, /^kvorum: --apiserver-flag .*--kubernetes-port\n$/);
    }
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
      assert.doesNotMatch(loaded, /dist\/lib\/.*kubernetes/);
    }
  });
});
