/** Under load, a compaction leaves the CPUs to the writes, and still finishes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

const RECORDS = 10_000;
const QUOTA_BYTES = 16 << 20;
const PUTS_PER_TXN = 100;
const TXN = encodeMessage('TxnRequest', {
  success: Array.from({ length: PUTS_PER_TXN }, (_, at) => ({ request_put: { key: Buffer.from(`key ${at}`) } })),
});

/** Writes the records of 20 ms at 5,000 per second. */
function write(fixture: LoadFixture): void {
  fixture.send(fixture.leader, Method.KvTxn, TXN);
  fixture.wait(20);
}

/** Requests the compaction of RECORDS records in the middle of a load. */
function compactUnderLoad(fixture: LoadFixture, physical: boolean) {
  for (let records = 0; records < RECORDS; records += PUTS_PER_TXN) write(fixture);
  const mvccs = fixture.cluster.members.map(member => member.running!.state.applier.mvcc);
  const revision = fixture.leader.running!.state.applier.mvcc.currentRevision;
  const request = encodeMessage('CompactionRequest', { revision: BigInt(revision), physical });
  const call = fixture.send(fixture.leader, Method.KvCompact, request);
  return { call, countFinished: () => mvccs.filter(mvcc => mvcc.finishedCompactRevision === revision).length };
}

test('a compaction of 10,000 records takes 0.4 to 1 s under load, also on a follower on standby', () =>
  withLoadFixture(fixture => {
    const { countFinished } = compactUnderLoad(fixture, false);
    const writeUntil = (members: number): number =>
      fixture.measureMs(() => {
        for (let round = 0; round < 100 && countFinished() < members; round++) write(fixture);
      });
    const firstMs = writeUntil(1);
    const lastMs = firstMs + writeUntil(3);
    assert.ok(firstMs >= 400 && lastMs <= 1_000, `${firstMs} to ${lastMs} ms`);
  }));

test('a paced compaction continues at full speed when the load ends', () =>
  withLoadFixture(fixture => {
    const { countFinished } = compactUnderLoad(fixture, false);
    write(fixture);
    const ms = fixture.until(() => countFinished() === 3);
    assert.ok(ms <= 320, `${ms} ms`);
  }));

test('a compaction for which a client waits is not paced', () =>
  withLoadFixture(fixture => {
    const { call } = compactUnderLoad(fixture, true);
    for (let round = 0; round < 3; round++) write(fixture);
    assert.equal(call.outcome, 'ok');
  }));

test('a compaction is not paced if the store has reached half of its quota', () =>
  withLoadFixture(
    fixture => {
      const value = Buffer.alloc(2 ** 19);
      const { store } = fixture.leader.running!.state;
      while (store.sizeBytes() < QUOTA_BYTES / 2) fixture.call(fixture.leader, 'Put', { key: KEY, value });
      const { countFinished } = compactUnderLoad(fixture, false);
      for (let round = 0; round < 3; round++) write(fixture);
      assert.ok(countFinished() >= 2);
    },
    { settings: { quotaBackendBytes: QUOTA_BYTES } },
  ));
