/** The files of `migrate` protect the new cluster as well as the source is protected, unless the user opts out. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ClusterTlsOptions } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { unitCommand } from './mirror-support.js';

const CLIENT = ['--cert-file=/tls/cert', '--key-file=/tls/key'];
const PEER = ['--peer-cert-file=/tls/cert', '--peer-key-file=/tls/key'];
const CLIENT_CA = '--trusted-ca-file=/tls/ca';
const PEER_CA = '--peer-trusted-ca-file=/tls/ca';

/** Starts a source, and returns functions that migrate it. */
async function startSource(t: TestContext, tls: ClusterTlsOptions, ...access: string[]) {
  const dataDir = temporaryDirectory(t);
  const { endpoints } = await startTestCluster(t, { members: 1, dataDir, tls });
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
    port: new URL(endpoints[0] as string).port,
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
  const { accepts, rejects } = await startSource(t, { autoTls: true });
  for (const flags of [[], CLIENT, PEER]) await rejects(...flags);
  assert.doesNotMatch(unitCommand(await accepts(...CLIENT, ...PEER)), /http:/);
  assert.doesNotMatch(unitCommand(await accepts('--plaintext')), /https:/);
});

test('migrate requires a CA for clients and peers if the source requires client certificates', async t => {
  const { accepts, rejects } = await startSource(t, { autoTls: true, clientCertAuth: true });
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
  const { port, accepts, rejects } = await startSource(t, tls, ...access);
  const flags = [...CLIENT, ...PEER, CLIENT_CA, PEER_CA];
  await rejects(...flags);
  await rejects(...flags, `--endpoints=localhost:${port}`);
  assert.doesNotMatch(unitCommand(await accepts(...flags, '--client-crl-file=')), /crl/);
  const folder = await accepts(...flags, '--client-crl-file=/crl/clients', '--peer-crl-file=/crl/peers');
  assert.match(unitCommand(folder), /--client-crl-file=\/crl\/clients .*--peer-crl-file=\/crl\/peers/);
  assert.match(readFileSync(join(folder, 'etcd.yaml'), 'utf8'), /mountPath: \/crl\n/);
  assert.match(readFileSync(join(dirname(folder), 'README.md'), 'utf8'), /\/crl\/clients/);
});
