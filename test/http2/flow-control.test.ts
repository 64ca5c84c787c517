/**
 * Flow control in both directions (RFC 9113 §5.2, §6.9), back-pressure, and fairness between streams.
 */

import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ErrorCode } from '../../src/http2/error-codes.js';
import { readUint31 } from '../../src/http2/frames.js';
import { HeaderSet } from '../../src/http2/hpack/encoder.js';
import { SEGMENT_BYTES } from '../../src/http2/output.js';
import type { Stream } from '../../src/http2/stream.js';
import {
  dataFrame,
  END_TRAILERS,
  Flag,
  type Frame,
  FrameType,
  frame,
  headersFrame,
  OK_HEADERS,
  Peer,
  rstStreamFrame,
  Setting,
  settingsFrame,
  settingsOf,
  windowUpdateFrame,
} from './peer.js';

const KIB = 1_024;
const EMPTY = new Uint8Array(0);
const data = (frames: readonly Frame[]): Frame[] => frames.filter(({ type }) => type === FrameType.Data);
const bytesOf = (frames: readonly Frame[]): number =>
  data(frames).reduce((sum, { payload }) => sum + payload.length, 0);

it('a connection announces its windows in its first frames', () => {
  const peer = new Peer({ streamWindowBytes: 300_000, connectionWindowBytes: 500_000, concurrentStreamsMax: 7 });
  const [settings, update] = peer.frames();
  assert.deepEqual([settings!.type, settings!.flags], [FrameType.Settings, 0]);
  const values = settingsOf(settings!.payload);
  assert.equal(values.get(Setting.InitialWindowSize), 300_000);
  assert.equal(values.get(Setting.MaxConcurrentStreams), 7);
  assert.deepEqual([update!.type, update!.streamId], [FrameType.WindowUpdate, 0]);
  assert.equal(readUint31(update!.payload, 0), 500_000 - 65_535);
});

it('a connection replenishes a window once half of it is used, including padding', () => {
  const peer = Peer.open({ streamWindowBytes: 1_000, connectionWindowBytes: 65_535 });
  peer.send(headersFrame(1, false), dataFrame(1, false, new Uint8Array(499)));
  assert.deepEqual(peer.frames(), []);
  peer.send(frame(FrameType.Data, Flag.Padded, 1, [0]));
  const update = peer.expectFrame(FrameType.WindowUpdate);
  assert.deepEqual([update.streamId, readUint31(update.payload, 0)], [1, 500]);
  for (let sent = 500; sent < 32_500; sent += 500) peer.send(dataFrame(1, false, new Uint8Array(500)));
  assert.deepEqual(
    peer.frames().filter(({ streamId }) => streamId === 0),
    [],
  );
  peer.send(dataFrame(1, true, new Uint8Array(400)));
  const updates = peer.frames();
  assert.deepEqual(
    updates.map(({ streamId, payload }) => [streamId, readUint31(payload, 0)]),
    [[0, 32_900]],
    'one for the connection, none for a stream that has ended',
  );
});

it('a connection rejects data that exceeds the stream or connection window', () => {
  const stream = Peer.open({ streamWindowBytes: 1_000 });
  stream.send(headersFrame(1, false), dataFrame(1, false, new Uint8Array(1_001)));
  stream.expectReset(1, ErrorCode.FlowControlError);
  const connection = Peer.open({ streamWindowBytes: 100_000, connectionWindowBytes: 65_535 });
  for (const id of [1, 3, 5]) connection.send(headersFrame(id, false));
  // The 65,535-byte window is replenished when half of it is used: once per two frames of 16 KiB.
  for (let sent = 0; sent < 6; sent += 1) connection.send(dataFrame(1, false, new Uint8Array(16 * KIB)));
  assert.equal(connection.frames().filter(({ streamId }) => streamId === 0).length, 3);
  const oversized = Peer.open({ frameBytesMax: 100_000, streamWindowBytes: 100_000, connectionWindowBytes: 65_535 });
  oversized.send(headersFrame(1, false), dataFrame(1, false, new Uint8Array(65_536)));
  oversized.expectGoaway(ErrorCode.FlowControlError);
});

