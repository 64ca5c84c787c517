/** The environment variables that Node.js and `connect()` read, in a child process. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createConnection } from 'node:net';
import { test } from 'node:test';
import { createServer } from 'node:tls';
import { certificates } from '../support/certificates.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand, runKvorum } from '../support/command.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { serve } from './scripted-server.js';

const CLIENT = new URL('../../lib/src/client/index.mjs', import.meta.url).href;

function runScript(script: string, env: NodeJS.ProcessEnv) {
  const args = ['--input-type=module', '--eval', `import { connect } from '${CLIENT}'; ${script}`];
  return runCommand(process.execPath, args, { env: { ...process.env, ...env } });
}

function createRead(options: object): string {
  return `await connect(${JSON.stringify({ connectTimeoutMs: HANG_TIMEOUT_MS, ...options })}).get('a');`;
}

test('NODE_DEBUG=kvorum prints the diagnostics of the client', async t => {
  const port = await serve(t, stream => stream.respond({ ':status': 503 }));
  const { stderr } = await runScript(createRead({ endpoints: `127.0.0.1:${port}` }), { NODE_DEBUG: 'kvorum' });
  assert.match(stderr, /^KVORUM \d+: retry \{"method":"Range",/m);
});

test('connect() reads the variables of exec --tls, and reads none of them if it has options', async () => {
  const script = `
    import { connect } from '${CLIENT}';
    process.env.ETCDCTL_DIAL_TIMEOUT = '${HANG_TIMEOUT_MS}ms';
    await connect().put('a', '1');
    const explicit = connect({ endpoints: process.env.ETCDCTL_ENDPOINTS, connectTimeoutMs: 100 });
    console.log(await explicit.get('a').catch(error => error.outcome));
    try { connect({ timeoutMs: 1000 }); } catch (error) { console.log(error.code); }`;
  const program = [process.execPath, '--input-type=module', '--eval', script];
  const { code, stdout, stderr } = await runKvorum(['exec', '--tls', '--members', '1', '--', ...program]);
  assert.deepEqual([code, stdout], [0, 'not-sent\nKVORUM_INVALID_OPTION\n'], stderr);
});

test('the client tunnels through an https:// proxy only if it trusts its certificate', async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.elsewhere;
  const cluster = await startTestCluster(t, {
    members: 1,
    listenClientUrls: ['https://127.0.0.1:0'],
    tls: { certFile, keyFile },
  });
  const plainPort = await serve(t);
  const proxy = createServer({ cert: of.server.cert, key: of.server.key }, socket => {
    socket
      .on('error', () => {})
      .once('data', request => {
        const port = request.includes('plain.test') ? plainPort : Number(new URL(cluster.endpoints[0]!).port);
        const onward = createConnection(port, '127.0.0.1').on('error', () => {});
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        socket.on('close', () => onward.destroy());
        socket.pipe(onward).pipe(socket);
      });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void proxy.close());
  const env = { grpc_proxy: `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`, no_grpc_proxy: 'other.test' };
  const script =
    createRead({ endpoints: 'plain.test' }) + createRead({ endpoints: 'elsewhere.test', tls: { ca: ca.cert } });
  const trusting = await runScript(script, { ...env, NODE_EXTRA_CA_CERTS: ca.certFile });
  assert.deepEqual([trusting.code, trusting.stderr], [0, '']);
  const exitAtFailure = `process.getBuiltinModule('diagnostics_channel')
    .subscribe('kvorum:client:connectError', ({ error }) => process.stdout.write(error, () => process.exit()));`;
  assert.match((await runScript(exitAtFailure + script, env)).stdout, /^proxy 127\.0\.0\.1:\d+: TLS: /);
});
