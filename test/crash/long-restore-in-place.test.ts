/** Restores and imports inside an existing data directory: killed before every file change, and on a mount point. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type ClusterOptions, startCluster } from 'kvorum';
import { withTestDefaults } from '../support/cluster.js';
import { KVORUM, readOutput, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { treeOf, writeEtcdRestore } from '../support/etcd-restore.js';
import { requireMounts } from '../support/peers.js';
import { READY_MESSAGE } from '../support/server.js';

const root = temporaryDirectory();
const snapshot = join(root, 'snapshot.db');
const source = await startCluster({ members: 1, logLevel: 'silent' });
after(() => source.close());
await source.client().put('key', 'saved');
await source.snapshot(snapshot);
const from = source.endpoints[0] as string;
const preload = new URL('kill-at-file-call.js', import.meta.url).href;

/** Runs kvorum until the given file call kills it. Returns false if it has finished or is ready before that. */
async function isKilledAt(call: number, args: readonly string[]): Promise<boolean> {
  const env = { KILL_AT_CALL: String(call) };
  const command = startCommand(undefined, process.execPath, ['--import', preload, KVORUM, ...args], { env });
  command.waitForLine(READY_MESSAGE).then(
    () => command.kill('SIGTERM'),
    // A killed process and a restore exit without that line.
    () => {},
  );
  const { code, signal, stderr } = await command.waitForExit();
  assert.ok(code === 0 || signal === 'SIGKILL', stderr);
  return signal === 'SIGKILL';
}

async function checkData(options: ClusterOptions, entries: readonly string[]): Promise<void> {
  await using cluster = await startCluster(withTestDefaults({ ...options, members: 2, logLevel: 'silent' }));
  for (const member of cluster.members) assert.equal((await cluster.client({ member }).get('key'))?.value, 'saved');
  // The copy is optional, and is published after cluster.json.
  const names = readdirSync(cluster.dataDir).filter(
    name => !['cluster.json.copy', 'kvorum-running.json'].includes(name),
  );
  assert.deepEqual(names.sort(), ['cluster.json', 'lock', ...entries].sort());
}

test("an import that is killed at any step is completed by the next start, and keeps etcd's files", async () => {
  let partlyPublished = 0;
  for (let call = 1, isKilled = true; isKilled; call++) {
    const dataDir = join(root, `import-${call}`);
    writeEtcdRestore(snapshot, dataDir);
    const etcdFiles = treeOf(join(dataDir, 'member'));
    isKilled = await isKilledAt(call, ['--data-dir', dataDir, '--members', '2', '--port', '0']);
    if (existsSync(join(dataDir, 'infra0')) && !existsSync(join(dataDir, 'cluster.json'))) {
      partlyPublished += 1;
      // The rollback is killed, too.
      assert.ok(await isKilledAt(2, ['--data-dir', dataDir, '--members', '2', '--port', '0']));
    }
    await checkData({ dataDir }, ['infra0', 'm2', 'member']);
    assert.deepEqual(treeOf(join(dataDir, 'member')), etcdFiles);
  }
  assert.equal(partlyPublished, 2);
});

for (const [name, args, retry] of [
  ['--from', ['--port', '0', '--from', from], { from }],
  ['snapshot restore', ['snapshot', 'restore', snapshot], { fromSnapshot: snapshot }],
] as const) {
  test(`${name} that is killed at any step leaves a complete cluster or none, and can be repeated`, async () => {
    let interrupted = 0;
    for (let call = 1, isKilled = true; isKilled; call++) {
      const dataDir = join(root, `${name}-${call}`);
      mkdirSync(join(dataDir, 'lost+found'), { recursive: true });
      isKilled = await isKilledAt(call, [...args, '--data-dir', dataDir, '--members', '2']);
      const isPublished = existsSync(join(dataDir, 'cluster.json'));
      if (!isPublished && readdirSync(dataDir).some(entry => entry.startsWith('.'))) {
        interrupted += 1;
        await assert.rejects(startCluster({ dataDir, members: 2 }), { code: 'KVORUM_DATA_DIR_MISMATCH' });
      }
      await checkData({ dataDir, ...(isPublished ? {} : retry) }, ['lost+found', 'm1', 'm2']);
    }
    assert.ok(interrupted >= 5, `${interrupted} restores were interrupted`);
  });
}

test('snapshot restore and --from work on a mount point whose parent is read-only', async t => {
  if (!requireMounts(t)) return;
  const parent = join(root, 'read-only');
  mkdirSync(parent);
  const script = `set -e
    mount -t tmpfs none "$0"; mkdir "$0/a" "$0/b"; mount -o remount,ro "$0"
    for volume in "$0/a" "$0/b"; do mount -t tmpfs none "$volume"; mkdir "$volume/lost+found"; done
    "$1" "$2" snapshot restore "$3" --data-dir "$0/a" >/dev/null
    "$1" "$2" exec --data-dir "$0/a" -- "$1" "$2" get key --print-value-only
    "$1" "$2" exec --data-dir "$0/b" --from "$4" -- "$1" "$2" get key --print-value-only`;
  const args = ['-m', 'sh', '-c', script, parent, process.execPath, KVORUM, snapshot, from];
  assert.equal(await readOutput('unshare', args), 'saved\nsaved\n');
});
