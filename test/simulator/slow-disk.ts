/** Scenarios on a slow disk. They are not in a test file, because the tests of mutants load them too. */
import assert from 'node:assert/strict';
import { Drive } from '../../src/simulator/blocking-syncs.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';
import { meanOf, measureWaits, type Setup, SYNC_MS, slowDown, type Workload } from './slow-workload.js';

export { checkWaits } from './fsync-waits.js';
export { checkRow } from './workload-table.js';

/** Slows the disks down, and writes at every member until all have measured that. */
function warmUp(fixture: LoadFixture): void {
  slowDown(fixture);
  for (let number = 0; number < 12; number += 1) fixture.call(fixture.cluster.members[number % 3]!, 'Put');
}

/** Runs `scenario` once with each follower, because only one of them defers its writes. */
function forEachFollower<Result>(scenario: (fixture: LoadFixture, at: number) => Result): Result[] {
  return [0, 1].map(at =>
    withLoadFixture(fixture => {
      warmUp(fixture);
      return scenario(fixture, at);
    }),
  );
}

/** Asserts that the puts of a workload wait for at most `limit` fsyncs on average. */
function checkMean(limit: number, workload: Workload, setup: Partial<Setup>): void {
  const mean = meanOf(measureWaits(workload, { drives: 'separate', at: 'leader', follower: 'healthy', ...setup }));
  assert.ok(mean <= limit, `${mean}`);
}

export const SCENARIOS = {
  'a put at any member waits for the fsync of a follower that is slower than the leader': () =>
    withLoadFixture(fixture => {
      warmUp(fixture);
      for (const follower of fixture.followers) follower.drive = new Drive(10 * SYNC_MS);
      for (const member of fixture.cluster.members) {
        fixture.wait(500);
        assert.ok(fixture.measureMs(() => fixture.call(member, 'Put')) >= 10 * SYNC_MS);
      }
    }),

  'the first put after a follower has lost power waits for at most 2.6 fsyncs': () => {
    const waits = forEachFollower((fixture, at) => {
      fixture.wait(300);
      fixture.cluster.cutPower(fixture.followers[at]!);
      return fixture.measureMs(() => fixture.puts(1)) / SYNC_MS;
    });
    assert.ok(Math.max(...waits) > 2 && Math.max(...waits) <= 2.6, `${waits}`);
  },

  'a follower whose fsyncs take twice as long leaves the quorum': () =>
    checkMean(1.15, { clients: 1, slowFollowerSyncs: 2 }, { follower: 'slow' }),

  'clients at all members share one fsync of 100 ms': () => checkMean(1.25, { clients: 3, syncMs: 100 }, { at: 'all' }),

  'clients whose values fill a batch keep the disk busy': () =>
    checkMean(6.5, { clients: 12, pauseMs: [8, 9], valueBytes: 400 << 10, limits: { ringBytes: 16 << 20 } }, {}),

  'the leader does not linger when the queued writes fill a batch': () => {
    // In small WAL files, the waits for a new file would hide those of the linger.
    const limits = { ringBytes: 16 << 20, walFileBytes: 64 << 20 };
    checkMean(6.6, { clients: 20, pauseMs: [8, 9], valueBytes: 400 << 10, limits }, {});
  },

  'a leadership transfer does not wait for deferred writes': () => {
    const waits = forEachFollower((fixture, at) => {
      const target = fixture.followers[at]!;
      fixture.wait(300);
      fixture.call(target, 'Put');
      const request = encodeMessage('MoveLeaderRequest', { targetID: target.identity.id });
      fixture.send(fixture.leader, Method.MoveLeader, request);
      return fixture.until(() => fixture.cluster.leader !== fixture.leader) / SYNC_MS;
    });
    assert.ok(Math.max(...waits) < 3.5, `${waits}`);
  },

  'no turn waits for the sync of a store': () => {
    const lines: string[] = [];
    withLoadFixture(
      fixture => {
        warmUp(fixture);
        lines.length = 0;
        for (let number = 0; number < 100; number += 1)
          fixture.call(fixture.leader, 'Put', { key: KEY, value: Buffer.alloc(10_000) });
        fixture.wait(20_000);
        const syncs = new Set(lines.flatMap(line => /syncs data\.mdb.*/.exec(line) ?? []));
        assert.deepEqual([...syncs], ['syncs data.mdb in the background']);
      },
      { log: (_, line) => lines.push(line) },
    );
  },
} as const;
