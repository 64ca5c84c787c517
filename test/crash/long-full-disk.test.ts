/**
 * A full or nearly full disk must never stop the process or a member. etcd exits in this situation ("failed to save
 * Raft hard state and entries"). Each test mounts a small disk in a private mount namespace.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireMounts } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

const program = fileURLToPath(new URL('full-disk.js', import.meta.url));
const MOUNTS = {
  tmpfs: 'mount -t tmpfs -o size=64m none "$0"',
  'larger tmpfs': 'mount -t tmpfs -o size=200m none "$0"',
  ext4: 'truncate -s 200m "$0.image" && mkfs.ext4 -q -m0 "$0.image" && mount -o loop "$0.image" "$0"',
};

/** Runs a scenario of full-disk.ts; temporary directories are on the small disk, too. */
async function onSmallDisk(t: TestContext, kind: keyof typeof MOUNTS, scenario: string): Promise<void> {
  if (!requireMounts(t)) return;
  // The image of an ext4 disk is a sibling of the mount point.
  const directory = join(temporaryDirectory(t), 'disk');
  mkdirSync(directory);
  const script = `${MOUNTS[kind]} && export TMPDIR="$0" && exec "$1" "$2" "$3" "$0"`;
  const args = ['-m', 'sh', '-c', script, directory, process.execPath, program, scenario];
  const run = await runCommand('unshare', args, { timeoutMs: SLOW_STEP_TIMEOUT_MS });
  assert.ok(run.code === 0 && run.stdout === 'done\n', `${run.signal ?? run.code}\n${run.stdout}\n${run.stderr}`);
  assert.doesNotMatch(run.stderr, /"deaths"/, 'no member may crash');
}

test('startCluster on a nearly full disk rejects with a one-line error, repeatably', async t => {
  await onSmallDisk(t, 'tmpfs', 'start');
});

test('a cluster on a full disk rejects writes and serves reads until space is freed', async t => {
  await onSmallDisk(t, 'tmpfs', 'serve');
});

test('the log and Status report low disk space until space is freed', async t => {
  await onSmallDisk(t, 'tmpfs', 'nearly');
});

test('concurrent large puts that fill the disk crash no member', async t => {
  await onSmallDisk(t, 'larger tmpfs', 'large');
});

test('a format migration without enough disk space is rejected and changes no file', async t => {
  await onSmallDisk(t, 'tmpfs', 'migrate');
});

test('no acknowledged write is lost when a tmpfs fills up under load', async t => {
  await onSmallDisk(t, 'larger tmpfs', 'load');
});

test('no acknowledged write is lost when an ext4 disk fills up under load', async t => {
  await onSmallDisk(t, 'ext4', 'load');
});
