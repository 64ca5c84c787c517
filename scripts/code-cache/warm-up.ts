/**
 * The warm-up run for the code cache. The build runs it to record which functions startup and common requests need
 * (recording.ts): first a cluster through the library, then one through the CLI. All members share one thread, so that
 * this thread runs both leader and follower code.
 *
 * The build bundles this file into a temporary folder next to the bundled CLI.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { connect, type EtcdClient, startCluster } from 'kvorum';

/** The CLI is killed after this time, and the warm-up run fails. */
const CLI_TIMEOUT_MS = 60_000;

async function sendCommonRequests(client: EtcdClient): Promise<void> {
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  const { revision } = await client.put('key', 'value'.repeat(100), { lease: id });
  await client.get('key');
  await client.txn({ compare: [{ key: 'key', version: 1 }], success: [{ delete: 'key' }], failure: [{ get: 'key' }] });
  for await (const _ of client.watch('key', { startRevision: revision })) break;
  client.close();
}

async function warmUpLibrary(): Promise<void> {
  const cluster = await startCluster({ threads: 'one', logLevel: 'silent' });
  await sendCommonRequests(cluster.client());
  await sendCommonRequests(connect({ endpoints: cluster.endpoints }));
  await cluster.close();
}

async function warmUpCli(): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'kvorum-warm-up-'));
  const flags = [join(__dirname, '../cli/main.js'), '--data-dir', dataDir, '--port', '0', '--threads', 'one'];
  const server = spawn(process.execPath, flags, { stdio: ['ignore', 'ignore', 'pipe'], timeout: CLI_TIMEOUT_MS });
  const closed = once(server, 'close');
  try {
    await sendCommonRequests(connect({ endpoints: await readEndpoints(server.stderr) }));
  } finally {
    server.stderr.resume();
    server.kill();
    await closed;
    rmSync(dataDir, { recursive: true });
  }
}

/** Rejects with the last line of the log if the log ends before the server is ready. */
async function readEndpoints(log: Readable): Promise<string[]> {
  let line = '';
  for await (line of createInterface({ input: log })) {
    if (!line.includes('ready to serve client requests')) continue;
    return (JSON.parse(line) as { members: { endpoint: string }[] }).members.map(({ endpoint }) => endpoint);
  }
  throw new Error(line);
}

void warmUpLibrary().then(warmUpCli);
