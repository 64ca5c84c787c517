/** Fixtures with a real etcd: fill it with varied history, save a snapshot, and restore a server from a file. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { type EtcdBinaries, type EtcdVersion, requireEtcd, startEtcd } from '../support/etcd.js';
import { startServer } from '../support/server.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

/** Runs etcdctl and resolves with its output. */
export function runEtcdctl(binaries: EtcdBinaries, args: readonly string[], input?: string): Promise<string> {
  return readOutput(binaries.control, [...ETCDCTL_TIMEOUT_FLAGS, ...args], { input });
}

/** Writes versions, deletions, a compaction, transactions, leases, users, roles and large values. */
async function fill(binaries: EtcdBinaries, endpoint: string): Promise<void> {
  const etcdctl = (args: readonly string[], input?: string) =>
    runEtcdctl(binaries, ['--endpoints', endpoint, ...args], input);
  for (let part = 0; part < 12; part += 1) {
    const puts = Array.from(
      { length: 100 },
      (_, at) => `put k${(part * 37 + at) % 400} "value ${part} ${'x'.repeat(at)}"`,
    );
    await etcdctl(['txn'], `\n${puts.join('\n')}\n\n\n`);
  }
  await etcdctl(['del', 'k1', 'k2']);
  await etcdctl(['compaction', '6']);
  await etcdctl(['del', '--prefix', 'k39']);
  await etcdctl(['put', 'long', 'l'.repeat(100_000)]);
  // In kvorum's files, these values share leaves of several pages.
  const objects = Array.from({ length: 40 }, (_, at) => `put object${at} ${'o'.repeat(2_050 + at)}`);
  await etcdctl(['txn'], `\n${objects.join('\n')}\n\n\n`);
  await etcdctl(['put', 'empty', '']);
  const granted = await etcdctl(['lease', 'grant', '10000']);
  await etcdctl(['put', '--lease', /lease (\w+)/.exec(granted)?.[1] as string, 'leased', 'value']);
  await etcdctl(['user', 'add', 'someone:password']);
  await etcdctl(['role', 'add', 'reader']);
  await etcdctl(['role', 'grant-permission', 'reader', 'read', 'k', 'l']);
  await etcdctl(['user', 'grant-role', 'someone', 'reader']);
}

export interface SnapshotFixture {
  readonly binaries: EtcdBinaries;
  readonly directory: string;
  /** The path of the filled server's snapshot. `hashKv` and `values` are what that server reported. */
  readonly snapshot: string;
  /** Hash, compact revision, revision. */
  readonly hashKv: string;
  readonly values: string;
}

/**
 * Fills a server of this release and saves its snapshot. Skips the test and returns undefined if it is not installed.
 */
export async function createSnapshotFixture(
  t: TestContext,
  release: EtcdVersion,
): Promise<SnapshotFixture | undefined> {
  const binaries = await requireEtcd(t, release);
  if (binaries === undefined) return undefined;
  const directory = temporaryDirectory(t);
  const cluster = await startEtcd({ members: 1, version: release, parentDirectory: directory });
  try {
    const endpoint = cluster.endpoints[0] as string;
    await fill(binaries, endpoint);
    const snapshot = join(directory, 'snapshot.db');
    await runEtcdctl(binaries, ['--endpoints', endpoint, 'snapshot', 'save', snapshot]);
    return { binaries, directory, snapshot, ...(await readContent(binaries, endpoint)) };
  } finally {
    await cluster.stop();
  }
}

async function readContent(binaries: EtcdBinaries, endpoint: string): Promise<{ hashKv: string; values: string }> {
  const etcdctl = (...args: string[]) => runEtcdctl(binaries, ['--endpoints', endpoint, ...args]);
  const hash = JSON.parse((await etcdctl('endpoint', 'hashkv', '-w', 'json')).replace(/:(\d{16,})/g, ':"$1"'));
  const { HashKV } = hash[0];
  const values = [
    await etcdctl('get', '--prefix', '', '-w', 'fields'),
    await etcdctl('lease', 'list'),
    await etcdctl('user', 'get', 'someone'),
    await etcdctl('role', 'get', 'reader'),
  ];
  const hashKv = JSON.stringify([HashKV.hash, HashKV.compact_revision, HashKV.header.revision]);
  // A restore creates a new cluster, which has different ids and a different Raft term.
  return { hashKv, values: values.join('\n').replace(/^"(ClusterID|MemberID|RaftTerm)" : .*$/gm, '') };
}

/** Restores a file with etcdutl, starts etcd on it, reads its content, and checks that it can write and defragment. */
export async function restoreAndRead(t: TestContext, fixture: SnapshotFixture, file: string) {
  const { endpoint, database, end } = await restoreAndServe(t, fixture, file);
  const content = await readContent(fixture.binaries, endpoint);
  await runEtcdctl(fixture.binaries, ['--endpoints', endpoint, 'put', 'after', 'the restore']);
  await runEtcdctl(fixture.binaries, ['--endpoints', endpoint, 'defrag']);
  return { ...content, database, end };
}

/** Restores a file with etcdutl and starts etcd on it. */
export async function restoreAndServe(
  t: TestContext,
  { binaries, directory }: Pick<SnapshotFixture, 'binaries' | 'directory'>,
  file: string,
) {
  const data = join(directory, `restored-${Math.trunc(performance.now())}`);
  const [clientPort, peerPort] = await freePorts(2);
  const peer = `http://127.0.0.1:${peerPort}`;
  const client = `http://127.0.0.1:${clientPort}`;
  const names = ['--name', 'm1', '--initial-cluster', `m1=${peer}`, '--initial-advertise-peer-urls', peer];
  await readOutput(binaries.utility, ['snapshot', 'restore', file, '--data-dir', data, ...names]);
  const urls = ['--listen-client-urls', client, '--advertise-client-urls', client, '--listen-peer-urls', peer];
  const flags = ['--data-dir', data, '--logger', 'zap', ...names, ...urls];
  const server = await startServer(t, binaries.server, flags, 'serving client traffic insecurely');
  return {
    endpoint: `127.0.0.1:${clientPort}`,
    database: join(data, 'member', 'snap', 'db'),
    end: () => server.stop(),
  };
}
