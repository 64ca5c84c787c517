/** Clusters with TLS: invalid options, generated certificates, and client certificates that identify users. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { get, request } from 'node:https';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Cluster, type ClusterOptions, connect, startCluster } from 'kvorum';
import { pino } from 'pino';
import { StartError } from '../../../src/base/start-error.js';
import { memberCommand } from '../../../src/cli/member/command.js';
import { snapshotCommand } from '../../../src/cli/snapshot/command.js';
import type { ClusterTlsOptions } from '../../../src/host/config/options.js';
import { resolveOptions } from '../../../src/host/resolve-options.js';
import { autoTls } from '../../../src/host/tls/auto.js';
import { openTls } from '../../../src/host/tls/open.js';
import { revokedSerials } from '../../../src/host/tls/revocation-list.js';
import { issue } from '../../../src/tasks/certificates.js';
import { Method } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';
import { type CertificateName, certificates, toPem } from '../../support/certificates.js';
import { temporaryDirectory } from '../../support/directory.js';
import { assertMode } from '../../support/platform.js';

const { ca, crlFile, of } = await certificates();
const DAY_MS = 24 * 3_600_000;
const silent = pino({ level: 'silent' });

function optionsError(options: ClusterOptions): string {
  try {
    resolveOptions(options);
  } catch (error) {
    assert.ok(error instanceof StartError);
    return error.message;
  }
  assert.fail('the options were accepted');
}

test('the URL scheme and the tls option determine which endpoints use TLS', async () => {
  const { certFile, keyFile } = of.server;
  const urls = ['https://127.0.0.1:1', 'http://127.0.0.1:2', 'https://[::1]:3'];
  const mixed = resolveOptions({ listenClientUrls: urls, tls: { certFile, keyFile } });
  assert.deepEqual(
    mixed.listen.map(({ secure }) => secure),
    [true, false, true],
  );
  assert.equal(mixed.secureAdded, true);
  assert.ok(resolveOptions({ tls: true }).listen.every(({ secure }) => secure));
  assert.ok(resolveOptions({ tls: false }).listen.every(({ secure }) => !secure));
  const plain = resolveOptions({ listenClientUrls: ['http://127.0.0.1:1'], tls: true });
  assert.equal(plain.tls, undefined);
  assert.equal(plain.secureAdded, false);
  const missing =
    'TLS key/cert (certFile, keyFile) must be provided for client url https://127.0.0.1:1 with HTTPS scheme';
  assert.equal(optionsError({ listenClientUrls: urls }), missing);
  assert.equal(
    optionsError({ listenClientUrls: urls, tls: { clientCertAuth: true, autoTls: false, trustedCaFile: 'x' } }),
    missing,
  );
  assert.match(optionsError({ members: 3, advertiseClientUrls: ['http://a:1'] }), /names 1 URLs for 3 members/);
  assert.match(optionsError({ members: 1, advertiseClientUrls: ['a:1'] }), /is not a client URL/);
});

test('an option that restricts clients is rejected if it would apply to none', () => {
  const pair = { certFile: of.server.certFile, keyFile: of.server.keyFile };
  const [http, https] = ['http://127.0.0.1:1', 'https://127.0.0.1:2'];
  const assertRejects = (options: ClusterOptions) =>
    assert.throws(() => resolveOptions(options), { code: 'KVORUM_INVALID_OPTION', message: /cannot be enforced/ });
  const filters = [{ clientCrlFile: crlFile }, { clientCertAllowedHostname: ['a'] }];
  for (const restriction of [{ clientCertAuth: true }, { trustedCaFile: ca.certFile }, ...filters]) {
    assertRejects({ listenClientUrls: [http, 'unix://socket'], tls: { ...pair, ...restriction } });
    assertRejects({ listenClientUrls: [http], tls: restriction });
    assertRejects({ tls: { autoTls: false, ...restriction } });
    const tls = { ...pair, clientCertAuth: true, ...restriction };
    resolveOptions({ listenClientUrls: [http, https], tls });
    resolveOptions({ listenClientUrls: [http], listenMetricsUrls: [https], tls });
  }
  for (const filter of filters) assertRejects({ listenClientUrls: [https], tls: { ...pair, ...filter } });
  resolveOptions({ listenClientUrls: [http], tls: { ...pair, clientCertAuth: false, clientCertAllowedHostname: [] } });
});

test('openTls rejects invalid options and files with one-line errors', async t => {
  const directory = temporaryDirectory(t);
  const { certFile, keyFile } = of.server;
  const none = join(directory, 'none.pem');
  const nonsense = join(directory, 'nonsense.pem');
  writeFileSync(nonsense, 'nonsense');
  const encrypted = (['pkcs8', 'sec1'] as const).map(type => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const path = join(directory, `${type}.pem`);
    writeFileSync(path, privateKey.export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' }));
    return [{ certFile, keyFile: path }, `keyFile: ${path} is encrypted with a passphrase; decrypt it`] as const;
  });
  const pair = { certFile, keyFile };
  const cases: readonly (readonly [ClusterTlsOptions, string])[] = [
    [{ certFile }, `KeyFile and CertFile must both be present[key: , cert: ${certFile}]`],
    [{ keyFile }, `KeyFile and CertFile must both be present[key: ${keyFile}, cert: ]`],
    [{ certFile: none, keyFile }, `certFile: open ${none}: no such file or directory`],
    [{ certFile, keyFile: none }, `keyFile: open ${none}: no such file or directory`],
    [{ certFile: directory, keyFile }, `certFile: open ${directory}: is a directory`],
    [{ certFile: nonsense, keyFile }, `certFile: ${nonsense} contains no certificate in PEM format`],
    [{ certFile, keyFile: nonsense }, `keyFile: ${nonsense} contains no private key in PEM format`],
    ...encrypted,
    [
      { certFile, keyFile: of.client.keyFile },
      `tls: private key does not match public key: ${of.client.keyFile} is not the key of ${certFile}`,
    ],
    [{ ...pair, trustedCaFile: none }, `trustedCaFile: open ${none}: no such file or directory`],
    [{ ...pair, trustedCaFile: nonsense }, `trustedCaFile: ${nonsense} contains no certificate in PEM format`],
    [{ ...pair, clientCrlFile: none }, `clientCrlFile: open ${none}: no such file or directory`],
    [
      { ...pair, clientCrlFile: ca.certFile },
      `clientCrlFile: ${ca.certFile}: invalid or truncated certificate revocation list`,
    ],
    [{ ...pair, cipherSuites: ['TLS_FOO'] }, 'unexpected TLS cipher suite "TLS_FOO"'],
    [{ ...pair, cipherSuites: ['constructor'] }, 'unexpected TLS cipher suite "constructor"'],
    [
      { ...pair, cipherSuites: ['TLS_RSA_WITH_RC4_128_SHA'] },
      'cipherSuites: TLS_RSA_WITH_RC4_128_SHA is too weak and no longer available; use ECDHE with AES-GCM',
    ],
    [{ ...pair, tlsMinVersion: 'TLS1.1' }, 'unexpected TLS version "TLS1.1" (must be one of: TLS1.2, TLS1.3)'],
    [
      { ...pair, tlsMinVersion: 'TLS1.3', tlsMaxVersion: 'TLS1.2' },
      'min version (TLS1.3) is greater than max version (TLS1.2)',
    ],
    [
      { ...pair, tlsMinVersion: 'TLS1.3', cipherSuites: ['TLS_AES_128_GCM_SHA256'] },
      'cipher suites cannot be configured when only TLS1.3 is enabled',
    ],
    [{ selfSignedCertValidity: 0 }, 'selfSignedCertValidity is invalid,it should be greater than 0'],
  ];
  for (const [options, message] of cases) {
    await assert.rejects(openTls(options, [], directory, silent), { name: 'StartError', message }, message);
  }
  const { certFile: oldCert, keyFile: oldKey } = of.expiredServer;
  const expired = openTls({ certFile: oldCert, keyFile: oldKey }, [], directory, silent);
  await assert.rejects(expired, { code: 'KVORUM_INVALID_CERTIFICATE' });
  await openTls({ ...pair, trustedCaFile: ca.certFile, clientCrlFile: crlFile }, [], directory, silent);
});

test('a failed TLS start releases the data directory', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const tls = { certFile: join(dataDir, 'none'), keyFile: join(dataDir, 'none') };
  await assert.rejects(startCluster({ members: 1, dataDir, tls }), { code: 'KVORUM_FILE_ACCESS' });
  await using cluster = await startCluster({ members: 1, dataDir, tls: true });
  assert.match(cluster.endpoints[0] ?? '', /^https:/);
});

test('revokedSerials parses DER and rejects anything else, including PEM', async () => {
  const der = readFileSync(crlFile);
  const serial = new X509Certificate(of.other.cert).serialNumber.toLowerCase();
  assert.throws(() => revokedSerials(Buffer.from(toPem(der))), /-outform DER/);
  assert.deepEqual([...revokedSerials(der)], [serial]);
  for (let length = 0; length < der.length; length++) {
    assert.throws(() => revokedSerials(der.subarray(0, length)), /revocation list/);
  }
  assert.throws(() => revokedSerials(Buffer.from(new X509Certificate(of.other.cert).raw)), /revocation list/);
});

test('autoTls stores owner-only certificates, reuses them and renews unsuitable ones', async t => {
  const directory = temporaryDirectory(t);
  const folder = join(directory, 'tls');
  const first = await autoTls(directory, ['10.0.0.1', 'etcd.test'], 1);
  const { client, server } = first;
  const files = ['.gitignore', 'ca-key.pem', 'ca.pem', 'client-key.pem', 'client.pem', 'server-key.pem', 'server.pem'];
  assert.deepEqual(readdirSync(folder).sort(), files);
  for (const name of files) assertMode(join(folder, name), 0o600);
  assertMode(folder, 0o700);
  const served = new X509Certificate(readFileSync(server.certFile));
  for (const host of ['etcd.test', 'localhost']) assert.equal(served.checkHost(host), host);
  for (const address of ['10.0.0.1', '127.0.0.1', '::1']) assert.equal(served.checkIP(address), address);
  assert.equal(served.verify(new X509Certificate(client.ca).publicKey), true);
  const years = (Date.parse(served.validTo) - Date.parse(served.validFrom)) / (365 * DAY_MS);
  assert.ok(years > 0.99 && years < 1.01);

  assert.deepEqual(await autoTls(directory, ['10.0.0.1'], 1), first, 'used again');
  const wider = await autoTls(directory, ['10.0.0.2'], 2);
  assert.equal(wider.client.ca, client.ca, 'another address, the same authority');
  assert.equal(new X509Certificate(readFileSync(server.certFile)).checkIP('10.0.0.2'), '10.0.0.2');

  const authority = { cert: client.ca, key: readFileSync(join(folder, 'ca-key.pem'), 'utf8') };
  const late = { commonName: 'kvorum-client', usages: ['clientAuth'], untilMs: Date.now() + DAY_MS } as const;
  const ending = await issue(authority, late);
  writeFileSync(client.files.cert, ending.cert);
  writeFileSync(client.files.key, ending.key);
  const renewed = await autoTls(directory, ['10.0.0.2'], 1);
  assert.equal(renewed.client.ca, client.ca);
  assert.notEqual(renewed.client.cert, ending.cert, 'it was about to expire');

  copyFileSync(client.files.key, join(folder, 'ca-key.pem'));
  const again = await autoTls(directory, [], 1);
  assert.notEqual(again.client.ca, client.ca, 'a CA without its key is replaced');
});

test('generated credentials satisfy clientCertAuth, in the client and the CLI', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const tls = { clientCertAuth: true };
  const options = { members: 1, dataDir, tls, logLevel: 'error' } as const;
  const cluster = await startCluster(options);
  const { files } = cluster.tls ?? assert.fail();
  {
    using client = connect({ endpoints: cluster.endpoints, tls: cluster.tls ?? {} });
    await client.put('greeting', 'hello');
  }
  const printed: string[] = [];
  const print = { out: (text: string) => printed.push(text), error: (text: string) => printed.push(text) };
  const at = ['--endpoints', cluster.endpoints[0] ?? '', '--cacert', files.ca];
  const credentials = ['--cert', files.cert, '--key', files.key];
  assert.equal(await memberCommand(['list', ...at, ...credentials], print), 0);
  assert.match(printed.join(''), new RegExp(`m1 {2}${cluster.endpoints[0]}`));
  const file = join(dataDir, '..', 'saved.db');
  assert.equal(await snapshotCommand(['save', file, ...at, ...credentials], print), 0);
  assert.ok(statSync(file).size > 0);
  await assert.rejects(
    memberCommand(['list', ...at, '--cert', files.cert], print),
    /--cert and --key must be used together/,
  );
  await cluster.close();
  await using reopened = await startCluster(options);
  assert.deepEqual(reopened.tls, cluster.tls);
});

test('members advertise advertiseClientUrls', async () => {
  const advertiseClientUrls = ['https://etcd.test:2379'];
  await using cluster = await startCluster({ members: 1, tls: true, advertiseClientUrls });
  const [member] = await cluster.client().memberList();
  assert.deepEqual(member?.clientUrls, advertiseClientUrls);
});

test('an https metrics URL has the certificates and the client checks of the endpoints', async () => {
  const options = { members: 1, listenClientUrls: ['http://127.0.0.1:0'], listenMetricsUrls: ['https://127.0.0.1:0'] };
  await assert.rejects(startCluster(options), {
    code: 'KVORUM_INVALID_OPTION',
    message: /^client TLS key\/cert .* must be provided for metrics secure url/,
  });
  const { certFile, keyFile } = of.server;
  await using cluster = await startCluster({
    ...options,
    logLevel: 'silent',
    tls: { certFile, keyFile, trustedCaFile: ca.certFile },
  });
  const statusFor = async (client: object): Promise<unknown> => {
    const [response] = await once(
      get(`${cluster.members[0]?.metricsUrl}/metrics`, { ca: ca.cert, agent: false, ...client }),
      'response',
    );
    return response.resume().statusCode;
  };
  assert.equal(await statusFor({ cert: of.client.cert, key: of.client.key }), 200);
  await assert.rejects(statusFor({}));
});

test('a cluster with tls: true serves HTTP/1, HTTP/2, metrics and health over https', async () => {
  await using cluster = await startCluster({ members: 1, tls: true });
  const { tls: credentials, endpoints } = cluster;
  assert.ok(credentials !== undefined);
  const [endpoint] = endpoints as [string];
  assert.match(endpoint, /^https:/);
  const client = cluster.client();
  assert.deepEqual((await client.memberList())[0]?.clientUrls, [endpoint]);
  const trusted = credentials.ca;
  const read = async (path: string): Promise<[number | undefined, string]> => {
    const sent = request(`${endpoint}${path}`, { ca: trusted, agent: false }).end();
    const [response] = (await once(sent, 'response')) as [import('node:http').IncomingMessage];
    const chunks: Buffer[] = [];
    for await (const chunk of response) chunks.push(chunk as Buffer);
    return [response.statusCode, Buffer.concat(chunks).toString()];
  };
  assert.deepEqual(await read('/health'), [200, '{"health":"true","reason":""}']);
  assert.equal((await read('/metrics'))[0], 200);
  const session = connectHttp2(endpoint, { ca: trusted });
  const stream = session.request({ ':path': '/version' });
  const [headers] = (await once(stream, 'response')) as [Record<string, unknown>];
  assert.equal(headers[':status'], 200);
  stream.resume();
  await once(stream, 'end');
  session.close();
});

const DENIED = { code: 7, message: 'etcdserver: permission denied' };

async function startWithUsers(clientCertAuth: boolean): Promise<Cluster> {
  const { certFile, keyFile } = of.server;
  const tls = { certFile, keyFile, trustedCaFile: ca.certFile, ...(clientCertAuth ? { clientCertAuth } : {}) };
  const cluster = await startCluster({ members: 1, logLevel: 'silent', bcryptCost: 4, tls });
  const { user, role } = cluster.client();
  await user.add('root', 'secret');
  await user.grantRole('root', 'root');
  await user.add('alice', undefined);
  await role.add('a');
  await role.grantPermission('a', { prefix: 'a/' }, 'readwrite');
  await user.grantRole('alice', 'a');
  return cluster;
}

function clientOf(cluster: Cluster, name: CertificateName, credentials = {}) {
  const { cert, key } = of[name];
  return connect({ endpoints: cluster.endpoints, tls: { ca: ca.cert, cert, key }, ...credentials });
}

/** Sends a gateway request with alice's certificate. */
function gateway(cluster: Cluster): Promise<{ status: number | undefined; body: string }> {
  const { cert, key } = of.client;
  const url = `${cluster.endpoints[0]}/v3/kv/range`;
  return new Promise((resolve, reject) => {
    const sent = request(url, { method: 'POST', ca: ca.cert, cert, key, agent: false }, response => {
      let body = '';
      response.setEncoding('utf8').on('data', text => {
        body += text;
      });
      response.on('end', () => resolve({ status: response.statusCode, body }));
    });
    sent.on('error', reject);
    sent.end(JSON.stringify({ key: Buffer.from('a/b').toString('base64') }));
  });
}

