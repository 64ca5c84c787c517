import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProtoError } from '../../../src/base/proto.js';
import { bytesOf, FROM_KEY, WatchFixture } from './support.js';

const NOPUT = 0;
const NODELETE = 1;

function createFixture(...streamIds: readonly number[]): WatchFixture {
  const fixture = new WatchFixture();
  fixture.open(...(streamIds.length === 0 ? [1] : streamIds));
  return fixture;
}

test('a watcher receives the puts and deletes of its key after its creation', () => {
  const fixture = createFixture();
  fixture.put(['k', 'old']);
  fixture.create(1, 'k');
  fixture.put(['k', 'new']);
  fixture.put(['other', 'x']);
  fixture.hub.deliver();
  fixture.remove('k');
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1), ['0@2 created', '0@3 k=new:3', '0@5 -k:5']);
});

test("revisions of one turn share a response, and a transaction's events keep their order", () => {
  const fixture = createFixture();
  fixture.create(1, 'a', { range_end: bytesOf('d') });
  fixture.put(['c', '1'], ['a', '2'], ['d', 'no'], ['b', '3']);
  fixture.put(['b', '4']);
  fixture.remove('a', bytesOf('c'));
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1), ['0@1 created', '0@4 c=1:2 a=2:2 b=3:2 b=4:3 -a:4 -b:4']);
});

test('watchers match a single key, a range, all keys from a key on, or all keys', () => {
  const fixture = createFixture();
  fixture.create(1, 'b');
  fixture.create(1, 'b', { range_end: bytesOf('c') });
  fixture.create(1, 'b', { range_end: FROM_KEY });
  fixture.create(1, '', { range_end: FROM_KEY });
  fixture.create(1, '');
  fixture.lines();
  for (const key of ['a', 'b', 'bb', 'c', '\0']) {
    fixture.put([key, key]);
    fixture.hub.deliver();
  }
  assert.deepEqual(fixture.lines(1).sort(), [
    '0@3 b=b:3',
    '1@3 b=b:3',
    '1@4 bb=bb:4',
    '2@3 b=b:3',
    '2@4 bb=bb:4',
    '2@5 c=c:5',
    '3@2 a=a:2',
    '3@3 b=b:3',
    '3@4 bb=bb:4',
    '3@5 c=c:5',
    '3@6 \0=\0:6',
    '4@6 \0=\0:6',
  ]);
});

test('watchers of one group on several streams share one encoded body', () => {
  const fixture = createFixture(1, 2, 3);
  for (const streamId of [1, 2, 3, 3]) fixture.create(streamId, 'k');
  fixture.create(3, 'k', { prev_kv: true });
  fixture.lines();
  fixture.sent = 0;
  fixture.put(['k', 'v']);
  fixture.hub.deliver();
  assert.equal(fixture.sent, 2);
  assert.deepEqual(fixture.lines(), ['1/0@2 k=v:2', '2/0@2 k=v:2', '3/0@2 k=v:2', '3/1@2 k=v:2', '3/2@2 k=v:2']);
});

test('prev_kv holds the previous value, and is absent for a new key or a compacted revision', () => {
  const fixture = createFixture();
  fixture.create(1, 'a', { prev_kv: true, range_end: FROM_KEY });
  fixture.create(1, 'b', { prev_kv: true });
  fixture.put(['b', '1']);
  fixture.put(['b', '2']);
  fixture.remove('b');
  fixture.put(['b', '3']);
  fixture.hub.deliver();
  fixture.create(1, 'b', { prev_kv: true, start_revision: 2 });
  fixture.create(1, 'a', { prev_kv: true, start_revision: 2, range_end: FROM_KEY });
  fixture.settle();
  const events = 'b=1:2 b=2:3(was 1) -b:4(was 2) b=3:5';
  assert.deepEqual(fixture.lines(1), [
    '0@1 created',
    '1@1 created',
    `1@5 ${events}`,
    `0@5 ${events}`,
    '2@5 created',
    '3@5 created',
    `2@5 ${events}`,
    `3@5 ${events}`,
  ]);
  fixture.put(['b', '4']);
  // A compacted revision is invisible to reads even while its records are still in the store.
  for (const watchId of [4, 5]) {
    if (watchId === 4) fixture.compact(3, false);
    else while (fixture.background.step(1));
    fixture.create(1, 'b', { prev_kv: true, start_revision: 3 });
    fixture.settle();
    assert.equal(fixture.lines(1).at(-1), `${watchId}@6 b=2:3 -b:4(was 2) b=3:5 b=4:6(was 3)`);
  }
});

