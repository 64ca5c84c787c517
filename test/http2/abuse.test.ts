/**
 * Abusive peers: each attack runs into its limit (limits.ts). Other clients are unaffected, because connections share
 * only the thread.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ErrorCode } from '../../src/http2/error-codes.js';
import {
  block,
  dataFrame,
  type Fields,
  Flag,
  FrameType,
  frame,
  headersFrame,
  literal,
  Peer,
  Phase,
  POST,
  rstStreamFrame,
  Setting,
  settingsFrame,
  varint,
  windowUpdateFrame,
} from './peer.js';

/** Runs `action` until the connection finishes. Returns the number of iterations. */
function repeat(peer: Peer, timesMax: number, action: (turn: number) => void): number {
  for (let turn = 0; turn < timesMax; turn += 1) {
    action(turn);
    if (peer.connection.phase === Phase.Finished) return turn + 1;
    if (turn % 100 === 99) peer.frames();
  }
  return timesMax;
}

describe('rapid reset', () => {
  it('closes the connection when client resets exceed the burst limit (CVE-2023-44487)', () => {
    const peer = Peer.open({ resetsBurst: 50, resetsPerSecond: 10 });
    const turns = repeat(peer, 200, turn =>
      peer.send(headersFrame(turn * 2 + 1, false), rstStreamFrame(turn * 2 + 1, 8)),
    );
    assert.equal(turns, 51);
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
    assert.ok(peer.requests.every(({ resets }) => resets.length === 1));
  });

  it('closes the connection when the client provokes too many server resets (CVE-2025-8671)', () => {
    const peer = Peer.open({ streamErrorsBurst: 50, streamErrorsPerSecond: 10 });
    const turns = repeat(peer, 200, turn =>
      peer.send(headersFrame(turn * 2 + 1, false), windowUpdateFrame(turn * 2 + 1, 0)),
    );
    assert.equal(turns, 51);
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
  });

  it('allows resets within the rate limit indefinitely', () => {
    const peer = Peer.open({ resetsBurst: 50, resetsPerSecond: 100 });
    const turns = repeat(peer, 1_000, turn => {
      peer.nowMs += 10;
      peer.send(headersFrame(turn * 2 + 1, false), rstStreamFrame(turn * 2 + 1, 8));
    });
    assert.equal(turns, 1_000);
    peer.frames();
    peer.expectAlive();
  });

  it('counts a reset stream as concurrent until its handler finishes', () => {
    const peer = Peer.open({ concurrentStreamsMax: 2 });
    peer.send(headersFrame(1, false), rstStreamFrame(1, 8), headersFrame(3, false), rstStreamFrame(3, 8));
    assert.equal(peer.connection.streams, 0);
    assert.equal(peer.connection.handlers, 2);
    peer.send(headersFrame(5, false));
    peer.expectReset(5, ErrorCode.RefusedStream);
    peer.requests[0]!.stream.release();
    peer.requests[0]!.stream.release();
    assert.equal(peer.connection.handlers, 1);
    peer.send(headersFrame(7, false));
    assert.equal(peer.requests.length, 3);
  });
});