// The gateway is an exception, and a token takes precedence.
test('the common name of a client certificate identifies the user', async () => {
  const cluster = await startWithUsers(true);
  using alice = clientOf(cluster, 'client');
  using bob = clientOf(cluster, 'other');
  using root = clientOf(cluster, 'client', { username: 'root', password: 'secret' });
  try {
    assert.equal((await gateway(cluster)).status, 200, 'auth is off');
    await root.auth.enable();
    await alice.put('a/b', '1');
    await assert.rejects(alice.get('b'), DENIED);
    await assert.rejects(bob.get('a/b'), DENIED, 'bob is not a user');
    await root.put('b', '2');
    const lock = encode('v3lockpb.LockRequest', { name: Buffer.from('a/lock') });
    await alice.channel.unary(Method.Lock, lock);
    await assert.rejects(bob.channel.unary(Method.Lock, lock), { code: 2, message: DENIED.message });
    assert.deepEqual(await gateway(cluster), {
      status: 400,
      body: 'CommonName of client sending a request against gateway will be ignored and not used as expected\n',
    });
    await root.auth.disable();
    assert.equal((await gateway(cluster)).status, 200);
  } finally {
    await cluster.close();
  }
});

test('without clientCertAuth a certificate allows connecting but identifies no user', async () => {
  const cluster = await startWithUsers(false);
  using alice = clientOf(cluster, 'client');
  using root = clientOf(cluster, 'client', { username: 'root', password: 'secret' });
  try {
    await root.auth.enable();
    await assert.rejects(alice.put('a/b', '1'), { code: 3, message: 'etcdserver: user name is empty' });
    await root.put('a/b', '1');
  } finally {
    await cluster.close();
  }
});
