/** A restarted member catches up under load, in simulated time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import { Caller } from './caller.js';
import { withVirtualGlobals } from './virtual-globals.js';

const PUT_INTERVAL_MS = 20;
const VALUE = Buffer.alloc(1_000);
const SETTINGS = { snapshotCount: 5, snapshotCatchUpEntries: 5 };
/** With these two, a follower receives about three entries in the time in which one is written. */
const LIMITS = { inflightMessagesMax: 2, messageBytesMax: 8_000 };
const LINK_DELAY = { minDelayMs: 50, maxDelayMs: 50 };
/** Lets entries accumulate during the transfer. */
const TRANSFER_PAUSE_MS = 2_000;

test('a member needs only one snapshot, although many entries are written during its transfer', () => {
  let snapshots = 0;
  const log = (_nowMs: number, text: string): void => {
    if (text.includes('sending database snapshot')) snapshots += 1;
  };
  const cluster = new SimulatedCluster({ seed: 1, settings: SETTINGS, limits: LIMITS, log });
  withVirtualGlobals(cluster.time, () => {
    const caller = new Caller(cluster);
    const write = (count: number): void => {
      for (let left = count; left > 0; left--) {
        caller.call(cluster.leader!, 'Put', { key: Buffer.from('k'), value: VALUE }, { onResponse: () => {} });
        cluster.run(cluster.time.nowMs + PUT_INTERVAL_MS, () => false);
      }
    };
    cluster.bootstrap();
    assert.ok(cluster.run(10_000, () => cluster.members.every(({ isReady }) => isReady)));
    const follower = cluster.members.find(member => member !== cluster.leader)!;
    cluster.kill(follower);
    write(50);
    cluster.setLinkFaults((from, to) => ([from, to].includes(follower.position) ? LINK_DELAY : {}));
    cluster.start(follower);
    assert.ok(cluster.run(cluster.time.nowMs + 10_000, () => snapshots > 0));
    cluster.pause(follower, TRANSFER_PAUSE_MS);
    write(400);
  });
  assert.equal(snapshots, 1);
});
