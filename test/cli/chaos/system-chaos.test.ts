/** `kvorum exec --chaos` against a real cluster, with the command replaced by a function. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runWithChaos } from '../../../src/cli/exec/chaos/chaos.js';
import { injectClusterFault } from '../../../src/cli/exec/chaos/cluster-faults.js';
import type { ChaosContext } from '../../../src/cli/exec/chaos/context.js';
import { injectRequestFault } from '../../../src/cli/exec/chaos/request-faults.js';
import { createSchedule, firstFaultMsMax } from '../../../src/cli/exec/chaos/schedule.js';
import { formatTimeline } from '../../../src/cli/exec/chaos/timeline.js';
import { execCommand } from '../../../src/cli/exec/command.js';
import { connect } from '../../../src/client/connect.js';
import { type Cluster, startCluster } from '../../../src/index.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { followerOf, withTestDefaults } from '../../support/cluster.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventuallyResolves } from '../../support/wait.js';

const SEEDS = Array.from({ length: 5_000 }, (_, seed) => seed);
const NEED_FOLLOWERS = ['move-leader', 'kill', 'pause', 'partition'];

function firstFaultMs(seed: number, skippedKinds: readonly string[]): number {
  const { clusterFaults } = createSchedule(seed);
  for (let atMs = 0; ; ) {
    const { kind, gapMs } = clusterFaults.next().value;
    atMs += gapMs;
    if (!skippedKinds.includes(kind)) return atMs;
  }
}

async function contextOf(cluster: Cluster): Promise<ChaosContext & { readonly notes: string[] }> {
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(text);
  const { signal } = new AbortController();
  return {
    cluster,
    proxy: await cluster.proxy('chaos'),
    client: cluster.host.client(),
    signal,
    notes,
    note,
    noteFault: note,
  };
}

test('a failed command gets the seed and an escaped timeline of faults and requests', async () => {
  await using cluster = await startCluster({ members: 1 });
  const command = async (endpoints: readonly string[]): Promise<number> => {
    const client = connect({ endpoints });
    const timesOut = (error: Error): boolean => error.message === 'etcdserver: request timed out';
    let hasTimedOut = false;
    for (let count = 0; count < 10_000 && !hasTimedOut; count++) {
      hasTimedOut = await client.put('\x1b[2J', 'secret').then(() => false, timesOut);
    }
    client.close();
    return 3;
  };
  const { code, out, error } = await runSubcommand((_, print) => runWithChaos(cluster, 5, print, command));
  assert.deepEqual([code, out], [3, '']);
  assert.match(error, /^kvorum: chaos seed 5\n/);
  assert.match(error, /\*\*\* a write /);
  assert.match(error, /m1 Put \\x1b\[2J .*etcdserver: request timed out\n/);
  assert.match(error, /--chaos --seed 5\n$/);
  assert.ok(!error.includes('\x1b') && !error.includes('secret'));
  assert.deepEqual(cluster.rules, []);
});

test('a command that sends no request fails, with its own exit code if it has one', async () => {
  await using cluster = await startCluster({ members: 1 });
  for (const [own, expected] of [
    [0, 1],
    [3, 3],
  ] as const) {
    const { code, error } = await runSubcommand((_, print) => runWithChaos(cluster, 1, print, async () => own));
    assert.equal(code, expected);
    assert.match(error, /injected no fault, because the command sent no request.* 7\.5 s /);
  }
});

test('a command whose requests end before the first fault fails, and is told how long it must run', async () => {
  await using cluster = await startCluster({ members: 1 });
  const command = async (endpoints: readonly string[]): Promise<number> => {
    await using client = connect({ endpoints });
    await client.get('key');
    return 0;
  };
  // One member is too few for the first four faults of this seed, so even a slow machine reaches no fault.
  const seed = SEEDS.find(each => firstFaultMs(each, NEED_FOLLOWERS) > 5_000) ?? assert.fail('no such seed');
  const { code, error } = await runSubcommand((_, print) => runWithChaos(cluster, seed, print, command));
  assert.equal(code, 1);
  assert.match(error, /injected no fault, because the command ended after 1 request.* 7\.5 s /);
});

test('every seed reaches a fault within the time that the message names', () => {
  for (const [at, skipped] of [NEED_FOLLOWERS, NEED_FOLLOWERS.slice(1), []].entries()) {
    for (const seed of SEEDS) assert.ok(firstFaultMs(seed, skipped) <= firstFaultMsMax(at + 1), `seed ${seed}`);
  }
});

test('a stall lets a short lease expire and spares a long one', async () => {
  await using cluster = await startCluster({ members: 1 });
  const client = cluster.client();
  const [short, long] = [await client.lease({ ttlSeconds: 1 }), await client.lease({ ttlSeconds: 3_600 })];
  const stall = injectRequestFault(await contextOf(cluster), { kind: 'stall', skip: 0, delayMs: 1 });
  await client.put('late', '');
  await stall;
  assert.equal(await short.timeToLive(), undefined);
  assert.notEqual(await long.timeToLive(), undefined);
});

test('a member is taken down only while the others form a majority, and it comes back', async () => {
  await using cluster = await startCluster(withTestDefaults({ members: 3 }));
  const context = await contextOf(cluster);
  const outages = (['kill', 'pause', 'partition'] as const).map(kind => ({ kind, gapMs: 0, durationMs: 1, member: 0 }));
  for (const fault of outages) await injectClusterFault(context, fault);
  assert.equal(context.notes.splice(0).length, 6);
  for (const member of cluster.members) await eventuallyResolves(() => cluster.client({ member }).get('key'));
  await followerOf(cluster).stop();
  for (const fault of outages) await injectClusterFault(context, fault);
  assert.deepEqual(context.notes, []);
});

test('watch events are held during slow-watches and compact, and only compact discards the history', async () => {
  await using cluster = await startCluster({ members: 1 });
  const client = cluster.client();
  const { revision } = await client.put('key', 'old');
  await client.put('key', 'new');
  const ruleCounts: number[] = [];
  const note = (): void => void ruleCounts.push(cluster.rules.length);
  const context = { ...(await contextOf(cluster)), note, noteFault: note };
  const inject = async (kind: 'slow-watches' | 'compact'): Promise<number[]> => {
    await injectClusterFault(context, { kind, gapMs: 0, durationMs: 1, member: 0 });
    assert.deepEqual(cluster.rules, []);
    return ruleCounts.splice(0);
  };
  assert.deepEqual(await inject('slow-watches'), [0, 1]);
  assert.equal((await client.get('key', { revision }))?.value, 'old');
  assert.deepEqual(await inject('compact'), [0, 1, 1], 'the delay, the compaction and the disconnect');
  await assert.rejects(client.get('key', { revision }), { code: GrpcCode.OutOfRange });
  assert.deepEqual(await inject('compact'), [0, 1], 'nothing is left to compact');
});

test('the timeline omits successful requests that are far from a fault', async () => {
  await using cluster = await startCluster({ members: 1 });
  const trace = cluster.trace();
  await cluster.client().put('key', '');
  const [record] = trace.stop();
  assert.ok(record !== undefined);
  const records = Array.from({ length: 20 }, (_, at) => ({ ...record, startMs: 10 * at, durationMs: 0 }));
  const lines = formatTimeline([{ atMs: 95, text: 'fault' }], records, 0);
  assert.deepEqual(
    lines.map(line => line.replace(/ m1 .*/, '')),
    [
      '(8 successful requests)',
      '0.080 s',
      '0.090 s',
      '0.095 s *** fault',
      '0.100 s',
      '0.110 s',
      '(6 successful requests)',
      '0.180 s',
      '0.190 s',
    ],
  );
});

test('exec rejects an invalid seed, and a seed without --chaos', async () => {
  for (const flags of [
    ['--seed', '1'],
    ['--chaos', '--seed', '-1'],
    ['--chaos', '--seed=1e3'],
    ['--chaos', '--seed='],
  ]) {
    await assert.rejects(runSubcommand(execCommand, ...flags, '--', 'true'), { code: 'KVORUM_INVALID_OPTION' });
  }
});
