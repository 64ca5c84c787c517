/** `kvorum member`. long-member.test.ts runs `replace` and `recover` as the commands that the error messages name. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { StartError } from '../../src/base/start-error.js';
import { ExitCode } from '../../src/cli/control/errors.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { type Handler, serve } from '../client/scripted-server.js';
import { assertIntact, damage, newDirectory, previousFiles, stoppedCluster } from '../host/cluster/damage.js';
import { followersOf, startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { runSubcommand } from '../support/subcommand.js';
import { FAST_ELECTIONS, NO_ELECTIONS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { enableAuth, member } from './member-support.js';

async function run(...args: string[]): Promise<string> {
  const { code, out, error } = await runSubcommand(memberCommand, ...args);
  assert.equal(code, 0);
  return out + error;
}

test('a learner is added, started, promoted and removed', async t => {
  const cluster = await startTestCluster(t, { ...NO_ELECTIONS, members: 1, strictReconfigCheck: false });
  const endpoints = `--endpoints=${new URL(cluster.endpoints[0] as string).host}`;
  await cluster.client().put('k', 'v');
  const added = await run('add', '--learner', endpoints);
  const [, id = '', name = '', url = ''] = /^added ([0-9a-f]+) {2}(\S+) {2}(http:\S+) {2}learner\n$/.exec(added) ?? [];
  assert.notEqual(id, '', added);
  assert.equal(await run('list', endpoints).then(text => text.includes(`${id}  ${name}  ${url}  learner`)), true);
  // The leader rejects the promotion until the learner has caught up.
  const promoted = await eventually(
    () => member('promote', id, endpoints),
    ({ error }) => !error.includes('in sync with leader'),
  );
  assert.equal(promoted.out, `promoted ${id}\n`);
  assert.equal(await run('remove', id, endpoints), `removed ${id}\n`);
  assert.equal((await run('list', endpoints)).split('\n').length, 2);
});

test('member exits with the same code with and without -w', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const cases = [
    ['remove', ExitCode.BadArguments],
    ['remove xyz', ExitCode.BadArguments],
    ['remove abc', ExitCode.Error],
    ['list', 0],
  ] as const;
  for (const format of [[], ['-w', 'json']]) {
    for (const [line, code] of cases) {
      const result = await member(...line.split(' '), ...format, `--endpoints=${cluster.endpoints}`);
      assert.equal(result.code, code, `${line} ${format}`);
    }
    await assert.rejects(member('grow', ...format), { code: 'KVORUM_INVALID_OPTION' });
  }
});

test('add without a name starts the member and prints it in the format of -w', async t => {
  const cluster = await startTestCluster(t, { ...NO_ELECTIONS, members: 1, strictReconfigCheck: false });
  const added = JSON.parse(await run('add', '--learner', '-w', 'json', `--endpoints=${cluster.endpoints}`));
  const { name, endpoint } = await eventually(() => cluster.members[1]);
  assert.deepEqual([added.member.name, added.member.clientURLs, added.member.isLearner], [name, [endpoint], true]);
  assert.deepEqual(added.members.map((each: { name: string }) => each.name).sort(), ['m1', name]);
});

test('every form of member limits its first request by ETCDCTL_COMMAND_TIMEOUT', async t => {
  /** Returns the timeout that a server sees, in hours, and NaN if there is none. */
  const findTimeout = async (line: string): Promise<number> => {
    let hours: number | undefined;
    const reject: Handler = (stream, headers) => {
      hours ??= Math.round(Number(/^(\d+)m$/.exec(String(headers['grpc-timeout']))?.[1]) / 3_600_000);
      stream.respond({ ':status': 403 }, { endStream: true });
    };
    const endpoints = `--endpoints=127.0.0.1:${await serve(t, reject, reject, reject)}`;
    await member('--dial-timeout=10m', ...line.split(' '), endpoints).catch(error =>
      assert.ok(error instanceof StartError, error),
    );
    return hours ?? assert.fail(`${line} has sent no request`);
  };
  for (const line of ['list', 'list -w json']) {
    // The default includes the time to connect.
    assert.equal(await findTimeout(`${line} --dial-timeout=1h`), 1, line);
    assert.equal(await findTimeout(`${line} --command-timeout=0`), Number.NaN, line);
  }
  process.env.ETCDCTL_COMMAND_TIMEOUT = '2h';
  t.after(() => delete process.env.ETCDCTL_COMMAND_TIMEOUT);
  const forms = ['list', 'list -w json', 'add', 'add m4 --peer-urls=http://127.0.0.1:1', 'remove 7', 'promote 7'];
  for (const line of [...forms, 'replace m2']) assert.equal(await findTimeout(line), 2, line);
  assert.equal(await findTimeout('list --command-timeout=3h'), 3);
});