it('data on closed streams counts against the connection window', () => {
  const peer = Peer.open({ connectionWindowBytes: 65_535 });
  peer.send(headersFrame(1, false));
  peer.request.stream.reset(ErrorCode.Cancel);
  peer.frames();
  for (let sent = 0; sent < 100; sent += 1) peer.send(dataFrame(1, false, new Uint8Array(KIB)));
  assert.deepEqual(
    peer.frames().map(({ type, streamId, payload }) => [type, streamId, readUint31(payload, 0)]),
    [
      [FrameType.WindowUpdate, 0, 32 * KIB],
      [FrameType.WindowUpdate, 0, 32 * KIB],
      [FrameType.WindowUpdate, 0, 32 * KIB],
    ],
  );
});

it('a connection never sends more than the stream and connection windows allow', () => {
  const peer = Peer.open({}, [[Setting.InitialWindowSize, 50_000]]);
  peer.send(headersFrame(1, true), headersFrame(3, true));
  const body = Uint8Array.from({ length: 60_000 }, (_, index) => index % 251);
  for (const { stream } of peer.requests) stream.respond(OK_HEADERS, Uint8Array.of(9), body, END_TRAILERS, false);
  let frames = peer.frames();
  assert.equal(bytesOf(frames), 65_535, 'limited by the connection window');
  assert.equal(bytesOf(frames.filter(({ streamId }) => streamId === 1)), 50_000, 'limited by the stream window');
  assert.equal(peer.connection.unsentBytes, 2 * 60_001 - 65_535);
  peer.send(windowUpdateFrame(1, 100_000));
  assert.equal(bytesOf(peer.frames()), 0, 'a stream cannot exceed the connection window');
  peer.send(windowUpdateFrame(0, 100_000));
  frames = peer.frames();
  assert.equal(bytesOf(frames.filter(({ streamId }) => streamId === 1)), 10_001);
  assert.equal(bytesOf(frames.filter(({ streamId }) => streamId === 3)), 50_000 - 15_535);
  peer.send(windowUpdateFrame(3, 10_001));
  frames = peer.frames();
  assert.equal(bytesOf(frames), 10_001);
  assert.equal(frames.at(-1)!.flags & Flag.EndStream, Flag.EndStream, 'trailers follow the last octet');
  assert.equal(peer.connection.streams, 0);
  assert.equal(peer.connection.unsentBytes, 0);
});

it('a borrowed body is copied when it has to be queued', () => {
  const peer = Peer.open({}, [[Setting.InitialWindowSize, 10]]);
  peer.send(headersFrame(1, true));
  const body = Uint8Array.from({ length: 30 }, (_, index) => index);
  peer.request.stream.respond(OK_HEADERS, Uint8Array.of(100, 101), body, END_TRAILERS, false);
  body.fill(255);
  peer.send(windowUpdateFrame(1, 100));
  const sent = data(peer.frames()).flatMap(({ payload }) => [...payload]);
  assert.deepEqual(sent, [100, 101, ...Array.from({ length: 30 }, (_, index) => index)]);
});

