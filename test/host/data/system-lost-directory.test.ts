/** A cluster whose data directory is deleted, moved or replaced stops, and changes nothing at that path. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Cluster } from 'kvorum';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { KVORUM, KVORUM_ETCD } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { READY_MESSAGE, startServer } from '../../support/server.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually, withDeadline } from '../../support/wait.js';

const remove = (path: string): void => rmSync(path, { recursive: true });

/** The time of a folder's last change also reveals a file that existed only briefly. */
function describeTree(path: string): string[] {
  const names = existsSync(path) ? ['.', ...readdirSync(path, { recursive: true, encoding: 'utf8' })] : [];
  return names.sort().map(name => `${name} ${statSync(join(path, name), { bigint: true }).ctimeNs}`);
}

function replaceWithCopy(path: string): void {
  renameSync(path, `${path}.moved`);
  cpSync(`${path}.moved`, path, { recursive: true });
}

const LOSSES: Readonly<Record<string, (path: string) => void>> = {
  deleted: remove,
  moved: path => renameSync(path, `${path}.moved`),
  emptied(path) {
    for (const name of readdirSync(path)) remove(join(path, name));
  },
  'replaced by its copy': replaceWithCopy,
  'replaced by a file'(path) {
    remove(path);
    writeFileSync(path, '');
  },
};

/** The operations that change files by their path. */
const OPERATIONS: Readonly<Record<string, (cluster: Cluster) => Promise<unknown>>> = {
  close: cluster => cluster.close(),
  defragment: cluster => cluster.client().defragment(),
  'a restart': cluster =>
    cluster
      .member('m1')
      .stop()
      .then(() => cluster.member('m1').start()),
  'a snapshot': cluster => cluster.client().snapshot()[Symbol.asyncIterator]().next(),
  addMember: cluster => cluster.addMember({ learner: true }),
  removeMember: cluster => cluster.removeMember(followerOf(cluster)),
  replaceMember: cluster => cluster.replaceMember(followerOf(cluster)),
};

describe('a lost data directory', needsPosix('deletes open files'), () => {
  for (const [name, lose] of Object.entries(LOSSES)) {
    test(`an idle cluster closes itself and says why when its directory is ${name}`, async t => {
      const dataDir = join(temporaryDirectory(t), 'data');
      const cluster = await startTestCluster(t, { dataDir, members: 1 });
      lose(dataDir);
      await eventually(() => cluster.closed);
      const { cause } = await cluster
        .client()
        .put('key', 'lost')
        .catch(error => error);
      assert.equal(cause.code, 'KVORUM_DATA_DIR_LOST');
      assert.equal(cluster.member('m1').damage, cause.message);
      await assert.rejects(cluster.member('m1').start(), { code: cause.code });
      await cluster.close();
      await assert.rejects(fetch(`${cluster.endpoints[0]}/health`));
      assert.equal(existsSync(dataDir), !['deleted', 'moved'].includes(name));
    });
  }

  for (const [name, operate] of Object.entries(OPERATIONS)) {
    test(`${name} right after the directory was replaced changes nothing at its path`, async t => {
      const dataDir = join(temporaryDirectory(t), 'data');
      const cluster = await startTestCluster(t, { dataDir, strictReconfigCheck: false });
      replaceWithCopy(dataDir);
      const before = describeTree(dataDir);
      await withDeadline(Promise.allSettled([operate(cluster)]), name);
      await withDeadline(cluster.close(), 'close');
      assert.deepEqual(describeTree(dataDir), before);
    });
  }

  for (const threads of ['each', 'one'] as const) {
    test(`a directory that is moved under load has every acknowledged write, with threads: ${threads}`, async t => {
      const root = temporaryDirectory(t);
      const cluster = await startTestCluster(t, { dataDir: join(root, 'old'), threads });
      const client = cluster.client();
      let { revision } = await client.put('key', 'value');
      renameSync(join(root, 'old'), join(root, 'new'));
      const write = async () => {
        for (;;) ({ revision } = await client.put('key', 'value'));
      };
      await withDeadline(assert.rejects(write), 'a write to fail');
      await cluster.close();
      const moved = await startTestCluster(t, { dataDir: join(root, 'new'), threads });
      assert.ok((await moved.client().put('key', 'value')).revision > revision);
    });
  }

  test('a member whose folder is deleted stays down until it is replaced, and the others continue', async t => {
    const dataDir = temporaryDirectory(t);
    const cluster = await startTestCluster(t, { dataDir });
    const member = followerOf(cluster);
    remove(join(dataDir, member.name));
    await eventually(() => member.damage);
    await cluster.client().put('key', 'kept');
    assert.deepEqual([member.running, existsSync(join(dataDir, member.name))], [false, false]);
    await cluster.replaceMember(member);
    assert.equal((await cluster.client({ member }).get('key'))?.value, 'kept');
  });

  test('a start fails, and does not create its directory again, if that is deleted after it was locked', async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    const starting = startTestCluster(t, { dataDir, tls: true });
    // The start needs many more rounds of the event loop than this poll.
    for (const deadline = AbortSignal.timeout(HANG_TIMEOUT_MS); !existsSync(join(dataDir, 'lock')); )
      await setImmediate(undefined, { signal: deadline });
    remove(dataDir);
    await assert.rejects(starting, { code: 'KVORUM_DATA_DIR_LOST' });
    assert.equal(existsSync(dataDir), false);
  });

  test('a temporary cluster outlives a permanent one when both directories are deleted', async t => {
    const temporary = await startTestCluster(t, { members: 1 });
    remove(temporary.dataDir);
    const permanent = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t) });
    remove(permanent.dataDir);
    await eventually(() => permanent.closed);
    assert.equal((await temporary.client().put('key', 'value')).revision, 2);
  });

  for (const [name, program] of Object.entries({ kvorum: KVORUM, 'kvorum-etcd': KVORUM_ETCD })) {
    test(`${name} logs the loss of its directory and exits with code 1`, async t => {
      const cwd = temporaryDirectory(t);
      const args = [program, '--members=1', '--port=0', '--data-dir=data'];
      const server = await startServer(t, process.execPath, args, READY_MESSAGE, { cwd });
      // Unlike a deletion, a rename is atomic for the other process.
      renameSync(join(cwd, 'data'), join(cwd, 'moved'));
      const { code, stderr } = await server.waitForExit();
      assert.match(stderr, /"level":"error".*data directory data /);
      assert.deepEqual([code, readdirSync(cwd)], [1, ['moved']]);
    });
  }
});