test('watch filters drop events, and empty responses are not sent', () => {
  const fixture = createFixture();
  fixture.create(1, 'k', { filters: [NOPUT] });
  fixture.create(1, 'k', { filters: [NODELETE], start_revision: 1 });
  fixture.create(1, 'k', { filters: [NOPUT, NODELETE] });
  fixture.settle();
  fixture.lines();
  fixture.put(['k', 'v']);
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1), ['1@2 k=v:2']);
  fixture.remove('k');
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1), ['0@3 -k:3']);
  fixture.create(1, 'k', { filters: [NOPUT], start_revision: 1 });
  fixture.create(1, 'k', { filters: [NODELETE], start_revision: 1, range_end: FROM_KEY });
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['3@3 created', '4@3 created', '3@3 -k:3', '4@3 k=v:2']);
});

test('automatic watch ids start at 0, skip client-chosen ids and are not reused; a client may reuse an id', () => {
  const fixture = createFixture();
  for (const watch_id of [0n, 2n, 0n, 0n, 2n, -7n]) fixture.create(1, 'k', { watch_id });
  fixture.cancel(1, 2n);
  fixture.cancel(1, 2n);
  fixture.cancel(1, 99n);
  fixture.create(1, 'k', { watch_id: 2n });
  fixture.cancel(1, 0n);
  fixture.create(1, 'k');
  assert.deepEqual(fixture.lines(1), [
    '0@1 created',
    '2@1 created',
    '1@1 created',
    '3@1 created',
    '-1@1 created canceled mvcc: duplicate watch ID provided on the WatchStream',
    '-7@1 created',
    '2@1 canceled',
    '2@1 created',
    '0@1 canceled',
    '4@1 created',
  ]);
});

test('a watch with an empty range or a negative start revision is rejected and leaves no watcher', () => {
  const fixture = createFixture();
  fixture.create(1, 'b', { range_end: bytesOf('b') });
  fixture.create(1, 'b', { range_end: bytesOf('a') });
  fixture.create(1, 'b', { start_revision: -1 });
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), [
    '-1@1 created canceled mvcc: watcher range is empty',
    '-1@1 created canceled mvcc: watcher range is empty',
    '-1@1 created canceled etcdserver: mvcc: required revision has been compacted',
  ]);
});

test('a watcher receives history from its start revision, then live events, without gaps or duplicates', () => {
  for (const recordsMax of [1, 2, 100]) {
    const fixture = createFixture();
    for (let at = 2; at <= 7; at += 1) fixture.put(['k', `${at}`], ['l', `${at}`]);
    fixture.create(1, 'k', { start_revision: 3 });
    fixture.create(1, 'k', { start_revision: 7, range_end: FROM_KEY });
    fixture.settle(recordsMax);
    fixture.put(['k', '8']);
    fixture.hub.deliver();
    const events = fixture.lines(1).flatMap(line =>
      line
        .split(' ')
        .slice(1)
        .map(event => `${line[0]} ${event}`),
    );
    assert.deepEqual(events.sort(), [
      '0 created',
      '0 k=3:3',
      '0 k=4:4',
      '0 k=5:5',
      '0 k=6:6',
      '0 k=7:7',
      '0 k=8:8',
      '1 created',
      '1 k=7:7',
      '1 k=8:8',
      '1 l=7:7',
    ]);
  }
});

