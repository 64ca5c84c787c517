/** `kvorum start` and `kvorum exec` with repeated or early signals, and with a port or directory that is in use. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, watch } from 'node:fs';
import { connect } from 'node:http2';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { startKvorum } from '../support/command.js';
import { COMPILE_CACHE, listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { startKvorumServer } from '../support/server.js';
import { eventually, withDeadline } from '../support/wait.js';
import { FREE_PORT_URLS, SINGLE, startupError } from './start-support.js';

const grpcHeaders = { 'content-type': 'application/grpc', te: 'trailers' };

test(
  'kvorum start exits immediately on a second signal, even with open calls',
  needsPosix('sends signals'),
  async t => {
    const { command, endpoints } = await startKvorumServer(t, ['--ephemeral', ...SINGLE]);
    const session = connect(endpoints[0] as string);
    t.after(() => session.destroy());
    session.on('error', () => undefined);
    const call = session.request({ ':method': 'POST', ':path': '/grpc.health.v1.Health/Watch', ...grpcHeaders });
    call.on('error', () => undefined);
    call.write(Buffer.alloc(5));
    await withDeadline(once(call, 'data'), 'the first health status');
    const closing = once(session, 'goaway');
    command.kill('SIGTERM');
    await withDeadline(closing, 'the beginning of the shutdown');
    // Signals within 200 ms count as one.
    await delay(250);
    assert.ok(command.isRunning, 'the open call gets its grace');
    assert.equal((await command.stop('SIGTERM')).code, 143);
  },
);

test('kvorum start reports a port in use and leaves the data directory unchanged', async t => {
  const cwd = temporaryDirectory(t);
  const server = createServer();
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as { port: number };
  try {
    const urls = `http://127.0.0.1:0,http://127.0.0.1:0,http://127.0.0.1:${port}`;
    const line = await startupError(cwd, ['--data-dir=data', `--listen-client-urls=${urls}`]);
    assert.match(line, new RegExp(`127\\.0\\.0\\.1:${port} is in use; .*--listen-client-urls`));
    assert.equal(existsSync(join(cwd, 'data', 'cluster.json')), false);
  } finally {
    server.close();
  }
});

test('kvorum start rejects a data directory that is in use or belongs to another cluster', async t => {
  const cwd = temporaryDirectory(t);
  const { command } = await startKvorumServer(t, ['--data-dir=data', ...SINGLE], { cwd });
  assert.match(
    await startupError(cwd, ['--data-dir=data', '--listen-client-urls=http://127.0.0.1:0']),
    new RegExp(`in use by process ${command.pid}`),
  );
  await command.stop('SIGTERM');
  assert.match(
    await startupError(cwd, ['--data-dir=data', `--listen-client-urls=${FREE_PORT_URLS}`]),
    /holds a cluster of 1 members, not 3/,
  );
  assert.match(
    await startupError(cwd, [
      '--data-dir=data',
      '--listen-client-urls=http://127.0.0.1:0',
      '--initial-cluster-token=other',
    ]),
    /belongs to cluster [0-9a-f]+ \(token etcd-cluster\)/,
  );
});

for (const signal of ['SIGKILL', 'SIGINT'] as const) {
  test(`exec removes only its own data after ${signal} during startup`, needsPosix('uses the guard shell'), async t => {
    const TMPDIR = temporaryDirectory(t, { prefix: 'kvorum exec *\n' });
    const exec = startKvorum(t, ['exec', '--members=1', '--tls', '--', 'true'], { env: { TMPDIR } });
    // A process in another container may have the same PID.
    const other = `kvorum-${exec.pid}-0`;
    const watcher = watch(TMPDIR, (_, name) => name === other || name === COMPILE_CACHE || exec.kill(signal));
    t.after(() => watcher.close());
    mkdirSync(join(TMPDIR, other));
    await exec.waitForExit();
    await eventually(
      () => listTemporaryFiles(TMPDIR),
      names => names.length <= 1,
    );
    assert.deepEqual(listTemporaryFiles(TMPDIR), [other]);
  });
}
