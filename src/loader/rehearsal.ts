/**
 * The program that the build runs to learn which functions a start and the usual calls need (recording.ts): a cluster of
 * the library, then one of the command. All members share a thread, so that it has been a leader and a follower.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { connect, type EtcdClient, startCluster } from 'kvorum';

/** The command is killed after this time, and the rehearsal fails. */
const commandMsMax = 60_000;

async function makeUsualCalls(client: EtcdClient): Promise<void> {
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  const { revision } = await client.put('key', 'value'.repeat(100), { lease: id });
  await client.get('key');
  await client.txn({ compare: [{ key: 'key', version: 1 }], success: [{ delete: 'key' }], failure: [{ get: 'key' }] });
  for await (const _ of client.watch('key', { startRevision: revision })) break;
  client.close();
}

async function rehearseLibrary(): Promise<void> {
  const cluster = await startCluster({ threads: 'one', logLevel: 'silent' });
  await makeUsualCalls(cluster.client());
  await makeUsualCalls(connect({ endpoints: cluster.endpoints }));
  await cluster.close();
}

async function rehearseCommand(): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'kvorum-rehearsal-'));
  const flags = [join(__dirname, '../cli/main.js'), '--data-dir', dataDir, '--port', '0', '--threads', 'one'];
  const server = spawn(process.execPath, flags, { stdio: ['ignore', 'ignore', 'pipe'], timeout: commandMsMax });
  const closed = once(server, 'close');
  try {
    await makeUsualCalls(connect({ endpoints: await endpointsIn(server.stderr) }));
  } finally {
    server.stderr.resume();
    server.kill();
    await closed;
    rmSync(dataDir, { recursive: true });
  }
}

/** Rejects with the last line of the log if that ends before the server is ready. */
async function endpointsIn(log: Readable): Promise<string[]> {
  let line = '';
  for await (line of createInterface({ input: log })) {
    if (!line.includes('ready to serve client requests')) continue;
    return (JSON.parse(line) as { members: { endpoint: string }[] }).members.map(({ endpoint }) => endpoint);
  }
  throw new Error(line);
}

void rehearseLibrary().then(rehearseCommand);
