/** A small buffer of the state is committed late, and nothing that depends on the commit waits for it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cell } from '../../src/transport/control.js';
import { Method } from '../../src/wire/methods.js';
import { Caller } from './caller.js';
import { countSamples, KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

/** Returns the simulated time until the leader's next commit. */
function measureCommitMs(fixture: LoadFixture): number {
  const commits = countSamples(fixture.leader, 'backendCommit');
  return fixture.until(() => countSamples(fixture.leader, 'backendCommit') > commits);
}

test('an idle member commits one small put after 5 to 6 s', () =>
  withLoadFixture(fixture => {
    fixture.puts(1);
    const ms = measureCommitMs(fixture);
    assert.ok(ms > 4_990 && ms < 6_000, `${ms} ms`);
  }));

for (const [reason, valueBytes, settings] of [
  ['its buffer is large', 300 << 10, {}],
  ['its quota is nearly reached', 100 << 10, { quotaBackendBytes: 256 << 10 }],
  ['its log is to be compacted', 1, { snapshotCount: 1, snapshotCatchUpEntries: 0 }],
] as const) {
  test(`a member commits within two ticks if ${reason}`, () =>
    withLoadFixture(
      fixture => {
        fixture.puts(1);
        fixture.call(fixture.leader, 'Put', { key: KEY, value: Buffer.alloc(valueBytes) });
        assert.ok(measureCommitMs(fixture) <= 200);
      },
      { settings },
    ));
}

test('Status commits a small buffer that is older than 100 ms, so that it reports the size', () =>
  withLoadFixture(fixture => {
    fixture.puts(1);
    fixture.wait(500);
    new Caller(fixture.cluster).send(fixture.leader, Method.Status, new Uint8Array());
    assert.ok(measureCommitMs(fixture) < 1);
  }));

test('acknowledged puts that no state has committed survive a power cut of all members', () =>
  withLoadFixture(fixture => {
    const { cluster } = fixture;
    const countCommits = () => cluster.members.map(member => countSamples(member, 'backendCommit'));
    const before = countCommits();
    const revision = fixture.puts(100, 20);
    assert.deepEqual(countCommits(), before);
    for (const member of cluster.members) cluster.cutPower(member);
    for (const member of cluster.members) cluster.start(member);
    fixture.until(() =>
      cluster.members.every(({ cells }) => cells.get(Cell.leaderPosition) === (cluster.leader?.position ?? Number.NaN)),
    );
    for (const member of cluster.members) assert.equal(fixture.call(member, 'Range'), revision);
  }));
