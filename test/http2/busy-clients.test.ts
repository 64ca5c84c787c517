/**
 * Things that well-behaved clients do thousands of times at once on one connection. Mistaking one for an attack would
 * drop all watches and lease keep-alives on the connection. The rate limits are therefore almost zero here, and no case
 * may depend on them.
 *
 * test/host/grpc/long-one-connection.test.ts runs the same cases with a real client and compares with etcd.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ErrorCode } from '../../src/http2/error-codes.js';
import { WINDOW_BYTES_DEFAULT } from '../../src/http2/frames.js';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../src/http2/limits.js';
import {
  dataFrame,
  FrameType,
  frame,
  headersFrame,
  Peer,
  Phase,
  rstStreamFrame,
  Setting,
  windowUpdateFrame,
} from './peer.js';

const CALLS = 1_000;
/** Enough for the handshake. */
const MINIMAL_LIMITS = {
  resetsBurst: 0,
  resetsPerSecond: 0,
  noopFramesBurst: 2,
  noopFramesPerSecond: 0,
  windowUpdatesBurst: 0,
  windowUpdatesPerSecond: 0,
  streamErrorsBurst: 0,
  streamErrorsPerSecond: 0,
};
const IDS = Array.from({ length: CALLS }, (_, at) => 2 * at + 3);

/** Returns a peer with a long-running call that must survive. */
function withWatch(limits: Partial<Http2Limits> = {}, windowBytes = WINDOW_BYTES_DEFAULT): Peer {
  const peer = Peer.open({ ...MINIMAL_LIMITS, ...limits }, [[Setting.InitialWindowSize, windowBytes]]);
  peer.send(headersFrame(1, false));
  peer.frames();
  return peer;
}

function expectWatch(peer: Peer): void {
  peer.frames();
  peer.expectAlive();
  assert.deepEqual(peer.requests[0]!.resets, []);
}

describe('a connection stays open when the client', () => {
  it('updates both windows for each new call, as the C core does', () => {
    const peer = withWatch();
    for (const id of IDS) peer.send(headersFrame(id, true), windowUpdateFrame(id, 5), windowUpdateFrame(0, 5));
    expectWatch(peer);
  });

  it('updates both windows after every 4 KB that it reads', () => {
    const peer = withWatch();
    peer.onRequest = request => request.respond('x'.repeat(16_000));
    for (const id of IDS.slice(0, 50)) {
      peer.send(headersFrame(id, true));
      peer.frames();
      for (let step = 0; step < 4; step += 1) peer.send(windowUpdateFrame(1, 4_000), windowUpdateFrame(0, 4_000));
    }
    expectWatch(peer);
  });

  it('cancels all its calls at once', () => {
    const peer = withWatch();
    for (const id of IDS) peer.send(headersFrame(id, true));
    peer.send(...IDS.map(id => rstStreamFrame(id, ErrorCode.Cancel)));
    expectWatch(peer);
    assert.equal(peer.connection.streams, 1);
  });

  it('cancels calls whose responses are in flight', () => {
    const peer = withWatch();
    for (const id of IDS) peer.send(headersFrame(id, false));
    for (const request of peer.requests.slice(1)) request.respond();
    peer.frames();
    peer.send(...IDS.map(id => rstStreamFrame(id, ErrorCode.Cancel)));
    expectWatch(peer);
  });

  it('ends requests after their responses are complete', () => {
    const peer = withWatch();
    peer.onRequest = request => request.respond();
    for (const id of IDS) peer.send(headersFrame(id, false));
    peer.frames();
    for (const id of IDS) peer.send(dataFrame(id, true, []));
    expectWatch(peer);
  });

  it('resets calls that were canceled before their HEADERS were sent', () => {
    const { noopFramesBurst } = HTTP2_LIMITS_DEFAULT;
    const peer = withWatch({ noopFramesBurst });
    for (const id of IDS) peer.send(rstStreamFrame(id, ErrorCode.Cancel));
    peer.connection.tick(peer.nowMs);
    expectWatch(peer);
    const next = 2 * CALLS + 5;
    peer.send(rstStreamFrame(next - 2, ErrorCode.Cancel), headersFrame(next, true));
    assert.equal(peer.requests.length, 2);
    for (const { stream } of peer.requests) stream.reset(ErrorCode.Cancel);
    peer.frames();
    peer.connection.tick(peer.nowMs);
    assert.equal(peer.connection.phase, Phase.Open, 'a later call has started');
  });

  it('exceeds the concurrent stream limit', () => {
    const peer = withWatch({ concurrentStreamsMax: 100 });
    for (const id of IDS) peer.send(headersFrame(id, false));
    const refused = peer.frames().filter(({ type }) => type === FrameType.RstStream);
    assert.equal(refused.length, CALLS - 99);
    assert.ok(refused.every(({ payload }) => payload[3] === ErrorCode.RefusedStream));
    expectWatch(peer);
  });

  it('reads so slowly that its streams are reset', () => {
    const limits = { streamUnsentBytesMax: 10 };
    const peer = withWatch(limits, 0);
    const bytes = new Uint8Array(20);
    for (const id of IDS) {
      peer.send(headersFrame(id, true));
      const { stream } = peer.requests.at(-1)!;
      for (let message = 0; message < 2; message += 1) stream.sendData(bytes, bytes, true);
    }
    assert.equal(peer.requests.at(-1)!.resets[0]?.cause, 'slow-reader');
    expectWatch(peer);
  });

  it('sends PRIORITY and an extension frame with every request', () => {
    const peer = withWatch();
    for (const id of IDS) {
      peer.send(headersFrame(id, true), frame(FrameType.Priority, 0, id, [0, 0, 0, 0, 9]), frame(0x10, 0, 0, [0]));
    }
    expectWatch(peer);
  });
});