test('replace rebuilds a member of a stopped cluster, but only from a majority', async t => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm2');
  await assert.rejects(member('replace', 'm1', '--data-dir', dataDir), { code: 'KVORUM_NO_LEADER' });
  await member('replace', 'm2', '--data-dir', dataDir);
  assert.deepEqual([previousFiles(dataDir, 'm1').length, previousFiles(dataDir, 'm2').length], [0, 1]);
  await assertIntact(await startTestCluster(t, { dataDir }));
});

test("replace --endpoints needs root, and also works at the replaced member's own endpoint", async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  await cluster.client().put('k', 'v');
  await enableAuth(cluster);
  await waitUntilSettled(cluster);
  const [replaced, other] = followersOf(cluster);
  const replace = (name: string, user: string) =>
    member('replace', name, '--endpoints', replaced.endpoint, '--user', `${user}:secret`);
  const [denied, unknown] = [await replace(other.name, 'ann'), await replace('m9', 'root')];
  assert.deepEqual([denied.code, unknown.code], [ExitCode.Error, ExitCode.Error]);
  assert.match(denied.error, /permission denied/);
  assert.match(unknown.error, /unknown member m9/);
  assert.equal((await replace(replaced.name, 'root')).code, 0);
  assert.deepEqual(
    [other, replaced].map(({ name }) => previousFiles(cluster.dataDir, name).length),
    [0, 1],
  );
  await assertIntact(cluster);
});

test('replace and recover reject wrong directories, members and flags, and change nothing', async t => {
  const dataDir = await stoppedCluster();
  const missing = join(dataDir, 'missing');
  damage(dataDir, 'm2');
  const cases: [code: string, ...args: string[]][] = [
    ['KVORUM_FILE_ACCESS', 'replace', 'm2', '--data-dir', missing],
    ['KVORUM_DATA_DIR_MISMATCH', 'recover', '--data-dir', newDirectory()],
    ['KVORUM_UNKNOWN_MEMBER', 'replace', 'm9', '--data-dir', dataDir],
    ['KVORUM_DATA_DIR_CORRUPT', 'recover', 'm2', '--data-dir', dataDir],
    ['KVORUM_CLUSTER_NOT_RUNNING', 'list', '--data-dir', dataDir],
    ['KVORUM_INVALID_OPTION', 'list', '--data-dir', dataDir, '--data-dir', missing],
    ['KVORUM_INVALID_OPTION', 'recover', '--endpoints', '127.0.0.1:1'],
  ];
  for (const [code, ...args] of cases) await assert.rejects(member(...args), { code }, args.join(' '));
  assert.equal((await member('replace', '--data-dir', dataDir)).code, ExitCode.BadArguments);
  assert.equal(existsSync(missing), false);
  await startTestCluster(t, { dataDir });
  await assert.rejects(member('recover', '--data-dir', dataDir), { code: 'KVORUM_DATA_DIR_IN_USE' });
  assert.deepEqual(previousFiles(dataDir, 'm2'), []);
});

test('recover rebuilds a damaged majority from the last intact member', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { dataDir });
  await cluster.client().put('k', 'v');
  await waitUntilSettled(cluster);
  await cluster.close();
  damage(dataDir, 'm2', 'm3');
  await member('recover', '--data-dir', dataDir);
  await assertIntact(await startTestCluster(t, { dataDir }));
});

test('add succeeds at once if the cluster does not start added members, and the advised restart starts it', async t => {
  const options = { members: 1, dataDir: newDirectory() };
  const cluster = await startTestCluster(t, { ...options, startAddedMembers: false });
  const { out, error } = await runSubcommand(memberCommand, 'add', '--data-dir', options.dataDir);
  assert.match(out, /^added [0-9a-f]+ {2}unstarted\n$/);
  assert.match(error, /--start-added-members\n.*no quorum/);
  await cluster.close();
  const restarted = await startTestCluster(t, { ...options, ...FAST_ELECTIONS });
  await eventually(() => restarted.members.length === 2);
});
