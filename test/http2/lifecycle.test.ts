/**
 * Connection lifecycle: graceful shutdown, timeouts, pings, and the notification of receivers.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ErrorCode } from '../../src/http2/error-codes.js';
import { CLIENT_PREFACE, readUint31, readUint32, STREAM_ID_LARGEST } from '../../src/http2/frames.js';
import { dataFrame, Flag, FrameType, frame, headersFrame, OK_HEADERS, Peer, Phase, rstStreamFrame } from './peer.js';

const GOAWAY_FRAME = frame(FrameType.Goaway, 0, 0, new Uint8Array(8));

describe('graceful shutdown', () => {
  it('sends two GOAWAYs a round trip apart, serves the accepted streams, and finishes', () => {
    const peer = Peer.open();
    peer.send(headersFrame(1, true));
    peer.connection.shutdown();
    peer.connection.shutdown();
    const [goaway, ping, ...rest] = peer.frames();
    assert.deepEqual(rest, []);
    assert.equal(readUint31(goaway!.payload, 0), STREAM_ID_LARGEST);
    assert.equal(readUint32(goaway!.payload, 4), ErrorCode.NoError);
    assert.equal(ping!.type, FrameType.Ping);
    peer.send(headersFrame(3, true)); // in flight before the peer read the first GOAWAY
    assert.equal(peer.requests.length, 2);
    peer.send(frame(FrameType.Ping, Flag.Ack, 0, ping!.payload));
    assert.equal(readUint31(peer.expectFrame(FrameType.Goaway).payload, 0), 3);
    peer.send(headersFrame(5, true), dataFrame(5, true, [1]));
    assert.equal(peer.requests.length, 2, 'streams above the last id are ignored');
    assert.deepEqual(peer.frames(), []);
    peer.requests[1]!.respond();
    assert.equal(peer.connection.phase, Phase.Draining);
    peer.requests[0]!.respond();
    const types = peer.frames().map(({ type }) => type);
    assert.deepEqual(types.slice(-3), [FrameType.Headers, FrameType.Data, FrameType.Headers]);
    assert.equal(peer.connection.phase, Phase.Finished);
  });

  it('times out waiting for the ping ack', () => {
    const peer = Peer.open({ keepaliveTimeoutMs: 20_000 });
    peer.connection.shutdown();
    peer.frames();
    peer.connection.tick(peer.nowMs + 20_000);
    assert.equal(peer.connection.phase, Phase.Draining);
    peer.connection.tick(peer.nowMs + 20_001);
    assert.equal(readUint31(peer.expectFrame(FrameType.Goaway).payload, 0), 0);
    assert.equal(peer.connection.phase, Phase.Finished);
  });

  it('closes a connection immediately before the handshake', () => {
    const peer = new Peer();
    peer.frames();
    peer.connection.shutdown();
    peer.expectGoaway(ErrorCode.NoError);
  });

  it('by the peer lets open streams complete', () => {
    const peer = Peer.open();
    peer.send(headersFrame(1, true), GOAWAY_FRAME);
    assert.equal(peer.connection.phase, Phase.Open);
    peer.request.respond();
    assert.equal(peer.frames().length, 3);
    assert.equal(peer.connection.phase, Phase.Finished);
  });
});

describe('timeouts', () => {
  it('close a connection that does not complete the handshake', () => {
    for (const first of [CLIENT_PREFACE.slice(0, 10), CLIENT_PREFACE]) {
      const peer = new Peer({ prefaceTimeoutMs: 10_000 });
      peer.frames();
      peer.send(first);
      peer.connection.tick(peer.nowMs + 10_000);
      assert.ok(peer.connection.phase < Phase.Open);
      peer.connection.tick(peer.nowMs + 10_001);
      peer.expectGoaway(ErrorCode.SettingsTimeout);
    }
  });

  it("are not needed during a slow upload, because each tick returns the connection's credit", () => {
    const peer = Peer.open();
    peer.send(headersFrame(1, false));
    const tickAfter = (bytes: number): number[] => {
      peer.send(dataFrame(1, false, new Uint8Array(bytes)));
      peer.frames();
      peer.connection.tick(peer.nowMs);
      const updates = peer.frames().filter(({ type, streamId }) => type === FrameType.WindowUpdate && streamId === 0);
      return updates.map(({ payload }) => readUint31(payload, 0));
    };
    assert.deepEqual([16_384, 16_384, 0, 100, 16_384].map(tickAfter), [[16_384], [16_384], [], [], [16_484]]);
  });

  it('ping an idle connection and close it if no ack arrives', () => {
    const peer = Peer.open({ keepaliveIntervalMs: 60_000, keepaliveTimeoutMs: 20_000 });
    peer.send(headersFrame(1, true));
    peer.connection.tick(1_000);
    peer.connection.tick(60_999);
    assert.deepEqual(peer.frames(), []);
    peer.connection.tick(61_000);
    const ping = peer.expectFrame(FrameType.Ping);
    peer.send(frame(FrameType.Ping, Flag.Ack, 0, ping.payload));
    peer.connection.tick(62_000);
    peer.connection.tick(122_000);
    assert.equal(peer.expectFrame(FrameType.Ping).flags, 0);
    peer.connection.tick(141_999);
    assert.equal(peer.connection.phase, Phase.Open);
    peer.connection.tick(142_000);
    assert.equal(peer.connection.phase, Phase.Finished);
    assert.deepEqual(peer.request.resets, [{ cause: 'connection', code: ErrorCode.NoError }]);
  });
});

describe('client pings', () => {
  const ping = frame(FrameType.Ping, 0, 0, [2, 4, 16, 16, 9, 14, 7, 7]);

  it('are acknowledged immediately at any rate by default', () => {
    const peer = Peer.open();
    for (let turn = 0; turn < 100; turn += 1) {
      peer.send(ping);
      assert.equal(peer.expectFrame(FrameType.Ping).flags, Flag.Ack);
    }
  });

  it('close the connection at the third strike when a minimum interval is set', () => {
    const peer = Peer.open({ pingIntervalMsMin: 5_000 });
    peer.send(headersFrame(1, false));
    for (let turn = 0; turn < 3; turn += 1) {
      peer.send(ping);
      assert.equal(peer.connection.phase, Phase.Open);
    }
    peer.frames();
    peer.send(ping);
    const goaway = peer.expectFrame(FrameType.Goaway);
    assert.equal(readUint32(goaway.payload, 4), ErrorCode.EnhanceYourCalm);
    assert.equal(String.fromCharCode(...goaway.payload.subarray(8)), 'too_many_pings');
  });

  it('are not strikes after we sent data', () => {
    const peer = Peer.open({ pingIntervalMsMin: 5_000 });
    peer.onRequest = request => request.respond();
    for (let id = 1; id < 41; id += 2) peer.send(headersFrame(id, true), ping);
    peer.frames();
    peer.send(frame(FrameType.Ping, 0, 0, new Uint8Array(8)));
    assert.equal(peer.expectFrame(FrameType.Ping).flags, Flag.Ack);
  });

  it('are not strikes after a headers-only response', () => {
    const peer = Peer.open({ pingIntervalMsMin: 5_000 });
    peer.onRequest = ({ stream }) => stream.sendHeaders(OK_HEADERS, true);
    for (let id = 1; id < 41; id += 2) peer.send(headersFrame(id, true), ping);
    peer.frames();
    peer.expectAlive();
  });

  it('close the connection when they are frequent and no call is active', () => {
    const peer = Peer.open({ pingIntervalMsMin: 5_000 });
    for (let turn = 0; turn < 4; turn += 1) {
      peer.nowMs += 6_000;
      peer.send(ping);
    }
    assert.equal(peer.connection.phase, Phase.Finished);
  });
});

describe('closing a connection', () => {
  it('notifies every receiver exactly once, whatever the cause', () => {
    for (const end of [
      (peer: Peer) => peer.connection.abort(),
      (peer: Peer) => peer.send(frame(FrameType.Ping, 0, 1, new Uint8Array(8))),
      (peer: Peer) => peer.connection.fail(ErrorCode.InternalError, 'test'),
    ]) {
      const peer = Peer.open();
      peer.send(headersFrame(1, false), headersFrame(3, true), headersFrame(5, false), rstStreamFrame(5, 8));
      end(peer);
      end(peer);
      peer.connection.abort();
      assert.deepEqual(
        peer.requests.map(({ resets }) => resets.map(({ cause }) => cause)),
        [['connection'], ['connection'], ['peer']],
      );
      assert.equal(peer.connection.streams, 0);
      for (const { stream } of peer.requests) stream.release();
      assert.equal(peer.connection.handlers, 0);
      for (const request of peer.requests) request.respond();
      assert.equal(peer.frames().filter(({ type }) => type === FrameType.Headers).length, 0);
    }
  });

  it('ignores all later frames', () => {
    const peer = Peer.open();
    peer.send(frame(FrameType.Ping, 0, 1, new Uint8Array(8)), headersFrame(1, true));
    peer.expectGoaway(ErrorCode.ProtocolError);
    assert.equal(peer.requests.length, 0);
  });
});

it('a connection calls wake once until its output is taken', () => {
  const peer = Peer.open();
  const before = peer.wakes;
  peer.send(headersFrame(1, true), headersFrame(3, true));
  for (const request of peer.requests) request.respond();
  assert.equal(peer.wakes, before + 1);
  peer.frames();
  peer.send(headersFrame(5, true));
  peer.requests[2]!.respond();
  assert.equal(peer.wakes, before + 2);
});

describe("the ack of grpc-go's bandwidth ping", () => {
  const payload = [2, 4, 16, 16, 9, 14, 7, 7];
  const ping = frame(FrameType.Ping, 0, 0, payload);
  const takeAcks = (peer: Peer) =>
    peer
      .frames()
      .filter(({ type, flags }) => type === FrameType.Ping && flags === Flag.Ack)
      .map(ack => [...ack.payload]);

  for (const [when, trigger] of Object.entries({
    'with the next response': (peer: Peer) => peer.request.respond(),
    'at the next tick': (peer: Peer) => peer.connection.tick(peer.nowMs + 1_000),
  })) {
    it(`causes no write of its own, and is sent once ${when}`, () => {
      const peer = Peer.open();
      peer.wakes = 0;
      peer.send(ping, headersFrame(1, true));
      assert.equal(peer.wakes, 0);
      trigger(peer);
      assert.deepEqual([peer.wakes, takeAcks(peer), takeAcks(peer)], [1, [payload], []]);
    });
  }

  it('precedes the ack of a later ping, which is not delayed', () => {
    const peer = Peer.open();
    const other = Array<number>(8).fill(0);
    peer.wakes = 0;
    peer.send(ping, frame(FrameType.Ping, 0, 0, other));
    assert.deepEqual([peer.wakes, takeAcks(peer)], [1, [payload, other]]);
  });
});