it('a large borrowed body is queued in segments that return to the pool when sent or canceled', () => {
  const peer = Peer.open({}, [[Setting.InitialWindowSize, 0]]);
  const segments: Uint8Array[] = Array.from({ length: 3 }, () => new Uint8Array(SEGMENT_BYTES));
  const putIntoPool = (): void => {
    for (const segment of segments) peer.pool.give(segment);
  };
  const areInPool = (): boolean[] => {
    const all = Array.from({ length: 8 }, () => peer.pool.take(true));
    return segments.map(segment => all.includes(segment));
  };
  const body = Uint8Array.from({ length: 3 * SEGMENT_BYTES + 100 }, (_, index) => index / 100);
  const expected = Buffer.from(body);
  putIntoPool();
  peer.send(headersFrame(1, true), headersFrame(3, true), headersFrame(5, true));
  peer.requests[0]!.stream.respond(OK_HEADERS, EMPTY, body, END_TRAILERS, false);
  assert.deepEqual(areInPool(), [false, false, false]);
  body.fill(255);
  peer.send(windowUpdateFrame(0, 2 * body.length), windowUpdateFrame(1, body.length));
  assert.deepEqual(Buffer.concat(data(peer.frames()).map(({ payload }) => payload)), expected);
  assert.deepEqual(areInPool(), [true, true, true], 'all were written into frames');
  peer.frames(); // after an empty batch the next begins with a small segment
  putIntoPool();
  peer.requests[1]!.stream.respond(OK_HEADERS, EMPTY, body, END_TRAILERS, false);
  assert.deepEqual(areInPool(), [false, false, false]);
  peer.send(rstStreamFrame(3, ErrorCode.Cancel));
  assert.deepEqual(areInPool(), [true, true, true], 'the stream is gone');
  const owned = segments[0]!;
  peer.requests[2]!.stream.respond(OK_HEADERS, EMPTY, owned, END_TRAILERS, true);
  peer.send(windowUpdateFrame(5, SEGMENT_BYTES));
  assert.equal(bytesOf(peer.frames()), SEGMENT_BYTES);
  assert.deepEqual(areInPool(), [false, false, false], 'an owned body is never pooled: the caller may still read it');
});

it('queued streams respect a reduced window and the maximum frame size', () => {
  const peer = Peer.open({}, [[Setting.MaxFrameSize, 20_000]]);
  peer.send(headersFrame(1, true));
  peer.request.stream.sendHeaders(OK_HEADERS, false);
  peer.request.stream.sendData(EMPTY, new Uint8Array(65_535), false);
  const sizes = data(peer.frames()).map(({ payload }) => payload.length);
  assert.equal(Math.max(...sizes), 16 * KIB);
  peer.request.stream.sendData(EMPTY, new Uint8Array(100), false);
  peer.send(settingsFrame([[Setting.InitialWindowSize, 0]]), windowUpdateFrame(0, 1_000));
  peer.send(windowUpdateFrame(1, 65_535));
  assert.equal(bytesOf(peer.frames()), 0, 'the stream window is zero');
  peer.send(windowUpdateFrame(1, 60));
  assert.equal(bytesOf(peer.frames()), 60);
});

it('streams are scheduled round-robin, so a small response overtakes a large one', () => {
  const peer = Peer.open({}, [[Setting.InitialWindowSize, 10_000_000]]);
  peer.send(headersFrame(1, true), headersFrame(3, true), headersFrame(5, true));
  const [large, other, small] = peer.requests;
  large!.stream.respond(OK_HEADERS, EMPTY, new Uint8Array(1_000 * KIB), END_TRAILERS, true);
  other!.stream.respond(OK_HEADERS, EMPTY, new Uint8Array(1_000 * KIB), END_TRAILERS, true);
  peer.frames();
  small!.respond();
  assert.equal(bytesOf(peer.frames()), 0, 'the window is used up');
  peer.send(windowUpdateFrame(0, 10 * 16 * KIB));
  const order = data(peer.frames()).map(({ streamId }) => streamId);
  assert.ok(order.indexOf(5) <= 2, `stream 5 within the first round of ${order}`);
  assert.ok(Math.abs(order.filter(id => id === 1).length - order.filter(id => id === 3).length) <= 1, `${order}`);
});

