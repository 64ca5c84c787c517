/** The syncs with which a member is created. src/member/log/log-open.ts explains why they suffice. */
import assert from 'node:assert/strict';
import { join, relative, sep } from 'node:path';
import { test } from 'node:test';
import { applyConfChange, openMember } from '../../src/member/open.js';
import type { Files } from '../../src/member/store/files.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import type { MemberBoot } from '../../src/transport/control.js';
import { temporaryDirectory } from '../support/directory.js';
import { watchedDisk } from '../support/watched-disk.js';

test('a new member needs three full syncs until it has applied its initial entries', async t => {
  const root = temporaryDirectory(t);
  const steps: string[] = [];
  const record = (step: string, path: string) =>
    steps.push(`${step} ${relative(root, path).replaceAll(sep, '/') || '.'}`);
  const paths = new Map<number, string>();
  const real = lmdbDiskUnsynced.files;
  const files: Files = {
    ...real,
    open: (path, create) => {
      const handle = real.open(path, create);
      paths.set(handle, path);
      return handle;
    },
    datasync: (handle, mode = 'full') => record(mode, paths.get(handle)!),
    syncDirectory: (path, mode = 'full') => record(mode, path),
    rename: (from, to) => {
      record('rename to', to);
      real.rename(from, to);
    },
  };
  const disk = watchedDisk({ ...lmdbDiskUnsynced, files }, what => what !== 'files' && steps.push(`commit ${what}`));
  const initialMembers = [1, 2, 3].map(at => ({
    id: BigInt(at),
    name: `m${at}`,
    peerUrls: [`http://127.0.0.1:${at}`],
  }));
  const settings = { heartbeatIntervalMs: 100, electionTimeoutMs: 1_000, quotaBackendBytes: 0 };
  const boot = { clusterId: 1n, identity: initialMembers[0], initialMembers, settings, seed: 1, mayBootstrap: true };

  const member = openMember({ ...boot, directory: join(root, 'm1') } as unknown as MemberBoot, disk);
  for (const entry of member.raft.ready().committedEntries) applyConfChange(member, entry);
  await Promise.all([member.state.store.close(), member.log.abandon()]);

  assert.deepEqual([member.didBootstrap, member.state.store.appliedIndex], [true, 3]);
  assert.deepEqual(steps, [
    'batched m1/wal-0.new',
    'rename to m1/wal-0',
    'batched m1/wal-1.new',
    'rename to m1/wal-1',
    'batched m1/stamp.new',
    'batched m1/log',
    'batched m1',
    'batched .',
    'commit log',
    'rename to m1/stamp',
    'full m1',
    'batched m1/state-1',
    'batched m1',
    'commit state',
  ]);
});
