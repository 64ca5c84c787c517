/** The host's own writes, against a slow cluster in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError, GrpcCode } from '../../../src/client/client.js';
import { HostRequests } from '../../../src/host/cluster/host-requests.js';
import type { HostedCluster, HostedMember } from '../../../src/host/cluster/hosted-cluster.js';
import type { Topology } from '../../../src/host/cluster/topology.js';
import { sleep } from '../../../src/runtime/clock.js';
import { createVirtualClock } from '../../client/virtual-clock.js';

const ITEMS = Array.from({ length: 999 }, (_, at) => at);
/** At this speed, all items together take longer than either timeout. */
const WRITE_MS = 20;
const REQUEST_TIMEOUT_MS = 7_000;
const LEADER_TIMEOUT_MS = 10_000;

/** Writes `ITEMS` to a cluster that serves one write at a time. Returns the acknowledged writes. */
async function writeSlowly(isLost: (item: number) => boolean): Promise<number[]> {
  const { clock, advance } = createVirtualClock();
  const topology = {
    timeoutMs: LEADER_TIMEOUT_MS,
    waitForLeader: async (_deadlineMs: number) => ({}),
    describeRemedy: () => '',
  };
  const requests = new HostRequests(topology as Topology<HostedMember>, { clock } as HostedCluster<HostedMember>);
  const acknowledged: number[] = [];
  let busyUntilMs = 0;
  const write = async (item: number): Promise<void> => {
    busyUntilMs = Math.max(busyUntilMs, clock.nowMs()) + WRITE_MS;
    const latencyMs = isLost(item) ? Number.POSITIVE_INFINITY : busyUntilMs - clock.nowMs();
    await sleep(clock, Math.min(latencyMs, REQUEST_TIMEOUT_MS));
    if (latencyMs > REQUEST_TIMEOUT_MS) throw new EtcdError(GrpcCode.Unavailable, 'etcdserver: request timed out');
    acknowledged.push(item);
  };
  await Promise.all([requests.writeInBatches(ITEMS, write), advance(600_000)]);
  return acknowledged;
}

test('writeInBatches writes every item once, although all writes together exceed the timeouts', async () => {
  assert.deepEqual(await writeSlowly(() => false), ITEMS);
});

test('writeInBatches completes although several batches lose a write, and repeats no other batch', async () => {
  const lost = new Set([300, 600, 998]);
  const acknowledged = await writeSlowly(item => lost.delete(item));
  assert.equal(lost.size, 0);
  assert.deepEqual(new Set(acknowledged), new Set(ITEMS));
  assert.equal(acknowledged.lastIndexOf(0), 0);
});

test('writeInBatches rejects with KVORUM_NO_LEADER if a write keeps failing', async () => {
  const writing = writeSlowly(item => item === 300);
  await assert.rejects(writing, { code: 'KVORUM_NO_LEADER' });
});
