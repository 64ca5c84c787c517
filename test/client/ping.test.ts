/** The keepalive pings of a connection, with a timer that the test fires. */
import assert from 'node:assert/strict';
import type { ClientHttp2Session } from 'node:http2';
import { test } from 'node:test';
import { Keepalive, PING_INTERVAL_MS } from '../../src/client/grpc/keepalive.js';
import type { Timer } from '../../src/runtime/clock.js';
import { realClock } from '../../src/runtime/real-clock.js';

test('a connection whose ping is unanswered is dropped only after data has stopped arriving', t => {
  const due: (() => void)[] = [];
  t.mock.method(realClock, 'setImmediate', (callback: () => void) => callback());
  t.mock.method(realClock, 'setTimeout', (callback: () => void) => {
    const refresh = (): Timer => {
      due.push(callback);
      return timer;
    };
    const timer: Timer = { ref: () => timer, unref: () => timer, refresh, close: () => {} };
    return refresh();
  });
  const session = { socket: { bytesRead: 0 }, ping: t.mock.fn() };
  const onTimeout = t.mock.fn();
  new Keepalive(session as unknown as ClientHttp2Session, PING_INTERVAL_MS, onTimeout).setHasCalls(true);
  for (let i = 0; i < 4; i++) {
    session.socket.bytesRead += 1;
    due.shift()?.();
  }
  assert.deepEqual([session.ping.mock.callCount(), onTimeout.mock.callCount()], [1, 0]);
  due.shift()?.();
  assert.equal(onTimeout.mock.callCount(), 1);
});
