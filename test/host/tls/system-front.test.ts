/**
 * One TLS endpoint: client verification, ALPN, rejected connections and certificate reloading.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect as connectPlain, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect } from 'node:tls';
import { pino } from 'pino';
import { TlsContexts, type TlsFiles } from '../../../src/host/tls/contexts.js';
import { type Protocol, TlsFront } from '../../../src/host/tls/front.js';
import { protocolSettings } from '../../../src/host/tls/settings.js';
import { issueRevocationList } from '../../../src/tasks/certificates.js';
import { type CertificateName, certificates, toPem } from '../../support/certificates.js';
import { removeDirectory, temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';

interface Line {
  readonly level: number;
  readonly msg: string;
  readonly error?: string;
  readonly 'remote-addr'?: string;
}

interface Fixture {
  readonly port: number;
  /** The same endpoint as a unix socket. */
  readonly path: string;
  readonly front: TlsFront;
  readonly lines: Line[];
  /** The accepted clients, in order. */
  readonly accepted: { readonly protocol: Protocol; readonly commonName: string | undefined }[];
}

/** Starts an endpoint that sends `hello` to every accepted client. */
async function startFront(t: TestContext, files: Partial<TlsFiles>, timeoutMs?: number): Promise<Fixture> {
  const { of } = await certificates();
  const { certFile, keyFile } = of.server;
  const lines: Line[] = [];
  const logger = pino(
    { level: 'debug', base: null, timestamp: false },
    { write: line => lines.push(JSON.parse(line) as Line) },
  );
  const none = { trustedCaFile: undefined, clientCrlFile: undefined, clientCertAuth: false, allowedHostnames: [] };
  const contexts = new TlsContexts({ certFile, keyFile, ...none, ...files }, protocolSettings({}), logger);
  const accepted: Fixture['accepted'] = [];
  const ready = (socket: Socket, protocol: Protocol, commonName: string | undefined): void => {
    accepted.push({ protocol, commonName });
    socket.end('hello');
  };
  const front = new TlsFront(contexts, logger, ready, { timeoutMs });
  const server = createServer(socket => front.accept(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const path = join(temporaryDirectory(t), 'socket');
  const unixServer = createServer(socket => front.accept(socket)).listen(path);
  await once(unixServer, 'listening');
  t.after(() => {
    front.close();
    server.close();
    unixServer.close();
  });
  return { port: (server.address() as AddressInfo).port, path, front, lines, accepted };
}

/** Connects and returns `hello` or the error code. */
async function visit(port: number, options: ConnectionOptions): Promise<{ received: string; isReused: boolean }> {
  const { ca } = await certificates();
  const socket = connect({ host: '127.0.0.1', port, ca: ca.cert, ...options });
  let received = '';
  socket.on('data', chunk => {
    received += String(chunk);
  });
  socket.on('error', error => {
    received = (error as NodeJS.ErrnoException).code ?? error.message;
  });
  let isReused = false;
  socket.on('secureConnect', () => {
    isReused = socket.isSessionReused();
  });
  await closed(socket);
  return { received, isReused };
}

/** Not `once`, which a socket's error would end. */
function closed(socket: Socket): Promise<void> {
  return new Promise(resolve => socket.once('close', () => resolve()));
}

async function asClient(port: number, name: CertificateName, options: ConnectionOptions = {}): Promise<string> {
  const { cert, key } = (await certificates()).of[name];
  return (await visit(port, { cert, key, ...options })).received;
}

test('client certificates are accepted and rejected as in Go', async t => {
  const { ca, crlFile } = await certificates();
  const { port, accepted } = await startFront(t, {
    trustedCaFile: ca.certFile,
    clientCertAuth: true,
    clientCrlFile: crlFile,
  });
  const outcomes: Record<string, boolean> = {};
  const names = ['client', 'other', 'expired', 'early', 'serverOnly', 'anyUsage', 'stranger'] as const;
  for (const name of [...names, 'intermediateClient'] as const) {
    outcomes[name] = (await asClient(port, name)) === 'hello';
  }
  outcomes.none = (await visit(port, {})).received === 'hello';
  assert.deepEqual(outcomes, {
    client: true,
    other: false, // revoked
    expired: false,
    early: false,
    serverOnly: false, // not for clients
    anyUsage: true,
    stranger: false, // of another authority
    intermediateClient: false, // the intermediate's certificate was not shown
    none: false,
  });
  assert.deepEqual(
    accepted.map(({ commonName }) => commonName),
    ['alice', 'any-usage'],
  );
});

test('an intermediate authority in the trusted file is a root, as in Go', async t => {
  const { intermediate } = await certificates();
  const { port, accepted } = await startFront(t, { trustedCaFile: intermediate.certFile, clientCertAuth: true });
  assert.equal(await asClient(port, 'intermediateClient'), 'hello');
  assert.notEqual(await asClient(port, 'client'), 'hello');
  assert.deepEqual(accepted, [{ protocol: undefined, commonName: 'carol' }]);
});

test('a client chain with an intermediate verifies against the root', async t => {
  const { ca, intermediate, of } = await certificates();
  const { port } = await startFront(t, { trustedCaFile: ca.certFile, clientCertAuth: true });
  const { cert, key } = of.intermediateClient;
  assert.equal((await visit(port, { cert: cert + intermediate.cert, key })).received, 'hello');
});

test('unix socket clients are verified although they have no address', async t => {
  const { ca, of } = await certificates();
  const { path, front, lines, accepted } = await startFront(t, { trustedCaFile: ca.certFile, clientCertAuth: true });
  const silent = connectPlain(path);
  await eventually(
    () => front.handshakes,
    handshakes => handshakes > 0,
  );
  const received = ['client', 'stranger', 'anyUsage'] as const;
  const outcomes = await Promise.all(
    received.map(async name => (await visit(0, { path, servername: 'localhost', ...of[name] })).received === 'hello'),
  );
  assert.deepEqual(outcomes, [true, false, true]);
  assert.equal(front.handshakes, 1);
  assert.deepEqual(accepted.map(({ commonName }) => commonName).sort(), ['alice', 'any-usage']);
  front.close();
  await closed(silent);
  assert.deepEqual(
    lines.map(({ error }) => error),
    ['tls: failed to verify certificate: x509: certificate signed by unknown authority'],
  );
});

test('only certificates that the client sends are checked against the CRL', async t => {
  const { ca, intermediate, of, directory } = await certificates();
  const [trustedCaFile, clientCrlFile] = [join(directory, 'both.pem'), join(directory, 'revoked-authorities.der')];
  writeFileSync(trustedCaFile, ca.cert + intermediate.cert);
  // Serial numbers are unique only per issuer, so a CA's may equal a revoked client's.
  writeFileSync(clientCrlFile, await issueRevocationList(ca, [ca.cert, intermediate.cert]));
  const files = { clientCertAuth: true, clientCrlFile };
  const alone = (name: 'client' | 'intermediateClient') => ({ ...of[name], ca: [], rejectUnauthorized: false });
  const chained = { ...alone('intermediateClient'), cert: of.intermediateClient.cert + intermediate.cert };
  for (const caFile of [trustedCaFile, ca.certFile]) {
    const { port, lines } = await startFront(t, { ...files, trustedCaFile: caFile });
    assert.equal((await visit(port, alone('client'))).received, 'hello');
    assert.notEqual((await visit(port, chained)).received, 'hello');
    const serial = new X509Certificate(intermediate.cert).serialNumber.toLowerCase();
    assert.deepEqual(
      lines.map(({ error }) => error),
      [`transport: certificate serial ${serial} revoked`],
    );
  }
  const { port } = await startFront(t, { ...files, trustedCaFile });
  assert.equal((await visit(port, alone('intermediateClient'))).received, 'hello');
});

test('allowedHostnames matches alternative names only', async t => {
  const { ca } = await certificates();
  const files = { trustedCaFile: ca.certFile, clientCertAuth: true };
  for (const [allowed, isIn] of [
    ['alice.test', true],
    ['10.1.2.3', true],
    ['alice', false], // its common name
    ['other.test', false],
  ] as const) {
    const { port, lines } = await startFront(t, { ...files, allowedHostnames: ['nobody.test', allowed] });
    assert.equal((await asClient(port, 'client')) === 'hello', isIn, allowed);
    const errors = lines.map(({ error }) => error);
    assert.deepEqual(errors, isIn ? [] : ['client certificate authentication failed']);
  }
});

test('no client certificate is requested by default, and ALPN selects the protocol', async t => {
  const { port, accepted } = await startFront(t, {});
  assert.equal(await asClient(port, 'stranger', { ALPNProtocols: ['h2'] }), 'hello');
  assert.equal((await visit(port, { ALPNProtocols: ['http/1.1'] })).received, 'hello');
  assert.equal((await visit(port, { ALPNProtocols: ['http/1.1', 'h2'] })).received, 'hello');
  assert.match((await visit(port, { ALPNProtocols: ['spdy/3'] })).received, /NO_APPLICATION_PROTOCOL/);
  assert.deepEqual(
    accepted.map(({ protocol, commonName }) => [protocol, commonName]),
    [
      ['h2', undefined],
      ['http/1.1', undefined],
      ['h2', undefined],
    ],
  );
});

test("rejected connections are logged with etcd's reasons", async t => {
  const { ca, crlFile, of } = await certificates();
  const files = { trustedCaFile: ca.certFile, clientCertAuth: true };
  const reasons: Record<string, unknown> = {};
  const logged = async (name: string, visitWith: (port: number) => Promise<unknown>, more: Partial<TlsFiles> = {}) => {
    const { port, lines } = await startFront(t, { ...files, ...more });
    await visitWith(port);
    await eventually(
      () => lines.length,
      length => length > 0,
    );
    const [{ level, msg, 'remote-addr': address, ...rest }] = lines as [Line];
    assert.match(address ?? '', /^127\.0\.0\.1:\d+$/, name);
    assert.deepEqual([lines.length, msg], [1, 'rejected connection on client endpoint'], name);
    reasons[name] = { ...rest, level };
  };
  for (const name of ['stranger', 'expired', 'early', 'serverOnly'] as const) {
    await logged(name, port => asClient(port, name, { servername: 'localhost' }));
  }
  await logged('old', port => asClient(port, 'stranger', { maxVersion: 'TLSv1.2' }));
  await logged('none', port => visit(port, {}));
  await logged('revoked', port => asClient(port, 'other'), { clientCrlFile: crlFile });
  await logged('not allowed', port => asClient(port, 'client'), { allowedHostnames: ['nobody.test'] });
  await logged('gone', port => closed(connectPlain(port, '127.0.0.1').end()));
  const warned = { level: 40, 'server-name': '' };
  const named = { level: 40, 'server-name': 'localhost' };
  const x509 = 'tls: failed to verify certificate: x509: ';
  const outOfTime = `${x509}certificate has expired or is not yet valid`;
  const serial = new X509Certificate(of.other.cert).serialNumber.toLowerCase().replace(/^0+/, '');
  assert.deepEqual(reasons, {
    stranger: { ...named, error: `${x509}certificate signed by unknown authority` },
    expired: { ...named, error: outOfTime },
    early: { ...named, error: outOfTime },
    serverOnly: { ...named, error: `${x509}certificate specifies an incompatible key usage` },
    old: { ...warned, error: `${x509}certificate signed by unknown authority` },
    none: { ...warned, error: "tls: client didn't provide a certificate" },
    revoked: {
      ...warned,
      'ip-addresses': [],
      'dns-names': ['bob.test'],
      error: `transport: certificate serial ${serial} revoked`,
    },
    'not allowed': {
      ...warned,
      'ip-addresses': ['10.1.2.3'],
      'dns-names': ['alice.test'],
      error: 'client certificate authentication failed',
    },
    gone: { level: 20, 'server-name': '', error: 'EOF' },
  });
});

test('plaintext is rejected immediately and silence after the timeout, leaving no handshake', async t => {
  const { port, front, lines } = await startFront(t, {});
  // Only the silent client gets a short timeout, which a real handshake could exceed on a slow machine.
  const impatient = await startFront(t, {}, 200);
  for (const first of ['GET / HTTP/1.1\r\n\r\n', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', '']) {
    const socket = connectPlain(first === '' ? impatient.port : port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.write(first);
    socket.resume();
    await closed(socket);
  }
  assert.deepEqual([front.handshakes, impatient.front.handshakes], [0, 0]);
  assert.equal(lines[0]?.msg, 'rejected connection on client endpoint');
  assert.equal(lines[0]?.error, 'tls: first record does not look like a TLS handshake');
  assert.equal((await visit(port, {})).received, 'hello');
});

test('close() aborts handshakes in progress', async t => {
  const { port, front } = await startFront(t, {});
  const socket = connectPlain(port, '127.0.0.1');
  socket.on('error', () => undefined);
  socket.resume();
  await once(socket, 'connect');
  await eventually(
    () => front.handshakes,
    handshakes => handshakes > 0,
  );
  const gone = closed(socket);
  front.close();
  await gone;
  assert.equal(front.handshakes, 0);
});

test('changed certificate files are reloaded for the next connection, unless invalid', async t => {
  const { of } = await certificates();
  const directory = temporaryDirectory(t);
  const [certFile, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const put = (name: CertificateName): void => {
    copyFileSync(of[name].certFile, certFile);
    copyFileSync(of[name].keyFile, keyFile);
  };
  put('server');
  const { port, lines } = await startFront(t, { certFile, keyFile });
  const served = async (): Promise<string> => {
    const { ca } = await certificates();
    const socket = connect({ host: '127.0.0.1', port, ca: ca.cert });
    await once(socket, 'secureConnect');
    const name = socket.getPeerCertificate().subject.CN;
    socket.destroy();
    return String(name);
  };
  assert.equal(await served(), 'server');
  utimesSync(certFile, 1, 1);
  assert.equal(await served(), 'server', 'new times alone are no change');
  copyFileSync(of.successor.certFile, certFile);
  assert.equal(await served(), 'server', 'a certificate without its key is not used');
  copyFileSync(of.successor.keyFile, keyFile);
  assert.equal(await served(), 'successor');
  writeFileSync(certFile, 'nonsense');
  assert.equal(await served(), 'successor');
  assert.equal(await served(), 'successor');
  put('expiredServer');
  assert.equal(await served(), 'successor', 'an expired one is not used either');
  put('server');
  assert.equal(await served(), 'server');
  removeDirectory(directory);
  writeFileSync(directory, 'no directory any more');
  assert.equal(await served(), 'server', 'nor are files that are gone');
  const changes = lines.filter(({ msg }) => msg.includes('TLS files'));
  const outcomes = changes.map(({ msg }) => (msg.startsWith('failed') ? 'kept' : 'changed'));
  assert.deepEqual(outcomes, ['kept', 'changed', 'kept', 'kept', 'changed', 'kept']);
});

test('a session cannot be resumed after the TLS files change', async t => {
  const { ca, crlFile, of } = await certificates();
  const directory = temporaryDirectory(t);
  const list = join(directory, 'revoked.der');
  // Start with an empty revocation list.

  writeFileSync(list, await issueRevocationList(ca, []));
  const { port } = await startFront(t, { trustedCaFile: ca.certFile, clientCertAuth: true, clientCrlFile: list });
  const { cert, key } = of.other;
  let session: Buffer | undefined;
  const first = connect({ host: '127.0.0.1', port, ca: ca.cert, cert, key });
  first.on('session', ticket => {
    session = ticket;
  });
  first.resume();
  await closed(first);
  assert.ok(session !== undefined);
  const again = await visit(port, { cert, key, session });
  assert.equal(again.received, 'hello');
  assert.equal(again.isReused, true);
  copyFileSync(crlFile, list);
  const revoked = await visit(port, { cert, key, session });
  assert.notEqual(revoked.received, 'hello');
  assert.equal(revoked.isReused, false);
});

/** Starts a front whose files can be replaced, and whose revocation list is empty. */
async function startRevokingFront(t: TestContext) {
  const { ca, of } = await certificates();
  const directory = temporaryDirectory(t);
  const [clientCrlFile, keyFile] = [join(directory, 'revoked.der'), join(directory, 'key.pem')];
  writeFileSync(clientCrlFile, await issueRevocationList(ca, []));
  copyFileSync(of.server.keyFile, keyFile);
  const { port } = await startFront(t, { keyFile, trustedCaFile: ca.certFile, clientCertAuth: true, clientCrlFile });
  const listServed = async (): Promise<string[]> => {
    const served: string[] = [];
    for (const name of ['client', 'other'] as const) {
      const { cert, key } = of[name];
      if ((await visit(port, { cert, key })).received === 'hello') served.push(name);
    }
    return served;
  };
  assert.deepEqual(await listServed(), ['client', 'other']);
  return { clientCrlFile, keyFile, listServed };
}

test('every client is rejected while the revocation list is truncated, empty, in PEM or missing', async t => {
  const { clientCrlFile, listServed } = await startRevokingFront(t);
  const list = readFileSync((await certificates()).crlFile);
  for (const content of [list.subarray(0, -9), '', toPem(list), undefined]) {
    if (content === undefined) rmSync(clientCrlFile);
    else writeFileSync(clientCrlFile, content);
    assert.deepEqual(await listServed(), []);
    writeFileSync(clientCrlFile, list);
    assert.deepEqual(await listServed(), ['client']);
  }
});

test('a new revocation list applies while the previous certificate is kept', async t => {
  const { clientCrlFile, keyFile, listServed } = await startRevokingFront(t);
  writeFileSync(keyFile, 'no key');
  copyFileSync((await certificates()).crlFile, clientCrlFile);
  assert.deepEqual(await listServed(), ['client']);
});
