/**
 * A program that prints the enumerable properties of public objects, one `object.property` per line. It loads the package
 * in its working directory, which may be an earlier release.
 */
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const load = createRequire(resolve('package.json'));
const library: typeof import('kvorum') = load('kvorum');
const { simulate }: typeof import('kvorum/simulator') = load('kvorum/simulator');
const lines: string[] = [];

function record(objects: Record<string, unknown>): void {
  for (const [name, object] of Object.entries(objects)) {
    lines.push(...Object.keys(object ?? {}).map(key => `${name}.${key}`));
  }
}

const cluster = await library.startCluster({ members: 1, tls: true, logLevel: 'silent' });
const client = cluster.client();
const watch = client.watch('key', { startRevision: 1 });
// Some releases lack the methods that are called with `?.`.
const trace = cluster.trace?.();
const election = client.election?.('election');
record({
  library,
  cluster,
  member: cluster.members[0],
  tls: cluster.tls,
  checkpoint: await cluster.checkpoint(),
  proxy: await cluster.proxy?.('proxy'),
  rule: cluster.inject?.({ key: 'unused', delayMs: 1 }),
  trace,
  client,
  put: await client.put('key', 'value'),
  keyValue: await client.get('key'),
  range: await client.getAll({ prefix: 'key' }),
  txn: await client.txn({ success: [{ put: 'key', value: 'next' }] }),
  deletion: await client.delete('key'),
  watch,
  event: (await watch[Symbol.asyncIterator]().next()).value,
  lease: await client.lease({ ttlSeconds: 60 }),
  grant: await client.leaseGrant({ ttlSeconds: 60 }),
  lock: await client.lock?.('lock'),
  election,
  leadership: await election?.campaign('value'),
  mirror: await client.mirror?.({ prefix: 'key' }),
  status: await client.status(),
  listedMember: (await client.memberList())[0],
  snapshot: await cluster.snapshot(join(cluster.dataDir, 'saved.db')),
  advance: await cluster.advance({ seconds: 1 }),
  etcdError: await client.compact(1_000).catch(error => error),
  startError: await library.startCluster({ members: 0 }).catch(error => error),
});
await cluster.close();
await simulate({ seed: 1 }, async world => {
  record({ world, simulatedCluster: world.cluster, simulatedMember: world.cluster.members[0] });
});
console.log(lines.join('\n'));
