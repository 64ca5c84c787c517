/** Restores inside an existing data directory: killed before a file change, and on a mount point. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { startCluster } from 'kvorum';
import { KVORUM, readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireMounts } from '../support/peers.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { checkData, isKilledAt } from './killed-restore.js';

const root = temporaryDirectory();
const snapshot = join(root, 'snapshot.db');
const source = await startCluster({ members: 1, logLevel: 'silent' });
after(() => source.close());
await source.client().put('key', 'saved');
await source.snapshot(snapshot);
const from = source.endpoints[0] as string;

/** The seed decides the first call that is killed, so the soak covers every call. */
const CALLS_BETWEEN_KILLS = 3;

for (const [name, args, retry] of [
  ['--from', ['--port', '0', '--from', from], { from }],
  ['snapshot restore', ['snapshot', 'restore', snapshot], { fromSnapshot: snapshot }],
] as const) {
  test(`${name} that is killed at any step leaves a complete cluster or none, and can be repeated`, async t => {
    const events = requireEvents(t, ['interrupted restores']);
    for (let call = 1 + (singleSeed(t) % CALLS_BETWEEN_KILLS), isKilled = true; isKilled; call += CALLS_BETWEEN_KILLS) {
      const dataDir = join(root, `${name}-${call}`);
      mkdirSync(join(dataDir, 'lost+found'), { recursive: true });
      isKilled = await isKilledAt(call, [...args, '--data-dir', dataDir, '--members', '2']);
      const isPublished = existsSync(join(dataDir, 'cluster.json'));
      if (!isPublished && readdirSync(dataDir).some(entry => entry.startsWith('.'))) {
        events.count('interrupted restores');
        await assert.rejects(startCluster({ dataDir, members: 2 }), { code: 'KVORUM_DATA_DIR_MISMATCH' });
      }
      await checkData({ dataDir, ...(isPublished ? {} : retry) }, ['lost+found', 'm1', 'm2']);
    }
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
