import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { connect, startCluster, type TlsOptions } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { certificates } from '../support/certificates.js';
import { requireEtcd } from '../support/etcd.js';
import { missingPeer } from '../support/peers.js';
import { createTempDirectory, startServer } from '../support/server-process.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';

const run = promisify(execFile);

/** Creates a self-signed certificate for `name`, and its key. */
async function createCertificate(directory: string, name: string): Promise<{ cert: string; key: string }> {
  const [cert, key] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
  const extensions = ['-addext', `subjectAltName=DNS:${name}`, '-addext', 'basicConstraints=critical,CA:TRUE'];
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2'];
  await run('openssl', [
    'req',
    '-x509',
    '-subj',
    `/CN=${name}`,
    ...newKey,
    ...extensions,
    '-out',
    cert,
    '-keyout',
    key,
  ]);
  return { cert, key };
}

// Node emits each warning only once per process.
const warnings: string[] = [];
process.on('warning', ({ message }) => warnings.push(message));

test('an IP address is verified against the server certificate and is not sent as SNI', async () => {
  const { ca, of } = await certificates();
  for (const name of ['server', 'elsewhere'] as const) {
    const { certFile, keyFile } = of[name];
    const settings = {
      listenClientUrls: ['https://127.0.0.1:0'],
      tls: { certFile, keyFile },
      logLevel: 'silent',
    } as const;
    await using cluster = await startCluster({ members: 1, ...settings });
    using client = connect({
      endpoints: cluster.endpoints,
      tls: { ca: ca.cert },
      connectTimeoutMs: name === 'server' ? HANG_TIMEOUT_MS : 2_000,
    });
    if (name === 'server') await client.put('a', 'b');
    else await assert.rejects(client.put('a', 'b'), /127\.0\.0\.1/);
  }
  assert.deepEqual(warnings, []);
});

test('mutual TLS with etcd requires a trusted CA, a matching server name and a client certificate', async context => {
  const binaries = await requireEtcd(context, '3.4');
  if (binaries === undefined) return;
  const openssl = await run('openssl', ['version']).catch(() => undefined);
  if (openssl === undefined) return missingPeer(context, 'openssl');
  const directory = await createTempDirectory('kvorum-tls-');
  const [clientPort, peerPort] = await freePorts(2);
  const server = await createCertificate(directory.path, 'etcd.test');
  const user = await createCertificate(directory.path, 'user.test');
  const url = `https://127.0.0.1:${clientPort}`;
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const flags = [
    '--name',
    'm1',
    '--data-dir',
    join(directory.path, 'data'),
    '--logger',
    'zap',
    '--listen-client-urls',
    url,
    '--advertise-client-urls',
    url,
    '--initial-cluster',
    `m1=${peerUrl}`,
    '--listen-peer-urls',
    peerUrl,
    '--initial-advertise-peer-urls',
    peerUrl,
    '--cert-file',
    server.cert,
    '--key-file',
    server.key,
    '--client-cert-auth',
    '--trusted-ca-file',
    user.cert,
  ];
  const isReady = (line: string) => line.includes('serving client traffic securely') || undefined;
  const etcd = await startServer('etcd 3.4', binaries.server, flags, isReady);
  try {
    const [ca, cert, key] = await Promise.all([server.cert, user.cert, user.key].map(path => readFile(path, 'utf8')));
    const full = { ca: ca!, cert: Buffer.from(cert!), key: key!, serverName: 'etcd.test' };
    const attempt = async (tls: TlsOptions | undefined, connectTimeoutMs = 2_000) => {
      using client = connect({ endpoints: url, ...(tls === undefined ? {} : { tls }), connectTimeoutMs });
      return (await client.put('a', 'b')).revision;
    };
    assert.equal(await attempt(full, HANG_TIMEOUT_MS), 2);
    const unavailable = (message: RegExp) => ({ code: GrpcCode.Unavailable, message });
    await assert.rejects(attempt({ ...full, serverName: 'other.test' }), unavailable(/other\.test/));
    await assert.rejects(attempt({ ca: ca!, serverName: 'etcd.test' }), unavailable(/./));
    await assert.rejects(attempt({ cert: cert!, key: key!, serverName: 'etcd.test' }), unavailable(/self-signed/));
    await assert.rejects(attempt(undefined), unavailable(/self-signed/));
  } finally {
    await etcd.server.end();
    await directory.remove();
  }
});