it('a connection produces no more frames than the socket accepts, however large the windows', () => {
  const peer = Peer.open({ outputBytesMax: 100_000 }, [[Setting.InitialWindowSize, 2 ** 31 - 1]]);
  peer.send(windowUpdateFrame(0, 2 ** 31 - 1 - 65_535), headersFrame(1, true));
  peer.request.stream.respond(OK_HEADERS, EMPTY, new Uint8Array(1_000_000), END_TRAILERS, true);
  assert.equal(peer.connection.wantsInput, false);
  let sent = 0;
  for (let turn = 0; turn < 20; turn += 1) {
    const bytes = bytesOf(peer.frames());
    assert.ok(bytes <= 100_000 + 16 * KIB, `${bytes} bytes at once`);
    sent += bytes;
    peer.connection.setBacklog(100_000);
    assert.equal(bytesOf(peer.frames()), 0, 'nothing while the socket is full');
    peer.connection.setBacklog(0);
  }
  assert.equal(sent, 1_000_000);
  assert.equal(peer.connection.wantsInput, true);
  assert.equal(peer.connection.streams, 0);
});

it('sendData returns false above the high-water mark, and onWritable fires once', () => {
  const peer = Peer.open({ streamDrainBytes: 1_000 }, [[Setting.InitialWindowSize, 0]]);
  peer.send(headersFrame(1, true));
  const { stream } = peer.request;
  stream.sendHeaders(OK_HEADERS, false);
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1_000), false), true);
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1), false), false);
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1), false), false);
  peer.send(windowUpdateFrame(1, 501));
  assert.equal(peer.request.drains, 0);
  peer.send(windowUpdateFrame(1, 1));
  assert.equal(peer.request.drains, 1);
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1), false), true);
  stream.end(END_TRAILERS);
  peer.send(windowUpdateFrame(1, 1_000));
  assert.equal(peer.request.drains, 1);
  assert.equal(peer.connection.streams, 0);
});

it('a receiver can send more data from within onWritable', () => {
  const peer = Peer.open({ streamDrainBytes: 1_000 }, [[Setting.InitialWindowSize, 0]]);
  peer.send(headersFrame(1, true));
  const { stream } = peer.request;
  let left = 200;
  const fill = () => {
    while (left > 0 && stream.sendData(EMPTY, new Uint8Array(700), false)) left -= 1;
  };
  peer.request.writableHook = fill;
  fill();
  let sent = bytesOf(peer.frames());
  while (stream.queuedBytes > 0) {
    peer.send(windowUpdateFrame(1, 5_000), windowUpdateFrame(0, 5_000));
    sent += bytesOf(peer.frames());
  }
  assert.equal(left, 0);
  assert.ok(sent >= 200 * 700, `${sent} bytes`);
});

it('a stream with a slow reader is reset and its receiver is notified', () => {
  const peer = Peer.open({ streamUnsentBytesMax: 10_000 }, [[Setting.InitialWindowSize, 0]]);
  peer.send(headersFrame(1, true));
  const { stream } = peer.request;
  stream.sendHeaders(OK_HEADERS, false);
  stream.sendData(EMPTY, new Uint8Array(50_000), false); // a single message may exceed the limit
  peer.frames();
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1), false), false);
  assert.deepEqual(peer.request.resets, [{ cause: 'slow-reader', code: ErrorCode.EnhanceYourCalm }]);
  assert.equal(peer.connection.unsentBytes, 0);
  peer.expectReset(1, ErrorCode.EnhanceYourCalm);
  assert.equal(stream.sendData(EMPTY, new Uint8Array(1), false), false, 'and stays reset');
});

it('the unsent bytes of all streams of a connection are limited', () => {
  const peer = Peer.open({ connectionUnsentBytesMax: 100_000 }, [[Setting.InitialWindowSize, 0]]);
  for (let id = 1; id <= 9; id += 2) peer.send(headersFrame(id, true));
  for (const { stream } of peer.requests)
    stream.respond(OK_HEADERS, EMPTY, new Uint8Array(40_000), END_TRAILERS, false);
  assert.deepEqual(
    peer.requests.map(({ resets }) => resets.length),
    [0, 0, 0, 1, 1],
  );
  assert.equal(peer.connection.unsentBytes, 120_000);
  assert.equal(peer.connection.streams, 3);
});