describe('header blocks', () => {
  const begin = frame(FrameType.Headers, 0, 1, block(POST));

  it('close the connection when split into too many frames (CVE-2024-27316)', () => {
    const peer = Peer.open({ headerBlockFramesMax: 8 });
    peer.send(begin);
    assert.equal(
      repeat(peer, 100, () => peer.send(frame(FrameType.Continuation, 0, 1, []))),
      8,
    );
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
    assert.equal(peer.requests.length, 0);
  });

  it('close the connection when they exceed the size limit', () => {
    const peer = Peer.open({ headerBlockBytesMax: 20_000 });
    peer.send(begin, frame(FrameType.Continuation, 0, 1, new Uint8Array(16_384)));
    assert.equal(peer.connection.phase, Phase.Open);
    peer.send(frame(FrameType.Continuation, 0, 1, new Uint8Array(16_384)));
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
  });

  it('close the connection when they are not finished in time', () => {
    const peer = Peer.open({ headerBlockTimeoutMs: 5_000 });
    peer.send(begin);
    peer.nowMs += 5_000;
    peer.connection.tick(peer.nowMs);
    assert.equal(peer.connection.phase, Phase.Open);
    peer.nowMs += 1;
    peer.connection.tick(peer.nowMs);
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
  });

  it('are rejected above the header list limit, and the HPACK table stays in sync', () => {
    const peer = Peer.open({ headerListBytesMax: 16_384 });
    const large = 'x'.repeat(3_900);
    const insert = [0x40, ...literal('bomb'), ...literal(large)];
    const references = new Array<number>(4).fill(0xbe);
    peer.send(frame(FrameType.Headers, Flag.EndHeaders, 1, [...block(POST), ...insert, ...references]));
    peer.expectReset(1, ErrorCode.EnhanceYourCalm);
    peer.send(frame(FrameType.Headers, Flag.EndHeaders, 3, [...block(POST), 0xbe]));
    assert.equal(peer.request.head.fields.at(-1)!.value, large, 'the next request can use the entry');
  });

  it('abort decoding when they far exceed the size or field limit', () => {
    const limits = { headerListBytesMax: 16_384, headerFieldsMax: 100 };
    for (const [value, times] of [
      ['x'.repeat(3_900), 9],
      ['x', 101],
    ] as const) {
      const peer = Peer.open(limits);
      const insert = [0x40, ...literal('bomb'), ...literal(value)];
      const references = new Array<number>(times).fill(0xbe);
      peer.send(frame(FrameType.Headers, Flag.EndHeaders, 1, [...block(POST), ...insert, ...references]));
      peer.expectGoaway(ErrorCode.CompressionError);
    }
  });

  it('accept 1 MB of cookies until the memory quota is used up', () => {
    const peer = Peer.open();
    const begin = [...block(POST), 0, ...literal('cookie'), 127, ...varint(1_000_000 - 127)];
    const bytes = Buffer.concat([Buffer.from(begin), Buffer.alloc(1_000_000, 'x')]);
    const send = (id: number): void => {
      for (let at = 0; at < bytes.length; at += 16_384) {
        const flags = at + 16_384 >= bytes.length ? Flag.EndHeaders : 0;
        peer.send(
          frame(at === 0 ? FrameType.Headers : FrameType.Continuation, flags, id, bytes.subarray(at, at + 16_384)),
        );
      }
    };
    const ids = Array.from({ length: 20 }, (_, at) => 2 * at + 1);
    for (const id of ids) send(id);
    const refused = peer.frames().filter(({ type }) => type === FrameType.RstStream);
    assert.ok(refused.every(({ payload }) => payload[3] === ErrorCode.RefusedStream));
    assert.equal(peer.requests.length + refused.length, ids.length);
    assert.equal(peer.requests.length, 16);
    assert.equal(peer.requests[0]!.head.fields.at(-1)!.value.length, 1_000_000);
    for (const request of peer.requests) request.respond();
    peer.frames();
    peer.connection.resetEarlyEnded();
    peer.frames();
    send(101);
    assert.equal(peer.requests.length, 17, 'the quota was released');
    peer.connection.abort();
  });

  it('reset only the stream when trailers are too large', () => {
    const peer = Peer.open({ headerListBytesMax: 16_384 });
    const fields: Fields = Array.from({ length: 30 }, (_, index) => [`x-${index}`, 'y'.repeat(600)] as const);
    peer.send(headersFrame(1, false));
    const bytes = block(fields);
    peer.send(
      frame(FrameType.Headers, Flag.EndStream, 1, bytes.slice(0, 16_000)),
      frame(FrameType.Continuation, Flag.EndHeaders, 1, bytes.slice(16_000)),
    );
    peer.expectReset(1, ErrorCode.EnhanceYourCalm);
    assert.deepEqual(peer.request.resets, [{ cause: 'protocol', code: ErrorCode.EnhanceYourCalm }]);
  });
});

/** Maximum number of extra frames that one request earns. */
const EARNED_MAX = 8;

