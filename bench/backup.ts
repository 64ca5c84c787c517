/**
 * Compares the cost of a backup with etcd 3.5 on the same data. Each side has one durable member. It measures:
 *   - save: `etcdctl snapshot save` against each side; the second run counts, when the thread pool is warm;
 *   - restore: each side's own command, process start included; kvorum also into three members, all at once;
 *   - puts of one client before and during a save: median and maximum latency.
 *
 * Run: node dist/bench/backup.js [records] [bytes per value] [directory]
 *
 * 300,000 records of 3,000 bytes make about a gigabyte.
 */
import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect, type EtcdClient } from '../src/index.js';
import { findEtcd } from '../test/support/etcd.js';
import { createTempDirectory } from '../test/support/server-process.js';
import { startSubject } from '../test/support/subject.js';
import { putsDuring, timed } from './samples.js';

const run = promisify(execFile);
const records = Number(process.argv[2] ?? '30000');
const value = 'v'.repeat(Number(process.argv[3] ?? '3000'));
const command = fileURLToPath(new URL('../src/cli/main.js', import.meta.url));
const OUTSTANDING = 200;
const QUIET_MS = 2_000;

const directory = await createTempDirectory('kvorum-bench-', process.argv[4]);
const binaries = await findEtcd('3.5');
if (binaries === undefined) throw new Error('etcd 3.5 is not available; run `npm run peers` to install it');
console.log(`${records} records with values of ${value.length} bytes`);

for (const family of ['kvorum', 'etcd-3.5'] as const) {
  const subject = await startSubject(family, { members: 1, parentDirectory: directory.path });
  const endpoint = subject.endpoints[0] as string;
  const file = join(directory.path, `${family}.db`);
  const client = connect({ endpoints: endpoint });
  await fill(client);
  const { dbSizeBytes } = await client.status();
  const before = await putsDuring(client, new Promise(resolve => setTimeout(resolve, QUIET_MS)));
  await save(endpoint, file);
  const during = await putsDuring(client, save(endpoint, file));
  const megabytes = statSync(file).size / 1e6;
  report(family, 'save', during.tookMs, megabytes);
  console.log(`${family.padEnd(9)} database ${(dbSizeBytes / 1e6).toFixed(0)} MB, file ${megabytes.toFixed(0)} MB`);
  for (const [when, { medianMs, maxMs }] of Object.entries({ before, during })) {
    console.log(`${family.padEnd(9)} put ${when} a save: ${medianMs.toFixed(2)} ms, at most ${maxMs.toFixed(0)} ms`);
  }
  client.close();
  await subject.stop();
  if (family === 'kvorum') {
    for (const members of [1, 3]) {
      const flags = ['--data-dir', join(directory.path, `kvorum-${members}`), '--members', String(members)];
      const tookMs = await timed(() => run(process.execPath, [command, 'snapshot', 'restore', file, ...flags]));
      report(family, `restore into ${members}`, tookMs, megabytes);
    }
  } else {
    const flags = ['snapshot', 'restore', file, '--data-dir', join(directory.path, 'etcd-1')];
    const tookMs = await timed(() => run(binaries.control, flags, { env: { ...process.env, ETCDCTL_API: '3' } }));
    report(family, 'restore into 1', tookMs, megabytes);
  }
}
await directory.remove();

async function fill(client: EtcdClient): Promise<void> {
  for (let at = 0; at < records; at += OUTSTANDING) {
    await Promise.all(Array.from({ length: OUTSTANDING }, (_, more) => client.put(`key-${at + more}`, value)));
  }
}

async function save(endpoint: string, file: string): Promise<void> {
  const args = ['--endpoints', endpoint, 'snapshot', 'save', file];
  await run((binaries as { control: string }).control, args, { env: { ...process.env, ETCDCTL_API: '3' } });
}

function report(family: string, what: string, tookMs: number, megabytes: number): void {
  const rate = (megabytes / (tookMs / 1000)).toFixed(0);
  console.log(`${family.padEnd(9)} ${what.padEnd(16)} ${rate.padStart(5)} MB/s ${(tookMs / 1000).toFixed(2)} s`);
}
