/** The command line of `kvorum snapshot save` and `restore`, its error messages, and `kvorum get --snapshot`. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { StartError } from '../../src/base/start-error.js';
import { ExitCode } from '../../src/cli/control/errors.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { samplePod, samplePodYaml } from '../kubernetes/values/samples.js';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';
import { get } from './get-snapshot-support.js';

const base = temporaryDirectory();
mkdirSync(join(base, 'kept', 'something'), { recursive: true });

const rejections: [args: string[], expected: RegExp][] = [
  [['save'], /snapshot save takes one file/],
  [['save', 'a.db', 'b.db'], /snapshot save takes one file/],
  [['save', 'a.db', '--endpoints', 'h:1,h:2'], /one selected node, not multiple \[h:1 h:2\]/],
  [['save', join(base, 'none', 'a.db'), '--endpoints', `unix://${join(base, 'none.sock')}`], /cannot write .*ENOENT/],
  [['save', join(base, 'a.db'), '--endpoints', 'no endpoint'], /cannot save .*not an endpoint/],
  [['save', join(base, 'a.db'), '--cacert', join(base, 'none')], /--cacert: cannot read .*none: ENOENT/],
  [['restore'], /snapshot restore takes one file/],
  [['restore', 'a.db', '--members', '0'], /--members must be an integer from 1 to 7, got 0/],
  [['restore', 'a.db', '--members', '8'], /got 8/],
  [['restore', 'a.db', '--members', 'x'], /got x/],
  [['restore', 'a.db', '--wal-dir', 'w'], /^unknown flag --wal-dir$/],
  [['restore', 'a.db', '--name', 'x'], /couldn't find local name "x" in the initial cluster configuration/],
  [['restore', 'a.db', '--initial-cluster', 'a'], /"a" is not NAME=URL/],
  [['restore', 'a.db', '--initial-cluster', '../a=http://h:1'], /is not NAME=URL/],
  [['restore', 'a.db', '--initial-cluster', 'lock=http://h:1'], /the name lock is reserved/],
  [['restore', 'a.db', '--initial-cluster', 'a=http://h:1,b=http://h:1'], /http:\/\/h:1 twice/],
  [['restore', 'a.db', '--initial-cluster', 'a=http://h:1', '--members', '3'], /names 1 members, but --members is 3/],
  [['restore', 'a.db', '--initial-advertise-peer-urls', 'http://h:1'], /requires --name/],
  [
    [
      'restore',
      'a.db',
      '--initial-cluster',
      'a=http://h:1',
      '--name',
      'a',
      '--initial-advertise-peer-urls',
      'http://h:2',
    ],
    /--initial-cluster has a=http:\/\/h:1 but missing from --initial-advertise-peer-urls=http:\/\/h:2/,
  ],
  [
    ['restore', 'a.db', '--name', 'm1', '--initial-advertise-peer-urls', 'http://127.0.0.1:12380,http://h:2'],
    /has http:\/\/h:2 but missing from --initial-cluster/,
  ],
  [['restore', 'a.db', '--bump-revision', '5'], /--mark-compacted required/],
  [['restore', 'a.db', '--bump-revision', '-5'], /ambiguous|integer/],
  [['restore', 'a.db', '--mark-compacted'], /--mark-compacted requires --bump-revision/],
  [['restore', join(base, 'none.db'), '--data-dir', join(base, 'data')], /none\.db: no such file or directory/],
  [['restore', join(base, 'none.db'), '--data-dir', join(base, 'kept')], /not empty or could not be read/],
  [['export', 'a.db'], /^unknown command snapshot export; there are save, status, check, restore; see/],
];

for (const [args, expected] of rejections) {
  test(`snapshot rejects ${args.join(' ').replaceAll(base, 'DIR')}`, async () => {
    await assert.rejects(runSubcommand(snapshotCommand, ...args), (error: Error) => {
      assert.ok(error instanceof StartError, error.stack);
      assert.match(error.message, expected);
      assert.ok(!error.message.includes('\n'), error.message);
      return true;
    });
    assert.deepEqual(
      readdirSync(base).filter(name => name !== 'kept'),
      [],
    );
  });
}

test('a saved snapshot is restored, and the cluster starts with the printed options', async t => {
  const source = await startTestCluster(t, { members: 1 });
  await source.client().put('k', 'v');
  const file = join(base, 'saved.db');
  const saved = await runSubcommand(snapshotCommand, 'save', file, '--endpoints', source.endpoints[0] as string);
  await source.close();
  const expected = `Snapshot saved at ${file}\nServer version 3.6.0\n`;
  assert.deepEqual([saved.code, saved.out, saved.error], [0, expected, '']);
  const dataDir = join(base, 'restored');
  const flags = ['--data-dir', dataDir, '--initial-cluster', 'a=http://h:1,b=http://h:2,a=http://h:3'];
  const restored = await runSubcommand(
    snapshotCommand,
    'restore',
    file,
    ...flags,
    '--name',
    'a',
    '--initial-cluster-token',
    'mine',
  );
  assert.equal(restored.code, 0);
  assert.equal(
    restored.out,
    `restored ${dataDir}: 2 members, revision 2, 1 records\n` +
      `start it with: kvorum --data-dir ${dataDir} --members 2 --initial-cluster-token mine\n`,
  );
  const cluster = await startTestCluster(t, { dataDir, members: 2, token: 'mine' });
  const list = await cluster.client().memberList();
  assert.deepEqual(list.map(({ name, peerUrls }) => [name, ...peerUrls].join(' ')).sort(), [
    'a http://h:1 http://h:3',
    'b http://h:2',
  ]);
  assert.equal((await cluster.client().get('k'))?.value, 'v');
  await cluster.close();
  assert.match(
    (await runSubcommand(snapshotCommand, 'restore', '--help')).out,
    /--bump-revision N .*--mark-compacted/s,
  );
  assert.ok(!existsSync(`${dataDir}.restoring`));
});

test('get --snapshot decodes objects, and reports an unusable file or flag in one line', async t => {
  const directory = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1 });
  const { revision } = await cluster.client().put('pod', samplePod('nginx'));
  const path = join(directory, 'snapshot.db');
  await runSubcommand(snapshotCommand, 'save', path, '--endpoints', cluster.endpoints.join());
  await cluster.close();
  assert.equal((await get('pod', '--snapshot', path, '-w', 'yaml')).out, `# pod\n${samplePodYaml('nginx', revision)}`);

  const bytes = readFileSync(path);
  const files = { changed: Buffer.from(bytes).fill(1, 9000, 9001), cut: bytes.subarray(0, 8192), text: 'text' };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  for (const name of [...Object.keys(files), 'missing', '.']) {
    const { code, out, error } = await get('pod', '--snapshot', join(directory, name));
    assert.deepEqual([code, out, error.split('\n').length], [ExitCode.Error, '', 2], name);
    assert.ok(error.includes(join(directory, name)), error);
  }
  assert.equal((await get('pod', '--snapshot', path, '--data-dir', directory)).code, ExitCode.BadArguments);
  assert.equal((await get('pod', '--snapshot=')).code, ExitCode.BadArguments);
  assert.equal((await get('pod', '--snapshot')).code, ExitCode.Error);
});

test("snapshot restore accepts a volume with the image's default.etcd only while that is empty", async t => {
  const [path, empty, used] = [join(temporaryDirectory(t), 'a.db'), temporaryDirectory(t), temporaryDirectory(t)];
  await (await startTestCluster(t, { members: 1 })).snapshot(path);
  mkdirSync(join(empty, 'default.etcd'));
  mkdirSync(join(used, 'default.etcd', 'member'), { recursive: true });
  const restore = (dataDir: string) => runSubcommand(snapshotCommand, 'restore', path, `--data-dir=${dataDir}`);
  assert.equal((await restore(empty)).code, 0);
  await assert.rejects(restore(used), { code: 'KVORUM_DATA_DIR_MISMATCH' });
});
