/** Commands reach kvorum's own servers directly, whatever the environment says about proxies. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { KVORUM, readOutput, runCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { requireRecentNode } from '../support/peers.js';
import { needsLinux } from '../support/platform.js';
import { startKvorumServer } from '../support/server.js';
import { eventually } from '../support/wait.js';

/** The proxy rules do not know this spelling of the loopback address, so it stands for any address of the machine. */
const LISTEN_FLAG = '--listen-client-urls=http://127.1:0';

/** Starts a proxy that counts and closes its connections. */
async function startProxy(t: TestContext) {
  const server = createServer(socket => {
    proxy.connections += 1;
    socket.destroy();
  });
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { NODE_USE_ENV_PROXY: '1', http_proxy: url, HTTPS_PROXY: url, NO_PROXY: '', no_proxy: '' };
  const proxy = { connections: 0, env };
  return proxy;
}

test(
  'commands use neither a proxy nor a replaced fetch for the cluster of their folder',
  needsLinux('resolves 127.1'),
  async t => {
    const node = requireRecentNode(t);
    if (node === undefined) return;
    const proxy = await startProxy(t);
    const cwd = temporaryDirectory(t);
    writeFileSync(join(cwd, 'preload.cjs'), 'globalThis.fetch = () => process.exit(9);');
    const { env } = proxy;
    const toArgs = (line: string) => ['--require=./preload.cjs', KVORUM, ...line.split(' ')];
    await startKvorumServer(t, ['start', LISTEN_FLAG, '--lab'], { cwd });
    const trace = startCommand(t, node, toArgs('trace'), { cwd, env });
    for (const line of ['status', 'lab leader', 'lab heal', 'dashboards --out monitoring']) {
      await readOutput(node, toArgs(line), { cwd, env });
    }
    await eventually(async () => {
      await readOutput(node, toArgs('put traced value'), { cwd, env });
      return trace.stdout.includes('traced');
    });
    assert.equal(proxy.connections, 0);
    await runCommand(node, toArgs('get key --endpoints=127.1:1 --dial-timeout=1s'), { cwd, env });
    assert.notEqual(proxy.connections, 0, 'other endpoints still use the proxy');
  },
);

test('kube-apiserver uses no proxy for a cluster that listens on 0.0.0.0', NEEDS_KUBERNETES, async t => {
  const proxy = await startProxy(t);
  const args = [KVORUM, 'exec', '--kubernetes', '--listen-client-urls=http://0.0.0.0:0', '--', process.execPath, '-v'];
  await readOutput(process.execPath, args, { env: { ...KUBERNETES_ENVIRONMENT, ...proxy.env } });
  assert.equal(proxy.connections, 0);
});