test('watchers of one group each catch up from their own start revision', () => {
  const fixture = createFixture();
  for (let at = 2; at <= 6; at += 1) fixture.put(['k', `${at}`]);
  for (const start_revision of [3, 5, 5, 2]) fixture.create(1, 'k', { range_end: FROM_KEY, start_revision });
  fixture.lines();
  fixture.settle();
  const last = 'k=5:5 k=6:6';
  assert.deepEqual(fixture.lines(1), [
    `3@6 k=2:2 k=3:3 k=4:4 ${last}`,
    `0@6 k=3:3 k=4:4 ${last}`,
    `1@6 ${last}`,
    `2@6 ${last}`,
  ]);
});

test('a watcher with a future start revision receives no earlier events', () => {
  const fixture = createFixture();
  fixture.create(1, 'k', { start_revision: 4 });
  fixture.create(1, 'k');
  fixture.lines();
  fixture.put(['k', '2']);
  fixture.hub.deliver();
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), ['1@2 k=2:2']);
  fixture.put(['k', '3']);
  fixture.put(['k', '4']);
  fixture.put(['k', '5']);
  fixture.hub.deliver();
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1).sort(), ['-1@5', '0@5 k=4:4 k=5:5', '1@5 k=3:3 k=4:4 k=5:5']);
});

test('a watcher starting below the compact revision is created, then canceled, and keeps its id until released', () => {
  const fixture = createFixture();
  for (let at = 2; at <= 6; at += 1) fixture.put(['k', `${at}`]);
  fixture.compact(5);
  fixture.create(1, 'k', { start_revision: 4 });
  fixture.create(1, 'k', { start_revision: 5, range_end: FROM_KEY });
  fixture.create(1, 'k', { start_revision: 5 });
  assert.deepEqual(fixture.lines(1), ['0@6 created', '1@6 created', '2@6 created']);
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['0@0 canceled compact=5', '1@6 k=5:5 k=6:6', '2@6 k=5:5 k=6:6']);
  fixture.progress(1);
  fixture.create(1, 'k', { watch_id: 0n });
  fixture.put(['k', '7']);
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1).sort(), ['1@7 k=7:7', '2@7 k=7:7', '3@6 created', '3@7 k=7:7']);
  fixture.cancel(1, 0n);
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), ['0@7 canceled', '-1@7']);
});

test('a progress request gets a response only if the stream has watchers and all are synced', () => {
  const fixture = createFixture();
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), []);
  fixture.put(['k', 'v']);
  fixture.create(1, 'k', { start_revision: 2 });
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), ['0@2 created']);
  fixture.settle();
  fixture.put(['k', 'w']);
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), ['0@2 k=v:2', '0@3 k=w:3', '-1@3']);
  fixture.create(1, 'k', { start_revision: 10 });
  fixture.progress(1);
  fixture.cancel(1, 1n);
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), ['1@3 created', '1@3 canceled', '-1@3']);
});

test('WatchHub ignores unknown request kinds and unknown streams, and throws on a malformed request', () => {
  const fixture = createFixture();
  fixture.hub.request(1, new Uint8Array(0), 0);
  fixture.hub.request(1, Buffer.from('220108', 'hex'), 0);
  fixture.hub.request(9, new Uint8Array(0), 0);
  fixture.hub.close(9);
  fixture.hub.credit(9, 5);
  assert.throws(() => fixture.hub.request(1, Buffer.from('0a05', 'hex'), 0), ProtoError);
  assert.deepEqual(fixture.lines(1), []);
});

test('a closed stream receives nothing more, and other streams are unaffected', () => {
  const fixture = createFixture(1, 2);
  fixture.put(['k', 'v']);
  for (const streamId of [1, 2]) {
    fixture.create(streamId, 'k', { progress_notify: true });
    fixture.create(streamId, 'k', { start_revision: 1 });
  }
  fixture.hub.close(1);
  fixture.lines();
  fixture.settle();
  fixture.put(['k', 'w']);
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(), ['2/1@2 k=v:2', '2/0@3 k=w:3', '2/1@3 k=w:3']);
});
