/**
 * Moves data of any size from kvorum through a snapshot to a real etcd and back, and compares it at every stage.
 *
 *     kvorum (filled) --etcdctl snapshot save--> etcdutl snapshot restore --> etcd
 *     etcd --etcdctl snapshot save--> kvorum snapshot restore --> kvorum
 *
 * It compares every key with its value, lease and revisions; the leases; an old revision that is still readable; one
 * that is compacted; and HashKV at the same revision. The duration of HashKV is logged, because etcdctl's default
 * timeout is five seconds. The peak memory of each process is measured as RssAnon, because the kernel can drop mapped
 * file pages.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type EtcdClient } from 'kvorum';
import type { LeaseGrant } from '../../src/client/lease/lease.js';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM, type RunningCommand, startCommand } from '../support/command.js';
import type { EtcdBinaries } from '../support/etcd.js';
import { startKvorumServer, startServer } from '../support/server.js';
import { ETCDCTL_TIMEOUT_FLAGS, SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

interface RoundTrip {
  readonly binaries: EtcdBinaries;
  readonly directory: string;
  readonly keys: number;
  readonly valueBytes: number;
  /** Receives progress messages, one line each. */
  readonly log: (line: string) => void;
}

interface Server {
  readonly endpoint: string;
  readonly client: EtcdClient;
  end(): Promise<void>;
}

/** The timeout of a step. Manual runs move gigabytes. */
const STEP_OPTIONS = { timeoutMs: SLOW_STEP_TIMEOUT_MS };
const WRITERS = 8;
const BATCH_KEYS = 100;
const PAGE_KEYS = 1_000;
const SAMPLE_INTERVAL_MS = 50;
const LEASE_INTERVAL = 100;
const QUOTA_FLAGS = ['--quota-backend-bytes', String(16 * 2 ** 30)];

/** Runs the round trip. Rejects at the first difference. */
export async function runRoundTrip(trip: RoundTrip): Promise<void> {
  const { log } = trip;
  const first = await startKvorum(trip, 'kvorum', join(trip.directory, 'data-1'), 1);
  await timed(log, 'fill', () => fill(first.client, trip));
  const origin = await readContent(first, trip);
  log(`content: ${JSON.stringify(origin)}`);
  const fromKvorum = join(trip.directory, 'from-kvorum.db');
  await run(trip, 'etcdctl save from kvorum', trip.binaries.control, [
    '--endpoints',
    first.endpoint,
    ...ETCDCTL_TIMEOUT_FLAGS,
    'snapshot',
    'save',
    fromKvorum,
  ]);
  await first.end();
  log(`file: ${megabytes(statSync(fromKvorum).size)}`);

  const second = await restoreEtcd(trip, fromKvorum);
  assert.deepEqual(await readContent(second, trip), origin, 'etcd serves what kvorum did');
  const late = await second.client.put('late', 'written to etcd');
  const grown = await readContent(second, trip);
  assert.equal(grown.revision, late.revision);
  const fromEtcd = join(trip.directory, 'from-etcd.db');
  await run(trip, 'etcdctl save from etcd', trip.binaries.control, [
    '--endpoints',
    second.endpoint,
    ...ETCDCTL_TIMEOUT_FLAGS,
    'snapshot',
    'save',
    fromEtcd,
  ]);
  await second.end();

  const data = join(trip.directory, 'data-2');
  const progress = await run(trip, 'kvorum restore', process.execPath, [
    KVORUM,
    'snapshot',
    'restore',
    fromEtcd,
    '--data-dir',
    data,
    '--members',
    '1',
  ]);
  const progressLines = progress.filter(line => line.includes(' % of '));
  log(`progress of the restore: ${progressLines.length} lines, the last: ${progressLines.at(-1) ?? 'none'}`);
  const third = await startKvorum(trip, 'kvorum restored', data, 1);
  assert.deepEqual(await readContent(third, trip), grown, 'kvorum serves what etcd did');
  await third.client.put('later', 'written to kvorum');
  await third.end();
}

/** Writes the keys in batches, some with leases, then overwrites and deletes a few, and compacts. */
async function fill(client: EtcdClient, { keys, valueBytes }: RoundTrip): Promise<void> {
  const leases = await Promise.all(Array.from({ length: 10 }, () => client.leaseGrant({ ttlSeconds: 100_000 })));
  let next = 0;
  const writer = async (): Promise<void> => {
    for (let from = next; from < keys; from = next) {
      next += BATCH_KEYS;
      const length = Math.min(BATCH_KEYS, keys - from);
      await client.txn({ success: Array.from({ length }, (_, more) => createPut(from + more, valueBytes, leases)) });
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writer));
  for (let at = 0; at < keys; at += Math.ceil(keys / 50)) await client.put(keyOf(at), `again ${at}`);
  const { revision } = await client.delete({ prefix: keyOf(1).slice(0, -1) });
  await client.put('after', 'the deletion');
  await client.compact(revision - 20, { physical: true });
}

/** Returns the put for key `at`. Every hundredth key is attached to one of the leases. */
function createPut(at: number, bytes: number, leases: readonly LeaseGrant[]) {
  const value = `${at} `.padEnd(bytes, String.fromCharCode(97 + (at % 26)));
  const put = { put: keyOf(at), value };
  return at % LEASE_INTERVAL === 0 ? { ...put, lease: leases[(at / LEASE_INTERVAL) % leases.length]! } : put;
}

function keyOf(at: number): string {
  return `/registry/things/${String(at).padStart(9, '0')}`;
}

