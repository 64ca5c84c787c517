import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { certificates, toDer } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';

test('migrate warns about a revocation list in PEM and about an active alarm, and writes its files', async t => {
  const { ca, of, crlFile } = await certificates();
  const directory = temporaryDirectory(t);
  const dataDir = join(directory, 'data');
  const clientCrlFile = join(directory, 'crl');
  const pem = readFileSync(crlFile, 'utf8');
  writeFileSync(clientCrlFile, pem);
  const tls = { certFile: of.server.certFile, keyFile: of.server.keyFile, trustedCaFile: ca.certFile, clientCrlFile };
  const cluster = await startTestCluster(t, { members: 1, dataDir, tls, quotaBackendBytes: 1_000_000 });
  const access = [`--cacert=${ca.certFile}`, `--cert=${of.client.certFile}`, `--key=${of.client.keyFile}`];
  const migrate = async (...more: string[]) => {
    const flags = ['--hosts=a=127.0.0.1', `--out=${temporaryDirectory(t)}`, `--from-data-dir=${dataDir}`];
    flags.push('--plaintext');
    const { code, error } = await runSubcommand(migrateCommand, ...flags, ...access, ...more);
    assert.equal(code, 0);
    return error.match(/^warning: .*/gm)?.map(line => /PEM|NOSPACE/.exec(line)?.[0]) ?? [];
  };
  assert.deepEqual(await migrate(), ['PEM']);
  assert.deepEqual(await migrate(`--endpoints=${cluster.endpoints}`), ['PEM']);
  writeFileSync(clientCrlFile, toDer(pem));
  assert.deepEqual(await migrate(), []);
  const client = cluster.client();
  await assert.rejects(client.put('large', Buffer.alloc(1_100_000)), { code: GrpcCode.ResourceExhausted });
  await eventually(
    () => client.alarms(),
    ({ length }) => length > 0,
  );
  assert.deepEqual(await migrate(), ['NOSPACE']);
});
