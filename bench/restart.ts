/**
 * Measures the time from starting a cluster with many keys to the first acknowledged put: after a graceful stop, after
 * kill -9 under load and when idle, and without index snapshots, where every record must be read.
 *
 *   node dist/bench/restart.js [--keys 1000000] [--value 256] [--rounds 3] [--directory /var/tmp]
 *
 * Each run of the cluster is a separate process. Prints its wall and CPU time until the put is acknowledged, including
 * Node's start-up, its RSS at that point, and the size of a member's directory.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { count } from '../src/cli/bench/numbers.js';
import { median, printTable } from './samples.js';

interface StartResult {
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly residentBytes: number;
}

const OUTSTANDING = 1_000;
const IDLE_MS = 5_000;
const MEBIBYTE = 2 ** 20;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    value: { type: 'string', default: '256' },
    rounds: { type: 'string', default: '3' },
    directory: { type: 'string', default: tmpdir() },
    /** Internal: the data directory of a child process. */
    child: { type: 'string' },
  },
});

if (values.child === undefined) await measure();
else await runChild(values.child);

/** The child process. Starts the bundled package and puts a key, then fills or closes the cluster on request. */
async function runChild(dataDir: string): Promise<void> {
  const { startCluster }: typeof import('../src/index.js') = await import(
    String(new URL('../lib/src/index.js', import.meta.url))
  );
  const cluster = await startCluster({
    dataDir,
    ports: [0, 0, 0],
    logLevel: 'error',
    quotaBackendBytes: -1,
    tuneV8: true,
  });
  const client = cluster.client();
  await client.put('started', new Date().toISOString());
  const { user, system } = process.cpuUsage();
  const result: StartResult = {
    wallMs: performance.now(),
    cpuMs: (user + system) / 1_000,
    residentBytes: process.memoryUsage.rss(),
  };
  process.send?.(result);
  process.on('message', async (keys: number) => {
    if (keys === 0) {
      await cluster.close();
      process.disconnect();
      return;
    }
    const value = Buffer.alloc(Number(values.value), 'kvorum');
    let next = 0;
    const loop = async (): Promise<void> => {
      while (next < keys) await client.put(`/registry/things/${String(next++).padStart(9, '0')}`, value);
    };
    await Promise.all(Array.from({ length: OUTSTANDING }, loop));
    process.send?.(result);
  });
}

async function measure(): Promise<void> {
  const directory = mkdtempSync(join(values.directory, 'kvorum-restart-'));
  const dataDir = join(directory, 'data');
  const results = new Map<string, StartResult[]>();
  const note = (name: string, result: StartResult) => results.set(name, [...(results.get(name) ?? []), result]);
  try {
    for (let round = 0; round < Number(values.rounds); round += 1) {
      rmSync(dataDir, { recursive: true, force: true });
      const [first] = await start(dataDir);
      first.send(Number(values.keys));
      await once(first, 'message');
      await kill(first);
      const [loaded, afterLoad] = await start(dataDir);
      note('after `kill -9` under full load', afterLoad);
      await delay(IDLE_MS);
      await kill(loaded);
      const [killed, afterKill] = await start(dataDir);
      note('after `kill -9` while idle', afterKill);
      await stop(killed);
      const [stopped, afterStop] = await start(dataDir);
      note('after a graceful stop', afterStop);
      await stop(stopped);
      removeIndexSnapshots(dataDir);
      const [bare, withoutSnapshots] = await start(dataDir);
      note('without index snapshots', withoutSnapshots);
      await stop(bare);
    }
    const size = files(join(dataDir, 'm1')).reduce((sum, file) => sum + statSync(file).size, 0);
    const snapshots = files(join(dataDir, 'm1')).filter(isIndexSnapshot);
    const snapshotBytes = snapshots.reduce((sum, file) => sum + statSync(file).size, 0);
    console.log(`${values.keys} keys; m1: ${mib(size)} MiB, of which ${mib(snapshotBytes)} MiB index snapshot`);
    printTable(
      ['restart', 'duration', 'CPU time', 'RSS'],
      [...results].map(([name, all]) => [
        name,
        `${count(median(all.map(result => result.wallMs)))} ms`,
        `${count(median(all.map(result => result.cpuMs)))} ms`,
        `${mib(median(all.map(result => result.residentBytes)))} MiB`,
      ]),
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function start(dataDir: string): Promise<[ChildProcess, StartResult]> {
  const child = fork(fileURLToPath(import.meta.url), ['--child', dataDir, '--value', values.value]);
  const [result] = await once(child, 'message');
  return [child, result as StartResult];
}

async function stop(child: ChildProcess): Promise<void> {
  child.send(0);
  await once(child, 'exit');
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}

function removeIndexSnapshots(dataDir: string): void {
  for (const file of files(dataDir).filter(isIndexSnapshot)) rmSync(file);
}

function files(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter(entry => entry.isFile()).map(entry => join(entry.parentPath ?? entry.path, entry.name));
}

function isIndexSnapshot(file: string): boolean {
  return /\/state-\d+\/index-/.test(file);
}

function mib(bytes: number): string {
  return count(bytes / MEBIBYTE);
}
