/**
 * The fsyncs that a write waits for on a slow disk: its latency in virtual time, divided by the duration of an fsync.
 * Under load the minimum is 1.5: half an fsync until the next batch begins, and one for the batch itself.
 */
import assert from 'node:assert/strict';
import { Drive } from '../../src/simulator/blocking-syncs.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import { Caller } from './caller.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

interface SlowLoad {
  readonly isAtLeader?: true;
  readonly sharesDrive?: true;
  /** Whether each member also gets five Status requests a second. */
  readonly isMonitored?: true;
  readonly limits: Record<'mean' | 'p99', number>;
}

export const SYNC_MS = 20;
const WARM_UP_PUTS = 1_000;
const PUTS = 3_000;
const STATUS_INTERVAL_MS = 200;
const PUT = encodeMessage('PutRequest', { key: KEY, value: Buffer.alloc(256) });
/** With a sixth of the default sizes, a member commits as often as at six times the rate. */
const LIMITS = { ringBytes: 1 << 20, commitRecordsMax: 1_000, alignedCommitEntries: 833, lateCommitBytesMax: 42 << 10 };

/** Loads of 1,000 puts/s, by the members that receive them. Each limit is a few percent above today's figure. */
export const SLOW_LOADS = {
  'all members': { limits: { mean: 1.72, p99: 4.1 } },
  'the leader': { isAtLeader: true, limits: { mean: 1.66, p99: 3.9 } },
  'all members, with Status requests': { isMonitored: true, limits: { mean: 1.72, p99: 4.1 } },
  'all members, which share a drive': { sharesDrive: true, limits: { mean: 5.4, p99: 14 } },
} as const satisfies Record<string, SlowLoad>;

/** Gives each member a slow drive, or all of them the same one. */
export function slowDown({ cluster }: LoadFixture, sharesDrive = false): void {
  const shared = new Drive(SYNC_MS);
  for (const member of cluster.members) member.drive = sharesDrive ? shared : new Drive(SYNC_MS);
}

/** Runs a load, and asserts that the waits of its puts are within its limits. Returns them as text. */
export function checkWaits(name: keyof typeof SLOW_LOADS): string {
  const load: SlowLoad = SLOW_LOADS[name];
  const waits = withLoadFixture(fixture => runLoad(fixture, load), { limits: LIMITS }).sort((a, b) => a - b);
  const mean = waits.reduce((sum, each) => sum + each) / PUTS;
  const p99 = waits[PUTS * 0.99]!;
  const text = `waits per write: mean ${mean.toFixed(2)}, p99 ${p99.toFixed(2)}`;
  assert.ok(waits[0]! >= 1, 'no response precedes its fsync');
  assert.ok(mean <= load.limits.mean && p99 <= load.limits.p99, text);
  return text;
}

function runLoad(fixture: LoadFixture, { isAtLeader, sharesDrive, isMonitored }: SlowLoad): number[] {
  const { time, members } = fixture.cluster;
  const caller = new Caller(fixture.cluster);
  const waits: number[] = [];
  const put = (member: SimulatedMember, isMeasured: boolean): void => {
    const sentMs = time.nowMs;
    caller.send(member, Method.KvPut, PUT, {
      onResponse: () => isMeasured && waits.push((time.nowMs - sentMs) / SYNC_MS),
      onError: code => assert.fail(`a put failed with code ${code}`),
    });
  };
  slowDown(fixture, sharesDrive);
  for (const member of isMonitored ? members : []) {
    time.clock.setInterval(() => fixture.send(member, Method.Status), STATUS_INTERVAL_MS);
  }
  for (let number = 0; number < WARM_UP_PUTS + PUTS; number += 1) {
    put(isAtLeader ? fixture.leader : members[number % members.length]!, number >= WARM_UP_PUTS);
    fixture.wait(1);
  }
  fixture.until(() => waits.length === PUTS);
  return waits;
}