const WATER_MARKS = { highWaterMarkBytes: 100_000, lowWaterMarkBytes: 50_000 };

/** Returns a peer with a zero window and `requests` pending requests. */
function blockedPeer(requests: number): Peer {
  const peer = Peer.open(WATER_MARKS, [[Setting.InitialWindowSize, 0]]);
  for (let at = 0; at < requests; at += 1) peer.send(headersFrame(2 * at + 1, true));
  return peer;
}

const respond = ({ stream }: { stream: Stream }): void =>
  stream.respond(OK_HEADERS, EMPTY, new Uint8Array(40_000), END_TRAILERS, false);

it('backpressure is reported once when it starts and once when it ends', () => {
  const peer = blockedPeer(5);
  const reported = peer.requests.map(request => {
    respond(request);
    return [...peer.backpressure];
  });
  assert.deepEqual(reported, [[], [], [true], [true], [true]]);
  const steps = Array.from({ length: 10 }, () => {
    peer.send(windowUpdateFrame(0, 20_000), settingsFrame([[Setting.InitialWindowSize, 40_000]]));
    return peer.backpressure.length;
  });
  // 200,000 bytes drain as 85,535 and then 20,000 per step, so the fifth step reaches the low-water mark.
  assert.deepEqual(steps, [1, 1, 1, 1, 2, 2, 2, 2, 2, 2]);
  assert.deepEqual(peer.backpressure, [true, false]);
  assert.equal(peer.connection.unsentBytes, 0);
});

it('backpressure ends when the client cancels the requests or disconnects', () => {
  const canceled = blockedPeer(3);
  canceled.requests.forEach(respond);
  canceled.send(rstStreamFrame(1, ErrorCode.Cancel));
  assert.deepEqual(canceled.backpressure, [true]);
  canceled.send(rstStreamFrame(3, ErrorCode.Cancel));
  assert.deepEqual(canceled.backpressure, [true, false]);
  const disconnected = blockedPeer(3);
  disconnected.requests.forEach(respond);
  disconnected.connection.abort();
  assert.deepEqual(disconnected.backpressure, [true, false]);
});

it('streaming responses do not count toward connection backpressure', () => {
  const peer = blockedPeer(1);
  const { stream } = peer.request;
  stream.sendHeaders(OK_HEADERS, false);
  stream.sendData(EMPTY, new Uint8Array(150_000), false);
  assert.deepEqual(peer.backpressure, []);
  stream.end(END_TRAILERS);
  assert.deepEqual(peer.backpressure, [true]);
});

it('a response without trailers ends with its last DATA frame', () => {
  const none = new HeaderSet([]);
  const peer = Peer.open({}, [[Setting.InitialWindowSize, 6]]);
  const summarize = () =>
    peer.frames().map(({ type, flags, payload }) => (type === FrameType.Data ? [payload.length, flags] : type));
  peer.send(headersFrame(1, true));
  peer.request.stream.respondInParts(OK_HEADERS, [new Uint8Array(10)], none);
  assert.deepEqual(summarize(), [FrameType.Headers, [6, 0]]);
  peer.send(windowUpdateFrame(1, 4));
  assert.deepEqual(summarize(), [[4, Flag.EndStream]]);

  peer.send(headersFrame(3, true));
  const { stream } = peer.requests.at(-1)!;
  stream.sendHeaders(OK_HEADERS, false);
  stream.sendData(EMPTY, new Uint8Array(6), false);
  stream.end(none);
  assert.deepEqual(summarize(), [FrameType.Headers, [6, 0], [0, Flag.EndStream]]);
  assert.ok(peer.requests.every(request => request.stream.localEnded));
});
