/** The client against etcd, in the cases that need their own server. The system tier runs most of them on kvorum. */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { type TestContext, test } from 'node:test';
import { GrpcCode, type TlsOptions } from 'kvorum';
import { certificates } from '../support/certificates.js';
import { ETCD_RELEASES, startEtcdWithLearner } from '../support/etcd.js';
import { startRelay } from '../support/relay.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { runAuthCases } from './auth-cases.js';
import { runDownloadCases } from './download-cases.js';
import { runLearnerCases } from './learner-cases.js';
import { assertConnectionFails, connectTestClient, startTestEtcd } from './servers.js';
import { type RestorableServer, runContinuityCases } from './watch-continuity-cases.js';
import { runSharingCases, STREAMS_MAX } from './watch-sharing-cases.js';

async function startRestorableEtcd(t: TestContext): Promise<RestorableServer | undefined> {
  const etcd = await startTestEtcd(t, { members: 1 });
  if (etcd === undefined) return undefined;
  const rollBack = async (): Promise<void> => {
    await etcd.kill(0);
    await rm(etcd.members[0]!.dataDirectory, { recursive: true });
    await etcd.restart(0);
  };
  return { endpoint: etcd.endpoints[0]!, rollBack };
}

test('etcd 3.7: client authentication', async t => {
  const etcd = await startTestEtcd(t, { members: 1, flags: ['--bcrypt-cost=4'] });
  if (etcd !== undefined) await runAuthCases(t, etcd.endpoints);
});

test('etcd 3.7: a client with the endpoints of a learner and a voter', async t => {
  const servers = await startEtcdWithLearner(t);
  if (servers !== undefined) await runLearnerCases(t, servers);
});

test('etcd 3.7: a watch that reconnects', async t => {
  const [server, other] = await Promise.all([startRestorableEtcd(t), startRestorableEtcd(t)]);
  if (server !== undefined && other !== undefined) await runContinuityCases(t, server, other);
});

test('etcd 3.4: downloads', async t => {
  const etcd = await startTestEtcd(t, { version: '3.4', members: 1 });
  if (etcd !== undefined) await runDownloadCases(t, `http://${etcd.endpoints[0]}`);
});

for (const version of ETCD_RELEASES) {
  test(`etcd ${version}: a call that times out moves later calls to the next endpoint`, async t => {
    const etcd = await startTestEtcd(t, { version, members: 1 });
    if (etcd === undefined) return;
    const relay = await startRelay(t, etcd.endpoints[0]!);
    const client = connectTestClient(t, [relay.endpoint, ...etcd.endpoints]);
    await client.put('k', '1');
    relay.dropResponses();
    await assert.rejects(client.get('k', { timeoutMs: 200 }), { code: GrpcCode.DeadlineExceeded });
    await client.put('k', '2');
    assert.equal(relay.connections, 1);
  });

  test(`etcd ${version}: shared watch streams`, async t => {
    const flags = [`--max-concurrent-streams=${STREAMS_MAX}`, '--bcrypt-cost=4'];
    const etcd = await startTestEtcd(t, { version, members: 1, flags });
    if (etcd !== undefined) await runSharingCases(t, etcd.endpoints[0]!);
  });
}

test('etcd 3.4: mutual TLS requires a trusted CA, a matching server name and a client certificate', async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.elsewhere;
  const flags = [
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    `--trusted-ca-file=${ca.certFile}`,
    '--client-cert-auth',
  ];
  const etcd = await startTestEtcd(t, { version: '3.4', members: 1, tls: flags });
  if (etcd === undefined) return;
  const open = (tls: TlsOptions | undefined, connectTimeoutMs = 500) =>
    connectTestClient(t, [`https://${etcd.endpoints[0]}`], { ...(tls && { tls }), connectTimeoutMs });
  const { cert, key } = of.client;
  const serverName = 'elsewhere.test';
  const full = { ca: ca.cert, cert: Buffer.from(cert), key, serverName };
  assert.equal((await open(full, HANG_TIMEOUT_MS).put('a', 'b')).revision, 2);
  const untrusted = /unable to verify the first certificate/;
  await Promise.all([
    assertConnectionFails(open({ ...full, serverName: 'other.test' }), /other\.test/),
    assertConnectionFails(open({ ca: ca.cert, serverName }, 3_000), /./),
    assertConnectionFails(open({ cert, key, serverName }), untrusted),
    assertConnectionFails(open(undefined), untrusted),
  ]);
});

test('etcd 3.7: stream() completes if a role is added meanwhile', async t => {
  const etcd = await startTestEtcd(t, { members: 1, flags: ['--bcrypt-cost=4', '--max-request-bytes=300000'] });
  if (etcd === undefined) return;
  const open = () => connectTestClient(t, etcd.endpoints, { username: 'root', password: 'secret' });
  const admin = open();
  // More than the client buffers, so that the server is still sending when the role is added.
  const keys = Array.from({ length: 200 }, (_, at) => `k${100 + at}`);
  await Promise.all(keys.map(key => admin.put(key, Buffer.alloc(200_000))));
  await admin.user.add('root', 'secret');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  const received: string[] = [];
  for await (const { key } of open().stream({ prefix: 'k' }))
    if (received.push(key) === 1) await admin.role.add('other');
  assert.deepEqual(received, keys);
});
