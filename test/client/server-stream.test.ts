/** Flow control, timeouts and retries of server streams, on a scripted channel. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { EMPTY_BYTES } from '../../src/base/bytes.js';
import { errorFromCode } from '../../src/client/errors.js';
import { readRangeChunks } from '../../src/client/kv/range-chunks.js';
import { withRetries } from '../../src/client/retry/in-process.js';
import type { ReadStreamOptions } from '../../src/client/server-stream.js';
import { EtcdErrorCode, GrpcCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { ScriptedChannel } from './scripted-channel.js';
import { createVirtualClock } from './virtual-clock.js';

function start(limits: ReadStreamOptions = {}) {
  const { clock, advance } = createVirtualClock();
  const channel = Object.assign(new ScriptedChannel(), { clock });
  const chunks = readRangeChunks(channel, EMPTY_BYTES, limits);
  const first = chunks.next().catch(error => error.code);
  const stream = Object.assign(channel.streams[0]!, { bytesRead: 0, reportTimeout: mock.fn() });
  return { chunks, first, stream, advance };
}

test('a server stream is paused at 16 unread messages, and resumed at 8', async () => {
  const { chunks, stream } = start();
  for (let count = 0; count < 16; count++) stream.listener.message(EMPTY_BYTES);
  assert.equal(stream.paused, true);
  for (let count = 1; count < 8; count++) await chunks.next();
  assert.equal(stream.paused, false);
});

test('a server stream that times out before its first message reports its server', async () => {
  const { first, stream, advance } = start({ timeoutMs: 100 });
  await advance(100);
  assert.deepEqual([await first, stream.reportTimeout.mock.callCount()], [GrpcCode.DeadlineExceeded, 1]);
});

test('a server stream is not idle while the bytes of a large message arrive', async () => {
  const { first, stream, advance } = start({ idleTimeoutMs: 100 });
  for (; stream.bytesRead < 5; await advance(100)) stream.bytesRead += 1;
  assert.equal(stream.canceled, false);
  await advance(100);
  assert.equal(await first, GrpcCode.DeadlineExceeded);
});

test('a range stream ignores only an outdated auth revision, and only after its last message', async () => {
  for (const [range_response, code, isIgnored] of [
    [{ header: { revision: 1 } }, EtcdErrorCode.AuthOldRevision, true],
    [{ header: { revision: 1 } }, EtcdErrorCode.PermissionDenied, false],
    [{ header: { revision: 1 }, kvs: [{}] }, EtcdErrorCode.AuthOldRevision, false],
    [{}, EtcdErrorCode.AuthOldRevision, false],
  ] as const) {
    const { chunks, stream } = start();
    stream.respond('etcdserverpb.RangeStreamResponse', { range_response });
    stream.listener.end(errorFromCode(code));
    assert.equal(
      await chunks.next().then(
        ({ done }) => done,
        () => false,
      ),
      isIgnored,
    );
  }
});

test('an in-process range stream is retried after a leader change, unless it was canceled meanwhile', async () => {
  const { advance } = createVirtualClock();
  const inner = new ScriptedChannel();
  const stream = withRetries(inner, () => false).stream(Method.KvRangeStream, { message() {}, end() {} });
  stream.send(Uint8Array.of(1));
  inner.streams[0]!.listener.end(errorFromCode(EtcdErrorCode.LeaderChanged));
  (await inner.opened(1)).listener.end(errorFromCode(EtcdErrorCode.LeaderChanged));
  stream.cancel();
  await advance(0);
  assert.deepEqual(
    inner.streams.map(({ requests }) => String(requests)),
    ['1', '1'],
  );
});

test("a stream does not take the bug of its listener for the server's error", () => {
  const inner = new ScriptedChannel();
  withRetries(inner, () => false).stream(Method.Watch, { message: () => assert.fail('a bug'), end() {} });
  assert.throws(() => inner.streams[0]!.listener.message(EMPTY_BYTES), { code: 'ERR_ASSERTION' });
});
