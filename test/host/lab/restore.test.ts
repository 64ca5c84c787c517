/** A restore together with watches, elections, range streams and compactions. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

test('a watch from a future revision gets the same event before and after a restore', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const empty = await cluster.checkpoint();
  for (let round = 0; round < 2; round += 1) {
    const watch = client.watch('k', { startRevision: 4 });
    await watch.created;
    for (let put = 0; put < 5; put += 1) await client.put('k', 'v');
    assert.equal((await watch[Symbol.asyncIterator]().next()).value?.revision, 4);
    watch.cancel();
    await empty.restore();
  }
});

test('an election observer reports the leader after a restore, although its revision repeats', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const election = cluster.client().election('e');
  const empty = await cluster.checkpoint();
  const leaders = election.observe();
  for (const value of ['first', 'second', 'second']) {
    await election.campaign(value);
    assert.equal((await leaders.next()).value?.value, value);
    await empty.restore();
  }
  await leaders.return();
});

test('a range stream that spans a restore fails instead of mixing two states', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const empty = await cluster.checkpoint();
  const fill = async (letter: string): Promise<void> => {
    for (let key = 100; key < 150; key += 1) await client.put(`s/${key}`, letter.repeat(200_000));
  };
  await fill('a');
  const stream = client.stream({ prefix: 's/' });
  await stream.next();
  await empty.restore();
  await fill('b');
  const readRest = async (): Promise<void> => {
    for await (const { value } of stream) assert.equal(value[0], 'a');
  };
  await assert.rejects(readRest, { code: GrpcCode.OutOfRange });
});

test('restoring a checkpoint releases one of the same revision with a later compaction', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const client = cluster.client();
  await client.put('k', '1');
  const { revision } = await client.put('k', '2');
  const first = await cluster.checkpoint();
  await client.compact(revision);
  const second = await cluster.checkpoint();
  await first.restore();
  await assert.rejects(second.restore(), { code: 'KVORUM_CHECKPOINT_RELEASED' });
  const member = followerOf(cluster);
  await member.stop();
  await member.start();
  assert.equal(new Set((await cluster.hashes()).values()).size, 1);
});

test('the log names a checkpoint that holds back a compaction, and again when it causes NOSPACE', async t => {
  const path = join(temporaryDirectory(t), 'log');
  const cluster = await startTestCluster(t, {
    members: 1,
    quotaBackendBytes: 4_000_000,
    logLevel: 'warn',
    logOutputs: [path],
  });
  const client = cluster.client();
  await cluster.checkpoint();
  const fill = async (): Promise<void> => {
    for (let put = 0; put < 1_000; put += 1)
      await client.compact((await client.put('k', 'x'.repeat(200_000))).revision);
  };
  await assert.rejects(fill, { code: GrpcCode.ResourceExhausted });
  const records = (): Record<string, unknown>[] =>
    readFileSync(path, 'utf8')
      .trim()
      .split('\n')
      .map(line => JSON.parse(line));
  await eventually(records, logged => logged.some(({ msg }) => msg === 'alarms raised'));
  const warnings = records().filter(record => 'compact-revision' in record);
  assert.equal(warnings.length, 1);
  assert.equal(records().find(({ msg }) => msg === 'alarms raised')?.cause, warnings[0]?.msg);
});
