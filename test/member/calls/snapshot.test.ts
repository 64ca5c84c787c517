/** Tests for streaming a member's state to the host: flow control, fairness and termination. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { SnapshotStreams } from '../../../src/member/calls/snapshot.js';
import type { OpenMember } from '../../../src/member/open.js';
import { OpenCalls, type ResponseLink } from '../../../src/member/pending/open-calls.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { StateStore } from '../../../src/member/store/state-store.js';
import { visitTuple } from '../../../src/member/transfer/content.js';
import { FRAME_BYTES_MAX } from '../../../src/member/transfer/exporter.js';
import { TupleStream } from '../../../src/member/transfer/tuples.js';
import { MetricCells } from '../../../src/transport/metric-cells.js';
import { MESSAGE_OVERHEAD_BYTES } from '../../../src/transport/stream-credit.js';
import { decodeStateHead } from '../../../src/transport/tasks.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { temporaryDirectory } from '../../support/directory.js';
import { STAMP } from '../log/support.js';

const RECORD_COUNT = 3_000;
const FRAME_BYTES = FRAME_BYTES_MAX + MESSAGE_OVERHEAD_BYTES;

async function createFixture(t: TestContext) {
  const directory = join(temporaryDirectory(t), 'state');
  const store = StateStore.open({ directory, stamp: STAMP, mapSizeBytes: 1 << 30, disk: lmdbDiskUnsynced });
  t.after(() => store.close());
  for (let main = 2; main < RECORD_COUNT + 2; main += 1)
    store.putRecord(main, 0, false, new Uint8Array(1_000).fill(main));
  store.put('cluster', new Uint8Array([1]), new Uint8Array([2]));
  store.setApplied(RECORD_COUNT, 3);
  const sent = new Map<number, Uint8Array[]>();
  const ends: [number, EtcdErrorCode | undefined][] = [];
  const host = {
    message: (id: number, bytes: Uint8Array) => void sent.set(id, [...(sent.get(id) ?? []), bytes.slice()]),
    end: (id: number, error: EtcdErrorCode) => void ends.push([id, error]),
    endStream: (id: number) => void ends.push([id, undefined]),
    reply: () => assert.fail('unexpected unary response'),
    part: () => assert.fail('unexpected unary response'),
  } satisfies ResponseLink;
  const calls = new OpenCalls(host);
  const open = {
    cells: new MetricCells(),
    state: { store, members: { clusterVersion: '3.6.0' } },
    log: {
      metadataAt: (index: number) => ({ index, term: 3, confState: { voters: [2n ** 63n, 7n], learners: [9n] } }),
    },
    limits: {},
    raft: { leader: 7n },
  } as unknown as OpenMember;
  const snapshots = new SnapshotStreams({ log: () => {} }, open);
  const streams = {
    open: (id: number) => snapshots.open(calls.open(id, undefined, 0, 0)),
    credit: (id: number, bytes: number) => calls.get(id)?.handler?.credit?.(bytes),
    close: (id: number) => calls.cancel(id),
    pump: () => snapshots.pump(),
    abortAll: () => snapshots.abortAll(),
  };
  const framesOf = (id: number) => (sent.get(id) ?? []).slice(1);
  return { store, streams, sent, ends, framesOf };
}

/** Returns the revisions in a stream's frames. */
function revisionsIn(frames: readonly Uint8Array[]): number[] {
  const found: number[] = [];
  const tuples = new TupleStream((key, value) =>
    visitTuple(key, value, { entry: () => {}, record: main => void found.push(main) }),
  );
  for (const frame of frames) tuples.write(frame);
  tuples.finish();
  return found;
}

test('a snapshot stream respects its credit and sends the state as of its start', async t => {
  const { store, streams, sent, ends, framesOf } = await createFixture(t);
  streams.open(4);
  assert.deepEqual(decodeStateHead(sent.get(4)?.[0] as Uint8Array), {
    appliedIndex: RECORD_COUNT,
    appliedTerm: 3,
    voters: [2n ** 63n, 7n],
    learners: [9n],
    storageVersion: '3.6.0',
  });
  assert.equal(streams.pump(), false, 'the initial credit covers one frame');
  assert.equal(framesOf(4).length, 1);
  assert.equal(streams.pump(), false);
  assert.equal(framesOf(4).length, 1, 'nothing without credit');
  store.putRecord(RECORD_COUNT + 2, 0, false, new Uint8Array(9));
  store.setApplied(RECORD_COUNT + 1, 3);
  store.commit();
  streams.credit(4, 3 * FRAME_BYTES);
  assert.equal(streams.pump(), true, 'a turn must send few frames and report more work');
  assert.equal(framesOf(4).length, 3);
  for (let turn = 0; ends.length === 0; turn += 1) {
    assert.ok(turn < 100, 'the stream must end');
    streams.credit(4, FRAME_BYTES);
    streams.pump();
  }
  assert.deepEqual(ends, [[4, undefined]]);
  assert.deepEqual(
    revisionsIn(framesOf(4)),
    Array.from({ length: RECORD_COUNT }, (_, at) => at + 2),
  );
});

test('two snapshot streams alternate, and a closed one sends nothing more', async t => {
  const { streams, framesOf, ends } = await createFixture(t);
  for (const id of [1, 2]) {
    streams.open(id);
    streams.credit(id, 100 * FRAME_BYTES);
  }
  streams.pump();
  streams.pump();
  assert.deepEqual([framesOf(1).length, framesOf(2).length], [2, 2]);
  streams.close(1);
  while (streams.pump());
  assert.equal(framesOf(1).length, 2);
  assert.deepEqual(ends, [[2, undefined]]);
  streams.credit(1, FRAME_BYTES);
  assert.equal(streams.pump(), false);
});

test('SnapshotStreams.abortAll fails every stream with Stopped', async t => {
  const { streams, ends } = await createFixture(t);
  streams.open(1);
  streams.open(2);
  streams.abortAll();
  assert.deepEqual(ends, [
    [1, EtcdErrorCode.Stopped],
    [2, EtcdErrorCode.Stopped],
  ]);
  streams.credit(1, FRAME_BYTES);
  assert.equal(streams.pump(), false);
});
