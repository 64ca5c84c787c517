/** A client command loads none of the server's code, which would double the time of its start. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { withTestDefaults } from '../support/cluster.js';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

const SERVER_MODULE = /^src\/(host|member|transport|lab|guard|snapshot|tasks|cli\/start)\//;
/** The modules with which a command finds the cluster, and names its flags in messages. */
const SHARED_MODULE = /^src\/host\/(data\/(description-file|files|process-identity|running-record)|config\/spelling)\./;
/** The modules with which the client reads the revision of a snapshot. */
const CLIENT_MODULE = /^src\/snapshot\/(stream-revision|buckets|bbolt\/(format|tree))\./;

const LIST_FILES = `process.on('exit', () => {
  require('node:fs').writeFileSync('files', Object.keys(require.cache).join('\\n'));
});`;

test('the client commands load no module of the server, however they find the cluster', async t => {
  const cwd = temporaryDirectory(t);
  const cluster = await startCluster(withTestDefaults({ members: 1, dataDir: join(cwd, 'kvorum.data') }));
  t.after(() => cluster.close());
  writeFileSync(join(cwd, 'list-files.cjs'), LIST_FILES);
  const endpoints = `--endpoints=${cluster.endpoints.join()}`;
  for (const args of [
    ['get', 'a'],
    [endpoints, 'put', 'a', '1'],
    ['del', 'a', endpoints],
    ['lease', 'list'],
    ['txn'],
    ['member', 'list'],
  ]) {
    const command = ['--require=./list-files.cjs', KVORUM, ...args, ...ETCDCTL_TIMEOUT_FLAGS];
    const { code, stderr } = await runCommand(process.execPath, command, { cwd, input: '\n\n\n' });
    assert.equal(code, 0, stderr);
    // The bundler puts the path of each module before its code.
    const modules = readFileSync(join(cwd, 'files'), 'utf8')
      .split('\n')
      .flatMap(file => readFileSync(file, 'utf8').match(/(?<=^\/\/ )src\/\S+\.ts$/gm) ?? []);
    assert.ok(modules.includes('src/cli/connect/server.ts'));
    assert.deepEqual(
      modules.filter(path => SERVER_MODULE.test(path) && !SHARED_MODULE.test(path) && !CLIENT_MODULE.test(path)),
      [],
      args.join(' '),
    );
  }
});
