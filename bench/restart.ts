/**
 * How long a cluster with many keys takes from its start to the first acknowledged put: after an orderly stop, after a
 * kill -9 under full load and one at rest, and when every record must be read because the images of the key index are gone.
 *
 *   node dist/bench/restart.js [--keys 1000000] [--value 256] [--rounds 3] [--directory /var/tmp]
 *
 * Each life of the cluster is a process of its own. Told are its wall and processor time until the put is acknowledged,
 * Node's start included, its resident memory then, and the size of a member's directory.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { median } from './samples.js';

interface Life {
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly residentBytes: number;
}

const outstanding = 1_000;
const restMs = 5_000;
const mebibyte = 2 ** 20;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    value: { type: 'string', default: '256' },
    rounds: { type: 'string', default: '3' },
    directory: { type: 'string', default: tmpdir() },
    /** Of the processes that this one starts: where the data is. */
    live: { type: 'string' },
  },
});

if (values.live === undefined) await measure();
else await live(values.live);

/** One life: starts, puts, fills if it is told to, and ends in order if it is told to. Of the package as users have it. */
async function live(dataDir: string): Promise<void> {
  const { startCluster }: typeof import('../src/index.js') = await import(
    String(new URL('../lib/src/index.js', import.meta.url))
  );
  const cluster = await startCluster({ dataDir, ports: [0, 0, 0], logLevel: 'error', quotaBackendBytes: -1 });
  const client = cluster.client();
  await client.put('started', new Date().toISOString());
  const { user, system } = process.cpuUsage();
  const told: Life = {
    wallMs: performance.now(),
    cpuMs: (user + system) / 1_000,
    residentBytes: process.memoryUsage.rss(),
  };
  process.send?.(told);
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
    await Promise.all(Array.from({ length: outstanding }, loop));
    process.send?.(told);
  });
}

async function measure(): Promise<void> {
  const directory = mkdtempSync(join(values.directory, 'kvorum-restart-'));
  const dataDir = join(directory, 'data');
  const lives = new Map<string, Life[]>();
  const note = (name: string, life: Life) => lives.set(name, [...(lives.get(name) ?? []), life]);
  try {
    for (let round = 0; round < Number(values.rounds); round += 1) {
      rmSync(dataDir, { recursive: true, force: true });
      const [first] = await start(dataDir);
      first.send(Number(values.keys));
      await once(first, 'message');
      await kill(first);
      const [loaded, afterLoad] = await start(dataDir);
      note('kill -9 under full load', afterLoad);
      await delay(restMs);
      await kill(loaded);
      const [killed, afterKill] = await start(dataDir);
      note('kill -9 at rest', afterKill);
      await stop(killed);
      const [stopped, afterStop] = await start(dataDir);
      note('stop', afterStop);
      await stop(stopped);
      removeImages(dataDir);
      const [bare, withoutImages] = await start(dataDir);
      note('images removed', withoutImages);
      await stop(bare);
    }
    const size = files(join(dataDir, 'm1')).reduce((sum, file) => sum + statSync(file).size, 0);
    const images = files(join(dataDir, 'm1')).filter(isImage);
    const imageBytes = images.reduce((sum, file) => sum + statSync(file).size, 0);
    console.log(`${values.keys} keys; m1: ${mib(size)} MiB, of it ${mib(imageBytes)} the image of the index`);
    for (const [name, all] of lives) {
      const wallMs = median(all.map(life => life.wallMs));
      const cpuMs = median(all.map(life => life.cpuMs));
      const resident = mib(median(all.map(life => life.residentBytes)));
      console.log(`${name}: ${wallMs.toFixed(0)} ms, ${cpuMs.toFixed(0)} ms of CPU, ${resident} MiB resident`);
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function start(dataDir: string): Promise<[ChildProcess, Life]> {
  const child = fork(fileURLToPath(import.meta.url), ['--live', dataDir, '--value', values.value]);
  const [life] = await once(child, 'message');
  return [child, life as Life];
}

async function stop(child: ChildProcess): Promise<void> {
  child.send(0);
  await once(child, 'exit');
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}

function removeImages(dataDir: string): void {
  for (const file of files(dataDir).filter(isImage)) rmSync(file);
}

function files(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter(entry => entry.isFile()).map(entry => join(entry.parentPath ?? entry.path, entry.name));
}

function isImage(file: string): boolean {
  return /\/state-\d+\/index-/.test(file);
}

function mib(bytes: number): string {
  return (bytes / mebibyte).toFixed(0);
}
