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
import { requireMounts, requirePeer } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

const program = fileURLToPath(new URL('full-disk.js', import.meta.url));
const LEAVE_100_MB = 'fallocate -l $(($(stat -f -c "%a * %S" "$0") - 100000000)) "$0/used"';
const MOUNTS = {
  tmpfs: 'mount -t tmpfs -o size=64m none "$0"',
  'larger tmpfs': 'mount -t tmpfs -o size=200m none "$0"',
  ext4: mountImage('200m', 'mkfs.ext4 -q -m0'),
  btrfs: `${mountImage('300m', 'mkfs.btrfs -q')} && ${LEAVE_100_MB}`,
  // As in a container. The type of the file system is that of overlayfs.
  'overlayfs over btrfs': [
    mountImage('300m', 'mkfs.btrfs -q'),
    LEAVE_100_MB,
    'mkdir "$0/lower" "$0/upper" "$0/work"',
    'mount -t overlay -o "lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work" none "$0"',
  ].join(' && '),
  // The free space is ample, and says nothing about the quota.
  'btrfs with a quota': [
    mountImage('4g', 'mkfs.btrfs -q'),
    'btrfs quota enable "$0" && btrfs qgroup limit 100m "$0"',
    'export IS_BTRFS_QUOTA=1',
  ].join(' && '),
  // Like a user's quota, which few kernels of CI machines support: 1.2 GiB are free, but reserved for another user.
  'ext4 with reserved blocks': [
    mountImage('2600m', 'mkfs.ext4 -q -m50', 'loop,resuid=1,resgid=1'),
    LEAVE_100_MB,
    'RUN="setpriv --bounding-set -sys_resource"',
  ].join(' && '),
};

function mountImage(size: string, format: string, options = 'loop'): string {
  return `truncate -s ${size} "$0.image" && ${format} "$0.image" >/dev/null && mount -o ${options} "$0.image" "$0"`;
}

/** Runs a scenario of full-disk.ts; temporary directories are on the small disk, too. */
async function onSmallDisk(t: TestContext, kind: keyof typeof MOUNTS, scenario: string, other = ''): Promise<void> {
  if (!requireMounts(t) || (kind.includes('btrfs') && !requirePeer(t, 'mkfs.btrfs'))) return;
  // The image of a disk is a sibling of the mount point.
  const directory = join(temporaryDirectory(t), 'disk');
  mkdirSync(directory);
  const script = `RUN= && ${MOUNTS[kind]} && export TMPDIR="$0" && exec $RUN "$1" "$2" "$3" "$0" "$4"`;
  const args = ['-m', 'sh', '-c', script, directory, process.execPath, program, scenario, other];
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

for (const kind of ['btrfs', 'btrfs with a quota', 'ext4 with reserved blocks'] as const) {
  test(`on ${kind}, a cluster rejects writes and serves reads while another program has used up the space`, async t => {
    await onSmallDisk(t, kind, 'sudden');
  });

  test(`on ${kind}, a cluster rejects writes and serves reads after it has used up the space itself`, async t => {
    await onSmallDisk(t, kind, 'gradual');
  });
}

test('on overlayfs over btrfs, a cluster rejects writes and serves reads while the space is used up', async t => {
  await onSmallDisk(t, 'overlayfs over btrfs', 'sudden');
});

test('a start on a used-up quota reports the lack of space', async t => {
  await onSmallDisk(t, 'btrfs with a quota', 'quota');
});

test('a backup that is saved while the data disk is full is removed by the retention after a restart', async t => {
  await onSmallDisk(t, 'tmpfs', 'backups', temporaryDirectory(t));
});
