/** The socket options of the load generator. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { FrameSocket } from '../../src/load/frame-socket.js';
import { createRoute } from '../../src/load/route.js';
import { Fixture } from '../http2/listener-fixture.js';

test("the load generator disables Nagle's algorithm on a TLS socket", async t => {
  const { address } = await Fixture.start(t);
  const setNoDelay = t.mock.method(Socket.prototype, 'setNoDelay');
  const handler = { onData() {}, onEnd() {}, onWindow() {}, onReadEnd() {}, onFailure() {} };
  const socket = new FrameSocket(createRoute(`https://127.0.0.1:${address.port}`, {}), 65_535, handler);
  const calls = setNoDelay.mock.calls.map(call => call.arguments);
  socket.close();
  await assert.rejects(socket.ready());
  assert.deepEqual(calls, [[true]]);
});