describe('floods', () => {
  const floods: [name: string, limits: Record<string, number>, bytes: Uint8Array][] = [
    ['SETTINGS', { settingsBurst: 20, settingsPerSecond: 1 }, settingsFrame([])],
    ['PING', { pingsBurst: 20, pingsPerSecond: 1 }, frame(FrameType.Ping, 0, 0, new Uint8Array(8))],
    ['WINDOW_UPDATE', { windowUpdatesBurst: 20, windowUpdatesPerSecond: 1 }, windowUpdateFrame(0, 1)],
    ['empty DATA', { noopFramesBurst: 20, noopFramesPerSecond: 1 }, dataFrame(1, false, [])],
    ['PRIORITY', { noopFramesBurst: 20, noopFramesPerSecond: 1 }, frame(FrameType.Priority, 0, 1, [0, 0, 0, 0, 9])],
    ['unknown frames', { noopFramesBurst: 20, noopFramesPerSecond: 1 }, frame(0xee, 0, 0)],
    [
      'unsolicited SETTINGS acks',
      { noopFramesBurst: 20, noopFramesPerSecond: 1 },
      frame(FrameType.Settings, Flag.Ack, 0),
    ],
    [
      'unsolicited PING acks',
      { noopFramesBurst: 20, noopFramesPerSecond: 1 },
      frame(FrameType.Ping, Flag.Ack, 0, new Uint8Array(8)),
    ],
  ];
  for (const [name, limits, bytes] of floods) {
    it(`of ${name} close the connection only above the rate limit`, () => {
      const flooded = Peer.open(limits);
      flooded.send(headersFrame(1, false));
      const turns = repeat(flooded, 100, () => flooded.send(bytes));
      assert.ok(turns >= 20 && turns <= 21 + EARNED_MAX, `${turns} frames`);
      flooded.expectGoaway(ErrorCode.EnhanceYourCalm);
      const throttled = Peer.open(limits);
      throttled.send(headersFrame(1, false));
      repeat(throttled, 100, () => {
        throttled.nowMs += 1_000;
        throttled.send(bytes);
      });
      throttled.frames();
      throttled.expectAlive();
    });
  }

  it('of RST_STREAM on closed streams close the connection', () => {
    const peer = Peer.open({ noopFramesBurst: 20 });
    peer.send(headersFrame(1, false));
    const turns = repeat(peer, 100, () => peer.send(rstStreamFrame(1, 8)));
    assert.ok(turns <= 22 + EARNED_MAX, `${turns} frames`);
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
  });

  it('do not include window updates earned by our DATA frames', () => {
    const peer = Peer.open({ windowUpdatesBurst: 20, windowUpdatesPerSecond: 0.001 });
    peer.onRequest = request => request.respond();
    for (let id = 1; id < 400; id += 2) {
      peer.send(headersFrame(id, true), windowUpdateFrame(0, 2));
      peer.frames();
    }
    peer.expectAlive();
  });

  it('pause reading when the peer does not read the acks', () => {
    const peer = Peer.open({ outputBytesMax: 10_000 });
    let pings = 0;
    while (peer.connection.wantsInput) {
      peer.send(frame(FrameType.Ping, 0, 0, new Uint8Array(8)));
      pings += 1;
    }
    assert.ok(pings <= 10_000 / 17 + 1, `${pings} acks are queued`);
  });
});

it('SETTINGS with too many entries closes the connection', () => {
  const peer = Peer.open({ settingsPerFrameMax: 2 });
  peer.send(
    settingsFrame([
      [4, 1],
      [4, 2],
      [4, 3],
    ]),
  );
  peer.expectGoaway(ErrorCode.EnhanceYourCalm);
});

