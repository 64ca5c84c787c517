/** The TLS settings of `kvorum start`, as flags and as variables, by their effect on a connection. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type RequestOptions } from 'node:https';
import { type TestContext, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { startKvorumServer } from '../../support/server.js';

const { ca, of } = await certificates();
const DAY_MS = 24 * 3_600_000;
const FILES = { 'cert-file': of.server.certFile, 'key-file': of.server.keyFile };

/** Resolves with the TLS version and the end of the certificate's validity. Rejects if the server does not respond. */
async function visit(endpoint: string | undefined, options: RequestOptions = {}) {
  const [response] = await once(get(`${endpoint}/version`, { ca: ca.cert, agent: false, ...options }), 'response');
  const socket: TLSSocket = response.socket;
  const result = { version: socket.getProtocol(), validUntilMs: Date.parse(socket.getPeerCertificate().valid_to) };
  response.resume();
  return result;
}

async function assertOnlyAliceIsServed(endpoint: string | undefined): Promise<void> {
  await visit(endpoint, { cert: of.client.cert, key: of.client.key });
  await assert.rejects(visit(endpoint, { cert: of.other.cert, key: of.other.key }));
}

test('clientCertAllowedHostname admits only client certificates for one of its names', async t => {
  const { certFile, keyFile } = of.server;
  const clientCertAllowedHostname = ['carol.test', 'alice.test'];
  const tls = { certFile, keyFile, trustedCaFile: ca.certFile, clientCertAuth: true, clientCertAllowedHostname };
  await assertOnlyAliceIsServed((await startTestCluster(t, { members: 1, tls })).endpoints[0]);
});

for (const form of ['flag', 'variable']) {
  const start = async (t: TestContext, settings: Readonly<Record<string, string>>): Promise<string | undefined> => {
    const given = Object.entries(settings);
    const flags = form === 'flag' ? given.map(([name, value]) => `--${name}=${value}`) : [];
    const variables = given.map(([name, value]) => [`ETCD_${name.toUpperCase().replaceAll('-', '_')}`, value]);
    const args = ['--ephemeral', '--members=1', '--listen-client-urls=https://127.0.0.1:0', ...flags];
    return (await startKvorumServer(t, args, { env: form === 'flag' ? {} : Object.fromEntries(variables) }))
      .endpoints[0];
  };

  test(`the ${form}s client-cert-allowed-hostname and tls-max-version restrict the clients and the version`, async t => {
    const access = { 'trusted-ca-file': ca.certFile, 'client-cert-allowed-hostname': 'alice.test' };
    const endpoint = await start(t, { ...FILES, ...access, 'client-cert-auth': 'true', 'tls-max-version': 'TLS1.2' });
    await assertOnlyAliceIsServed(endpoint);
    assert.equal((await visit(endpoint, { cert: of.client.cert, key: of.client.key })).version, 'TLSv1.2');
  });

  test(`the ${form}s self-signed-cert-validity and tls-min-version set the validity and the version`, async t => {
    const endpoint = await start(t, {
      'auto-tls': 'true',
      'self-signed-cert-validity': '3',
      'tls-min-version': 'TLS1.3',
    });
    const { version, validUntilMs } = await visit(endpoint, { rejectUnauthorized: false });
    assert.deepEqual([version, Math.round((validUntilMs - Date.now()) / (365 * DAY_MS))], ['TLSv1.3', 3]);
    await assert.rejects(visit(endpoint, { rejectUnauthorized: false, maxVersion: 'TLSv1.2' }), { code: 'EPROTO' });
  });
}
