/** The files of `migrate` protect the new cluster as well as the source is protected, unless the user opts out. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { runSubcommand } from '../../support/subcommand.js';
import { unitCommand } from './mirror-support.js';

const CLIENT = ['--cert-file=/tls/cert', '--key-file=/tls/key'];
const PEER = ['--peer-cert-file=/tls/cert', '--peer-key-file=/tls/key'];
const CLIENT_CA = '--trusted-ca-file=/tls/ca';
const PEER_CA = '--peer-trusted-ca-file=/tls/ca';

/** Starts a source, and returns functions that migrate it. */
async function startSource(t: TestContext, options: ClusterOptions, ...access: string[]) {
  const dataDir = temporaryDirectory(t);
  const { endpoints } = await startTestCluster(t, { members: 1, dataDir, ...options });
  return { port: new URL(endpoints[0] as string).port, ...prepareMigration(t, dataDir, access) };
}

function prepareMigration(t: TestContext, dataDir: string, access: readonly string[] = []) {
  const run = (out: string, flags: string[]) =>
    runSubcommand(
      migrateCommand,
      '--hosts=a=10.0.0.1',
      `--out=${out}`,
      `--from-data-dir=${dataDir}`,
      ...access,
      ...flags,
    );
  return {
    /** Returns the folder of the member. */
    async accepts(...flags: string[]): Promise<string> {
      const out = temporaryDirectory(t);
      await run(out, flags);
      return join(out, 'a');
    },
    async rejects(...flags: string[]): Promise<void> {
      const out = join(temporaryDirectory(t), 'out');
      await assert.rejects(run(out, flags), { code: 'KVORUM_INVALID_OPTION' }, flags.join(' '));
      assert.ok(!existsSync(out));
    },
  };
}

test('migrate requires certificates for clients and peers if the source uses TLS', async t => {
  const { accepts, rejects } = await startSource(t, { tls: { autoTls: true } });
  for (const flags of [[], CLIENT, PEER]) await rejects(...flags);
  assert.doesNotMatch(unitCommand(await accepts(...CLIENT, ...PEER)), /urls=http:/);
  assert.doesNotMatch(unitCommand(await accepts('--plaintext')), /https:/);
});

test('migrate requires a CA for clients and peers if the source requires client certificates', async t => {
  const { accepts, rejects } = await startSource(t, { tls: { autoTls: true, clientCertAuth: true } });
  await rejects();
  for (const flags of [[], [CLIENT_CA], [PEER_CA]]) await rejects(...CLIENT, ...PEER, ...flags);
  await accepts(...CLIENT, ...PEER, CLIENT_CA, PEER_CA);
  await accepts('--plaintext');
});

test('migrate requires a revocation list if the source has one', async t => {
  const { ca, of, crlFile } = await certificates();
  const { certFile, keyFile } = of.server;
  const access = [`--cacert=${ca.certFile}`, `--cert=${of.client.certFile}`, `--key=${of.client.keyFile}`];
  const tls = { certFile, keyFile, trustedCaFile: ca.certFile, clientCrlFile: crlFile };
  const { port, accepts, rejects } = await startSource(t, { tls }, ...access);
  const flags = [...CLIENT, ...PEER, CLIENT_CA, PEER_CA];
  await rejects(...flags);
  for (const one of ['--client-crl-file=/crl/clients', '--peer-crl-file=/crl/peers']) await rejects(...flags, one);
  await rejects(...flags, `--endpoints=localhost:${port}`);
  assert.doesNotMatch(unitCommand(await accepts(...flags, '--client-crl-file=')), /crl/);
  const folder = await accepts(...flags, '--client-crl-file=/crl/clients', '--peer-crl-file=/crl/peers');
  assert.match(unitCommand(folder), /--client-crl-file=\/crl\/clients .*--peer-crl-file=\/crl\/peers/);
  assert.match(readFileSync(join(folder, 'etcd.yaml'), 'utf8'), /mountPath: \/crl\n/);
  assert.match(readFileSync(join(dirname(folder), 'README.md'), 'utf8'), /\/crl\/clients/);
});

test('migrate copies the allowed names of clients, and requires those of peers that have the same CA', async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.server;
  const access = [`--cacert=${ca.certFile}`, `--cert=${of.client.certFile}`, `--key=${of.client.keyFile}`];
  const names = { clientCertAllowedHostname: ['alice.test', 'b.test'], tlsMinVersion: 'TLS1.3' } as const;
  const tls = { certFile, keyFile, trustedCaFile: ca.certFile, ...names };
  const { accepts, rejects } = await startSource(t, { tls }, ...access);
  const flags = [...CLIENT, ...PEER, CLIENT_CA];
  const copied = /--client-cert-allowed-hostname=alice.test,b.test .*--tls-min-version=TLS1.3/;
  assert.match(unitCommand(await accepts(...flags, '--peer-trusted-ca-file=/tls/other')), copied);
  await rejects(...flags, PEER_CA);
  assert.match(unitCommand(await accepts(...flags, PEER_CA, '--peer-cert-allowed-cn=etcd')), copied);
  assert.doesNotMatch(unitCommand(await accepts(...flags, PEER_CA, '--client-cert-allowed-hostname=')), /allowed/);
  assert.doesNotMatch(unitCommand(await accepts('--plaintext')), /allowed|tls/);
  await rejects('--plaintext', '--client-cert-allowed-hostname=alice.test');
});

test('migrate copies the limits of the source, and requires the settings that etcd cannot copy', async t => {
  const { accepts, rejects } = await startSource(t, {
    maxTxnOps: 16,
    enableGrpcGateway: false,
    hostWhitelist: ['localhost'],
    cors: ['https://app.test'],
  });
  const [hosts, cors] = ['--host-whitelist=10.0.0.1', '--cors=https://app.test:8443'];
  for (const flags of [[hosts], [cors], [hosts, '--cors=https://app.test'], [cors, '--host-whitelist=a b']])
    await rejects(...flags);
  const command = unitCommand(await accepts(hosts, cors));
  for (const flag of [hosts, cors, '--max-txn-ops=16', '--enable-grpc-gateway=false'])
    assert.ok(command.includes(flag), flag);
});

test('migrate requires the protection that the source has between its processes', async t => {
  const { ca, of } = await certificates();
  const source = await MemberProcesses.create(t);
  const url = source.peerUrls[0]!.replace('http:', 'https:');
  await source.startAll([0], () => [
    ...['listen-peer-urls', 'initial-advertise-peer-urls', 'initial-cluster=n0'].map(flag => `--${flag}=${url}`),
    `--peer-cert-file=${of.successor.certFile}`,
    `--peer-key-file=${of.successor.keyFile}`,
    `--peer-trusted-ca-file=${ca.certFile}`,
    '--peer-cert-allowed-cn=successor',
  ]);
  const { accepts, rejects } = prepareMigration(t, source.dataDir(0));
  for (const flags of [[], PEER, [...PEER, PEER_CA]]) await rejects(...flags);
  assert.match(unitCommand(await accepts(...PEER, PEER_CA, '--peer-cert-allowed-hostname=a')), /allowed-hostname=a/);
  await accepts('--plaintext');
});