describe('unread responses', () => {
  it('close the connection when a large backlog makes no progress', () => {
    const peer = Peer.open({ stalledBytesMax: 1_000, stalledTimeoutMs: 5_000 }, [[Setting.InitialWindowSize, 10]]);
    peer.onRequest = request => request.respond('x'.repeat(2_000));
    peer.send(headersFrame(1, true));
    const advance = (ms: number): void => {
      peer.nowMs += ms;
      peer.connection.tick(peer.nowMs);
      peer.frames();
    };
    advance(1_000);
    advance(4_000);
    peer.send(windowUpdateFrame(1, 1)); // progress resets the timeout
    advance(4_000);
    advance(1_000);
    advance(4_999);
    assert.equal(peer.connection.phase, Phase.Open);
    peer.nowMs += 1;
    peer.connection.tick(peer.nowMs);
    peer.expectGoaway(ErrorCode.EnhanceYourCalm);
  });

  it('do not close the connection while the backlog is small', () => {
    const peer = Peer.open({ stalledBytesMax: 3_000, stalledTimeoutMs: 5_000 }, [[Setting.InitialWindowSize, 10]]);
    peer.onRequest = request => request.respond('x'.repeat(2_000));
    peer.send(headersFrame(1, true));
    peer.frames();
    for (let turn = 0; turn < 100; turn += 1) {
      peer.nowMs += 1_000;
      peer.connection.tick(peer.nowMs);
    }
    assert.equal(peer.connection.phase, Phase.Open);
  });

  it('reset streams of a connection above its share once the process-wide limit is reached', () => {
    const limits = { sharedUnsentBytesMax: 3_000, unsentShareBytes: 1_000 };
    const shared = { bytes: 0 };
    const [greedy, modest] = [limits, limits].map(each => Peer.open(each, [[Setting.InitialWindowSize, 0]], shared));
    for (const [peer, bytes] of [
      [greedy!, 3_500],
      [modest!, 500],
    ] as const) {
      peer.onRequest = request => request.respond('x'.repeat(bytes));
      peer.send(headersFrame(1, true));
      peer.frames();
      peer.send(headersFrame(3, true));
    }
    greedy!.expectReset(3, ErrorCode.EnhanceYourCalm);
    assert.equal(modest!.connection.streams, 2);
    greedy!.connection.abort();
    modest!.connection.abort();
    assert.equal(shared.bytes, 0);
  });
});

describe('delayed frames', () => {
  it('are ignored on streams that we reset, even after the id is evicted', () => {
    const peer = Peer.open({ resetStreamsRemembered: 4 });
    for (let id = 1; id < 21; id += 2) {
      peer.send(headersFrame(id, false));
      peer.requests.at(-1)!.stream.reset(ErrorCode.Cancel);
    }
    peer.frames();
    for (let id = 1; id < 21; id += 2) peer.send(dataFrame(id, false, [1]), headersFrame(id, true, [['x', 'y']]));
    assert.deepEqual(peer.frames(), []);
    peer.expectAlive();
  });

  it('are ignored on a stream whose response completed before its request', () => {
    const peer = Peer.open();
    peer.onRequest = request => request.respond();
    peer.send(headersFrame(1, false));
    const types = peer.frames().map(({ type }) => type);
    assert.deepEqual(types, [FrameType.Headers, FrameType.Data, FrameType.Headers]);
    assert.equal(peer.connection.hasEndedEarly(), true);
    peer.connection.resetEarlyEnded();
    peer.expectReset(1, ErrorCode.NoError);
    peer.send(dataFrame(1, false, [1]), windowUpdateFrame(1, 5), rstStreamFrame(1, 8), dataFrame(1, true, [1]));
    assert.deepEqual(peer.frames(), []);
    assert.deepEqual(peer.request.received, []);
    peer.expectAlive();
  });

  it('avoid the RST_STREAM if they end the request within the grace period', () => {
    const peer = Peer.open();
    peer.onRequest = request => request.respond();
    peer.send(headersFrame(1, false));
    assert.deepEqual(
      peer.frames().map(({ type }) => type),
      [FrameType.Headers, FrameType.Data, FrameType.Headers],
    );
    peer.send(dataFrame(1, true, [1]));
    peer.connection.resetEarlyEnded();
    assert.deepEqual(peer.frames(), []);
    assert.equal(peer.request.ended, true);
    assert.equal(peer.connection.streams, 0);
    assert.equal(peer.connection.handlers, 0);
  });
});
