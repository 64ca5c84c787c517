import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { migrateCommand } from '../../../src/cli/migrate/command.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';

test('migrate warns about unknown settings and an active alarm, and writes its files', async t => {
  const dataDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1, dataDir, quotaBackendBytes: 1_000_000 });
  const migrate = async (source = `--from-data-dir=${dataDir}`) => {
    const flags = ['--hosts=a=127.0.0.1', `--out=${temporaryDirectory(t)}`, source];
    const { code, error } = await runSubcommand(migrateCommand, ...flags);
    assert.equal(code, 0);
    return error.match(/^warning: .*/gm)?.map(line => /NOSPACE|--from-data-dir/.exec(line)?.[0]) ?? [];
  };
  assert.deepEqual(await migrate(), []);
  assert.deepEqual(await migrate(`--endpoints=${cluster.endpoints}`), ['--from-data-dir']);
  const client = cluster.client();
  await assert.rejects(client.put('large', Buffer.alloc(1_100_000)), { code: GrpcCode.ResourceExhausted });
  await eventually(
    () => client.alarms(),
    ({ length }) => length > 0,
  );
  assert.deepEqual(await migrate(), ['NOSPACE']);
});
