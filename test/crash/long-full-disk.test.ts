/**
 * A disk that is full, or nearly, or becomes it: never the end of the process, nor of a member. Each test has a small
 * disk of its own, which goes with the process that mounted it. A real etcd ends there ("failed to save Raft hard state
 * and entries").
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { requireMounts } from '../support/peers.js';

const program = fileURLToPath(new URL('full-disk.js', import.meta.url));
const mounts = {
  tmpfs: 'mount -t tmpfs -o size=64m none "$0"',
  'larger tmpfs': 'mount -t tmpfs -o size=200m none "$0"',
  ext4: 'truncate -s 200m "$0.image" && mkfs.ext4 -q -m0 "$0.image" && mount -o loop "$0.image" "$0"',
};

/** Runs a scenario of full-disk.ts; temporary directories are on the small disk, too. */
async function onSmallDisk(t: TestContext, kind: keyof typeof mounts, scenario: string): Promise<void> {
  if (!requireMounts(t)) return;
  const directory = await mkdtemp(join(tmpdir(), 'kvorum-small-disk-'));
  t.after(async () => {
    await rm(directory, { recursive: true, force: true });
    await rm(`${directory}.image`, { force: true });
  });
  const script = `${mounts[kind]} && export TMPDIR="$0" && exec "$1" "$2" "$3" "$0"`;
  const args = ['-m', 'sh', '-c', script, directory, process.execPath, program, scenario];
  const run = await new Promise<{ failure: Error | null; stdout: string; stderr: string }>(resolve => {
    execFile('unshare', args, (failure, stdout, stderr) => resolve({ failure, stdout, stderr }));
  });
  assert.ok(run.failure === null && run.stdout === 'done\n', `${run.failure?.message}\n${run.stdout}\n${run.stderr}`);
  assert.doesNotMatch(run.stderr, /"deaths"/, 'no member ends');
}

test('a start on a disk with next to no room rejects with one line, again and again', async t => {
  await onSmallDisk(t, 'tmpfs', 'start');
});

test('on a full disk writes are refused and reads answered, until there is room', async t => {
  await onSmallDisk(t, 'tmpfs', 'serve');
});

test('with room for small writes only, log and Status say so until there is more', async t => {
  await onSmallDisk(t, 'tmpfs', 'nearly');
});

test('large values at once, until there is no room for more, stop no member', async t => {
  await onSmallDisk(t, 'larger tmpfs', 'large');
});

test('data of an older format is refused untouched where the disk has no room for both', async t => {
  await onSmallDisk(t, 'tmpfs', 'migrate');
});

test('a disk that fills up at any moment of many writes: nothing acknowledged is lost', async t => {
  await onSmallDisk(t, 'larger tmpfs', 'load');
});

test('the same on a file system that journals', async t => {
  await onSmallDisk(t, 'ext4', 'load');
});
