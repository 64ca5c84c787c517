/**
 * Measures the cost of three ways to read a large range, for the client, the server and concurrent puts:
 *   - stream: KV.RangeStream, key by key;
 *   - pages: ranges of 500 keys, as Kubernetes requests them;
 *   - at once: one range with everything in it.
 *
 * The server is a separate process with three members and ephemeral data. Each read runs in a new client process, so
 * that its peak memory can be measured. The methods alternate, and the medians are printed.
 *
 * Run: node dist/bench/large-range.js [keys] [bytes per value] [rounds]
 */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect, type EtcdClient } from 'kvorum';
import { startSubject } from '../test/support/subject.js';
import { median, putsDuring } from './samples.js';

const METHODS = ['stream', 'pages', 'at once'] as const;
type Method = (typeof METHODS)[number];

/** The output of the reading process. */
interface ReadReport {
  readonly keys: number;
  readonly tookMs: number;
  readonly grownBytes: number;
}

interface Sample extends ReadReport {
  readonly serverGrownBytes: number;
  readonly putP99Ms: number;
}

const PAGE_KEYS = 500;
const OUTSTANDING = 200;
const QUIET_MS = 1_000;
const RANGE = { prefix: 'range/' } as const;
const [first = '100000', second = '1000', third = '5'] = process.argv.slice(2);

if (first === '--read') {
  const client = connect({ endpoints: third });
  await client.get('range/');
  const beforeBytes = process.resourceUsage().maxRSS * 1_024;
  const startedMs = performance.now();
  const keys = await read(client, second as Method);
  const tookMs = performance.now() - startedMs;
  const grownBytes = process.resourceUsage().maxRSS * 1_024 - beforeBytes;
  console.log(JSON.stringify({ keys, tookMs, grownBytes } satisfies ReadReport));
  client.close();
} else {
  await measure(Number(first), Number(second), Number(third));
}

async function read(client: EtcdClient, method: Method): Promise<number> {
  if (method === 'at once') return (await client.getAll(RANGE)).kvs.length;
  let keys = 0;
  if (method === 'stream') {
    for await (const { valueBytes } of client.stream(RANGE)) keys += valueBytes.length > 0 ? 1 : 0;
    return keys;
  }
  let from: Uint8Array = Buffer.from(RANGE.prefix);
  for (let revision = 0; ; ) {
    const page = await client.getAll({ from, to: 'range0' }, { limit: PAGE_KEYS, revision });
    keys += page.kvs.length;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return keys;
    revision = page.revision;
    from = Buffer.concat([last.keyBytes, Buffer.alloc(1)]);
  }
}

async function measure(keys: number, valueBytes: number, rounds: number): Promise<void> {
  const subject = await startSubject('kvorum', { members: 3 });
  const client = connect({ endpoints: subject.endpoints[0] as string });
  try {
    const value = Buffer.alloc(valueBytes, 'v');
    for (let at = 0; at < keys; at += OUTSTANDING) {
      const count = Math.min(OUTSTANDING, keys - at);
      await Promise.all(
        Array.from({ length: count }, (_, more) => client.put(`range/${String(at + more).padStart(9, '0')}`, value)),
      );
    }
    console.log(`${keys} keys with values of ${valueBytes} bytes, medians of ${rounds} rounds`);
    const quiet: number[] = [];
    const samples = new Map<Method, Sample[]>(METHODS.map(method => [method, []]));
    for (let round = 0; round < rounds; round += 1) {
      quiet.push((await putsDuring(client, new Promise(resolve => setTimeout(resolve, QUIET_MS)))).p99Ms);
      for (const method of METHODS) samples.get(method)?.push(await sample(client, method, subject));
    }
    console.log(`puts without a concurrent read: p99 ${median(quiet).toFixed(1)} ms`);
    for (const [method, taken] of samples) {
      const of = (value: (sample: Sample) => number): number => median(taken.map(value));
      const [tookMs, client, server] = [of(s => s.tookMs), of(s => s.grownBytes), of(s => s.serverGrownBytes)];
      console.log(
        `${method.padEnd(8)} ${(tookMs / 1_000).toFixed(2)} s, client ${megabytes(client)}, server ${megabytes(server)}, ` +
          `puts meanwhile: p99 ${of(s => s.putP99Ms).toFixed(1)} ms`,
      );
    }
  } finally {
    client.close();
    await subject.stop();
  }
}

async function sample(
  client: EtcdClient,
  method: Method,
  { pids, endpoints }: { readonly pids: readonly number[]; readonly endpoints: readonly string[] },
): Promise<Sample> {
  const pid = pids[0] as number;
  // Reset the kernel's peak RSS counter.
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  const beforeBytes = readPeakRss(pid);
  const args = [fileURLToPath(import.meta.url), '--read', method, endpoints[1] as string];
  const reading = promisify(execFile)(process.execPath, args);
  const { p99Ms } = await putsDuring(client, reading);
  const report = JSON.parse((await reading).stdout) as ReadReport;
  return { ...report, serverGrownBytes: readPeakRss(pid) - beforeBytes, putP99Ms: p99Ms };
}

function readPeakRss(pid: number): number {
  const [, kibibytes = '0'] = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return Number(kibibytes) * 1_024;
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