/** Returns a comparable summary of a server's content. */
async function readContent(served: Server, trip: RoundTrip) {
  const { client, endpoint } = served;
  const [newest, older] = await timed(trip.log, 'read all, twice', async () => {
    const { revision } = await client.getAll('nothing');
    return [await digestAt(client, revision), await digestAt(client, revision - 10)] as const;
  });
  await assert.rejects(client.getAll('after', { revision: newest.revision - 40 }), /compacted/);
  const leases = (await client.leases()).map(String).sort();
  const attached = await client.leaseTimeToLive(BigInt(leases[0]!), { keys: true });
  const hash = await timed(trip.log, 'etcdctl endpoint hashkv', async () => {
    const lines = await run(trip, 'etcdctl hashkv', trip.binaries.control, [
      '--endpoints',
      endpoint,
      ...ETCDCTL_TIMEOUT_FLAGS,
      'endpoint',
      'hashkv',
      '-w',
      'json',
    ]);
    const [{ HashKV }] = JSON.parse(lines.join('').replace(/:(\d{16,})/g, ':"$1"'));
    return [HashKV.hash, HashKV.compact_revision, HashKV.header.revision];
  });
  return { revision: newest.revision, newest, older, leases, attached: attached?.keys?.length, hash };
}

/** Returns a digest of all keys, values and metadata at a revision. */
async function digestAt(client: EtcdClient, revision: number) {
  const hash = createHash('sha256');
  let keys = 0;
  for (let from = ''; ; ) {
    const { kvs, more } = await client.getAll({ from }, { revision, limit: PAGE_KEYS });
    for (const { keyBytes, valueBytes, createRevision, modRevision, version, lease } of kvs) {
      hash.update(keyBytes).update(valueBytes).update(`${createRevision} ${modRevision} ${version} ${lease}`);
    }
    keys += kvs.length;
    if (!more) return { revision, keys, digest: hash.digest('hex') };
    from = `${kvs.at(-1)!.key}\0`;
  }
}

async function startKvorum(trip: RoundTrip, name: string, data: string, members: number): Promise<Server> {
  const urls = Array.from({ length: members }, () => 'http://127.0.0.1:0').join(',');
  const flags = ['--data-dir', data, '--listen-client-urls', urls, ...QUOTA_FLAGS];
  const { command, endpoints } = await timed(trip.log, `${name} starts`, () =>
    startKvorumServer(undefined, flags, STEP_OPTIONS),
  );
  return connectAndMonitor(trip, name, command, new URL(endpoints[0]!).host);
}

/** Restores a file with etcdctl and starts etcd on it. */
async function restoreEtcd(trip: RoundTrip, file: string): Promise<Server> {
  const { binaries, directory } = trip;
  const data = join(directory, 'etcd');
  const [clientPort, peerPort] = await freePorts(2);
  const peer = `http://127.0.0.1:${peerPort}`;
  const client = `http://127.0.0.1:${clientPort}`;
  const names = ['--name', 'm1', '--initial-cluster', `m1=${peer}`, '--initial-advertise-peer-urls', peer];
  await run(trip, 'etcdutl restore', binaries.utility, ['snapshot', 'restore', file, '--data-dir', data, ...names]);
  const urls = ['--listen-client-urls', client, '--advertise-client-urls', client, '--listen-peer-urls', peer];
  const flags = ['--data-dir', data, '--logger', 'zap', ...names, ...urls, ...QUOTA_FLAGS];
  const name = `etcd ${binaries.version}`;
  const server = await timed(trip.log, `${name} starts`, () =>
    startServer(undefined, binaries.server, flags, 'serving client traffic insecurely', STEP_OPTIONS),
  );
  return connectAndMonitor(trip, name, server, `127.0.0.1:${clientPort}`);
}

function connectAndMonitor(trip: RoundTrip, name: string, server: RunningCommand, endpoint: string) {
  const memory = watchMemory(server.pid);
  const client = connect({ endpoints: endpoint });
  const end = async (): Promise<void> => {
    client.close();
    trip.log(`${name}: peak memory ${megabytes(memory())}`);
    await server.stop();
  };
  return { endpoint, client, end };
}

/** Runs a command to completion and resolves with its output lines. */
async function run(trip: RoundTrip, name: string, program: string, args: readonly string[]): Promise<string[]> {
  const startedMs = performance.now();
  const command = startCommand(undefined, program, args, { ...STEP_OPTIONS, input: '' });
  const memory = watchMemory(command.pid);
  const { code, stdout, stderr } = await command.waitForExit();
  const lines = `${stdout}${stderr}`.split('\n');
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  trip.log(`${name}: ${seconds} s, peak memory ${megabytes(memory())}`);
  assert.equal(code, 0, `${name}: ${lines.join('\n')}`);
  return lines;
}

/**
 * Samples a process's RssAnon. The returned function stops sampling and returns the peak in bytes (0 if unavailable).
 */
function watchMemory(pid: number): () => number {
  let peak = 0;
  const sample = (): void => {
    try {
      const [, kilobytes] = /^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
      peak = Math.max(peak, Number(kilobytes ?? 0) * 1024);
    } catch {
      // The process has exited, or the system has no /proc.
    }
  };
  const timer = setInterval(sample, SAMPLE_INTERVAL_MS).unref();
  sample();
  return () => {
    clearInterval(timer);
    return peak;
  };
}

async function timed<T>(log: (line: string) => void, what: string, work: () => Promise<T>): Promise<T> {
  const startedMs = performance.now();
  const result = await work();
  log(`${what}: ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  return result;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
