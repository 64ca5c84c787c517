/** Tests, with a fake clock, when the leader auto-compacts and to which revision. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AutoCompaction, type AutoCompactionSettings } from '../../../src/member/background/auto-compaction.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** A member whose revision grows by one per minute. `turn` advances a minute and returns the revision to compact. */
class Fixture {
  readonly #compaction: AutoCompaction;
  minute = 0;
  revision = 1;
  compactRevision = -1;
  leads = true;
  /** If false, proposals are lost. */
  delivers = true;
  grows = true;

  constructor(settings: AutoCompactionSettings) {
    this.#compaction = new AutoCompaction(settings);
  }

  turn(): number | undefined {
    const requested = this.#compaction.turn({
      nowMs: this.minute * MINUTE_MS + 5_000_000,
      currentRevision: this.revision,
      compactRevision: this.compactRevision,
      leads: this.leads,
    });
    if (requested !== undefined && this.delivers) this.compactRevision = requested;
    this.minute += 1;
    if (this.grows) this.revision += 1;
    return requested;
  }

  /** The clock jumps ahead, and nothing is written meanwhile. */
  jump(minutes: number): number | undefined {
    this.minute += minutes;
    this.#compaction.skipTo(this.minute * MINUTE_MS + 5_000_000, this.revision);
    return this.turn();
  }

  /** Runs for `minutes` and returns the proposed compactions. */
  run(minutes: number): [minute: number, revision: number][] {
    const requested: [number, number][] = [];
    for (let at = 0; at < minutes; at += 1) {
      const { minute } = this;
      const revision = this.turn();
      if (revision !== undefined) requested.push([minute, revision]);
    }
    return requested;
  }
}

test('auto-compaction is disabled with a retention of 0', () => {
  assert.deepEqual(new Fixture({ mode: 'periodic', retention: 0 }).run(1_000), []);
  assert.deepEqual(new Fixture({ mode: 'revision', retention: 0 }).run(1_000), []);
});

test('periodic mode with a retention under an hour compacts once per retention period', () => {
  const fixture = new Fixture({ mode: 'periodic', retention: 30 * MINUTE_MS });
  // Samples are three minutes apart; the oldest one is a period old, or one sample more once the window is full.
  assert.deepEqual(fixture.run(100), [
    [30, 1],
    [60, 28],
    [90, 58],
  ]);
});

test('periodic mode with a retention over an hour compacts after the period, then hourly', () => {
  const fixture = new Fixture({ mode: 'periodic', retention: 3 * HOUR_MS });
  assert.deepEqual(fixture.run(6 * 60), [
    [180, 1],
    [240, 55],
    [300, 115],
  ]);
});

test('periodic mode does not compact while the revision is unchanged', () => {
  const fixture = new Fixture({ mode: 'periodic', retention: HOUR_MS });
  fixture.grows = false;
  assert.deepEqual(fixture.run(10 * 60), [[60, 1]]);
  fixture.grows = true;
  const [first] = fixture.run(3 * 60);
  assert.ok(first !== undefined && first[1] > 1, String(first));
});

test('periodic mode compacts only on the leader, using samples taken as a follower', () => {
  const fixture = new Fixture({ mode: 'periodic', retention: HOUR_MS });
  fixture.leads = false;
  assert.deepEqual(fixture.run(150), []);
  fixture.leads = true;
  assert.deepEqual(fixture.run(10), [[150, 85]]);
});

test('a lost auto-compaction is retried at the next sample', () => {
  const fixture = new Fixture({ mode: 'periodic', retention: HOUR_MS });
  fixture.delivers = false;
  assert.deepEqual(fixture.run(75), [
    [60, 1],
    [66, 1],
    [72, 7],
  ]);
  fixture.delivers = true;
  assert.deepEqual(fixture.run(6), [[78, 13]]);
  assert.deepEqual(fixture.run(57), []);
});

test('revision mode compacts every five minutes to the current revision minus the retention', () => {
  const fixture = new Fixture({ mode: 'revision', retention: 10 });
  assert.deepEqual(fixture.run(22), [
    [10, 1],
    [15, 6],
    [20, 11],
  ]);
  fixture.grows = false;
  assert.deepEqual(fixture.run(30), [[25, 13]]);
});

test('a member that was paused catches up with one compaction', () => {
  const fixture = new Fixture({ mode: 'revision', retention: 10 });
  fixture.run(16);
  fixture.minute += 60;
  fixture.revision += 60;
  assert.equal(fixture.run(5).length, 1);
});

test('periodic: a jump of the clock compacts to the last sample that is older than the retention period', () => {
  const settings = { mode: 'periodic', retention: 30 * MINUTE_MS } as const;
  for (const [minutes, revision] of [
    [5, undefined],
    [22, 10],
    [365 * 24 * 60, 21],
  ] as const) {
    const fixture = new Fixture(settings);
    fixture.run(20);
    assert.equal(fixture.jump(minutes), revision, `${minutes} minutes`);
  }
});
