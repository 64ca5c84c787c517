/** An http and an https client URL on one port. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:https';
import { createConnection } from 'node:net';
import { test } from 'node:test';
import { type ClusterOptions, connect } from 'kvorum';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { resolveOptions } from '../../../src/host/resolve-options.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';

const { ca, of } = await certificates();

/** Returns the options of a cluster with one member for each list of client URLs. */
function listeningOn(...members: string[][]): ClusterOptions {
  return {
    tls: { certFile: of.server.certFile, keyFile: of.server.keyFile, trustedCaFile: ca.certFile },
    members: members.length,
    initialMembers: members.map((listenClientUrls, at) => ({
      name: `n${at}`,
      peerUrls: [`http://127.0.0.1:${at + 1}`],
      listenClientUrls,
    })),
  };
}

async function assertServesBoth(address: string): Promise<void> {
  const tls = { ca: ca.cert, cert: of.client.cert, key: of.client.key };
  await using plain = connect({ endpoints: `http://${address}` });
  await using secure = connect({ endpoints: `https://${address}`, tls });
  const { revision } = await plain.put('key', 'value');
  assert.equal((await secure.get('key'))?.modRevision, revision);
  assert.equal((await fetch(`http://${address}/health`)).status, 200);
  const getHealth = (options: object) =>
    once(get(`https://${address}/health`, { ...options, agent: false }), 'response');
  const [response] = await getHealth(tls);
  assert.equal(response.resume().statusCode, 200);
  await assert.rejects(getHealth({ ca: ca.cert }), 'a TLS client needs a certificate');
}

for (const schemes of [
  ['http', 'https'],
  ['https', 'http'],
]) {
  test(`${schemes.join(' and ')} share a member's first and second port, also after a restart`, async t => {
    const ports = await freePorts(2);
    const urls = ports.flatMap(port => schemes.map(scheme => `${scheme}://127.0.0.1:${port}`));
    const cluster = await startTestCluster(t, listeningOn(urls));
    const member = cluster.members[0]!;
    assert.equal(member.endpoint, urls[0]);
    assert.deepEqual(new Set((await cluster.client().memberList())[0]?.clientUrls), new Set(urls));
    const silentClosed = ports.map(port => once(createConnection(port, '127.0.0.1').resume(), 'close'));
    for (const port of ports) await assertServesBoth(`127.0.0.1:${port}`);
    await Promise.all([member.stop(), ...silentClosed]);
    await member.start();
    for (const port of ports) await assertServesBoth(`127.0.0.1:${port}`);
  });
}

test('two members cannot share a port, and neither can two URLs with one scheme', () => {
  const [http, https] = ['http://127.0.0.1:2379', 'https://127.0.0.1:2379'];
  for (const options of [listeningOn([http], ['http://127.0.0.1:0', https]), listeningOn([http, http])]) {
    assert.throws(() => resolveOptions(options), { code: 'KVORUM_INVALID_OPTION' });
  }
});
