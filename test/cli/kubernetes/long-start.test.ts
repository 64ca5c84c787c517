/** `kvorum start --kubernetes` of the packed package, with a real API server and kubectl. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { requirePython } from '../../support/peers.js';
import { READY_MESSAGE } from '../../support/server.js';
import {
  assertNothingIsLeft,
  createProject,
  findApiServers,
  KUBECTL,
  NEEDS_PROJECT,
  project,
  runScript,
  startScript,
} from './project.js';

describe('start --kubernetes', NEEDS_PROJECT, () => {
  before(createProject);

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
      kvorum exec --running --data-dir data -- kubectl get configmaps -l test -o name`;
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
});
