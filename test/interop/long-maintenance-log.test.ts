/** Compares the log lines of compactions and defragmentations with etcd's. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { requireEtcd } from '../support/etcd.js';
import { MemberProcesses } from '../support/member-processes.js';
import { READY_MESSAGE } from '../support/server.js';

const MESSAGES = [
  'compact tree index',
  'finished scheduled compaction',
  'storing new hash',
  'starting defragment',
  'defragmenting',
  'finished defragmenting directory',
  'finished defragment',
  'starting auto periodic compaction',
  'completed auto periodic compaction',
];
const OMITTED_FIELDS = ['caller', 'number-of-keys-compacted'];
/** Of the other fields, only the type is compared. */
const EXACT_FIELDS = ['level', 'msg', 'compact-period'];

/** Returns the first line with each of the messages. */
async function collectLines(t: TestContext, etcd?: string): Promise<Record<string, unknown>[]> {
  const cluster = await MemberProcesses.create(t, etcd);
  const server = cluster.start(
    0,
    ...cluster.memberFlags(0, [0]),
    '--quota-backend-bytes=1000000',
    '--auto-compaction-retention=1s',
  );
  const waitFor = async (message: string) => JSON.parse(await server.waitForLine(`"msg":"${message}"`));
  await server.waitForLine(READY_MESSAGE);
  await cluster.once(0, async client => {
    await client.put('key', 'value');
    await waitFor('storing new hash');
    await client.defragment();
    if (etcd !== undefined) return;
    // etcd no longer logs alarms.
    await assert.rejects(client.put('key', 'x'.repeat(1_100_000)), { code: GrpcCode.ResourceExhausted });
    assert.equal((await waitFor('alarm raised')).from, (await cluster.idOf(0, 0))?.toString(16));
    await client.disarm();
    assert.equal((await waitFor('alarm disarmed')).alarm, 'NOSPACE');
  });
  return await Promise.all(MESSAGES.map(waitFor));
}

test("compactions and defragmentations are logged with etcd's messages, levels and fields", async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const [actual, expected] = await Promise.all([collectLines(t), collectLines(t, binaries.server)]);
  for (const [at, line] of expected.entries()) {
    const names = Object.keys(line).filter(name => !OMITTED_FIELDS.includes(name));
    const describe = (fields: Record<string, unknown> = {}) =>
      names.map(name => [name, EXACT_FIELDS.includes(name) ? fields[name] : typeof fields[name]]);
    assert.deepEqual(describe(actual[at]), describe(line));
  }
});
