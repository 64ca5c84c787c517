/**
 * Stream receive windows: incomplete messages wait for capacity, and no stream starves.
 *
 * The receivers collect messages of given sizes, as a message reader does. The window is 1,000 bytes, and two streams
 * may be wide, with 10,000 bytes in total.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import type { BodyListener } from '../../src/host/gateway/exchange.js';
import { Http2Exchange } from '../../src/host/gateway/http2.js';
import { ErrorCode } from '../../src/http2/error-codes.js';
import { readUint31 } from '../../src/http2/frames.js';
import { dataFrame, type Fields, FrameType, headersFrame, Peer, POST, type Request, rstStreamFrame } from './peer.js';

const WINDOW_BYTES = 1_000;
const LIMITS = { streamWindowBytes: WINDOW_BYTES, wideStreamsMax: 2, wideBytesMax: 10_000 };

/** A WINDOW_UPDATE that the connection sent for a stream. */
type WindowUpdate = readonly [streamId: number, bytes: number];

function windowUpdates(peer: Peer): WindowUpdate[] {
  const updates = peer.frames().filter(({ type, streamId }) => type === FrameType.WindowUpdate && streamId !== 0);
  return updates.map(({ streamId, payload }) => [streamId, readUint31(payload, 0)]);
}

/** Makes a receiver collect messages of these sizes in order, repeating the last size. */
function collect(request: Request, sizes: number[]): void {
  let consumed = 0;
  request.dataHook = () => {
    let left = request.received.length - consumed;
    consumed = request.received.length;
    while (left > 0) {
      const taken = Math.min(left, sizes[0]! - request.heldBytes);
      left -= taken;
      request.heldBytes += taken;
      if (request.heldBytes < sizes[0]!) continue;
      request.heldBytes = 0;
      if (sizes.length > 1) sizes.shift();
    }
    request.missingBytes = request.heldBytes === 0 ? 0 : sizes[0]! - request.heldBytes;
  };
}

/** Opens streams 1, 3, 5, …, each with messages of the given sizes. */
function collecting(...parts: number[][]): Peer {
  const peer = Peer.open(LIMITS);
  for (const [index, sizes] of parts.entries()) {
    peer.send(headersFrame(2 * index + 1, false));
    collect(peer.requests[index]!, [...sizes]);
  }
  return peer;
}

function send(peer: Peer, streamId: number, bytes: number): WindowUpdate[] {
  peer.send(dataFrame(streamId, false, new Uint8Array(bytes)));
  return windowUpdates(peer);
}

/** Sends the last bytes of a request and responds to it. */
function finish(peer: Peer, streamId: number, bytes: number): WindowUpdate[] {
  peer.send(dataFrame(streamId, true, new Uint8Array(bytes)));
  assert.deepEqual(windowUpdates(peer), [], 'the capacity stays reserved until the response');
  peer.requests[streamId >>> 1]!.respond();
  return windowUpdates(peer);
}

describe('a narrow stream', () => {
  it('gets no window update for buffered bytes until the message is complete', () => {
    const peer = collecting([900]);
    assert.deepEqual(send(peer, 1, 800), []);
    assert.deepEqual(send(peer, 1, 99), []);
    assert.deepEqual(send(peer, 1, 1), [[1, 900]]);
  });

  it('gets a window update for consumed bytes so that the current message fits', () => {
    const peer = collecting([400, 700]);
    assert.deepEqual(send(peer, 1, 900), [[1, 400]], '500 are held, 200 missing, 100 were left');
    assert.deepEqual(send(peer, 1, 200), [[1, 700]]);
  });

  it('is not blocked by queued streams while its messages are small', () => {
    const peer = collecting([6_000], [6_000], [6_000], [300]);
    for (const id of [1, 3, 5]) send(peer, id, 1_000);
    let window = WINDOW_BYTES;
    for (let turn = 0; turn < 200; turn += 1) {
      const bytes = Math.min(window, 250 + (turn % 7) * 100);
      window -= bytes;
      for (const [streamId, increment] of send(peer, 7, bytes)) {
        assert.equal(streamId, 7);
        window += increment;
      }
      assert.ok(window >= 300 && window <= WINDOW_BYTES, `${window} bytes are open`);
    }
  });

  it('is reset without affecting others if it exceeds its window while queued', () => {
    const peer = collecting([9_000], [9_000]);
    for (const id of [1, 3]) send(peer, id, 1_000);
    peer.send(dataFrame(3, false, [0]));
    peer.expectReset(3, ErrorCode.FlowControlError);
    assert.deepEqual(send(peer, 1, 8_000), [[1, 1_000]]);
  });
});

describe('a wide stream', () => {
  it('gets a window for its entire message, then becomes narrow again', () => {
    const peer = collecting([5_000, 100]);
    assert.deepEqual(send(peer, 1, 10), [[1, 4_000]], '4,990 are missing, 990 were left');
    assert.deepEqual(send(peer, 1, 4_000), []);
    assert.deepEqual(send(peer, 1, 990), [[1, 1_000]]);
  });

  it('gets a window update to make up for padding', () => {
    const peer = collecting([5_000]);
    send(peer, 1, 10);
    peer.send(Uint8Array.from([0, 1, 0, 0, 8, 0, 0, 0, 1, 255, ...new Array<number>(255).fill(0)]));
    assert.deepEqual(windowUpdates(peer), []);
    let window = 4_990 - 256;
    for (let sent = 10; sent < 5_000; ) {
      const bytes = Math.min(window, 5_000 - sent, 470);
      assert.ok(bytes > 0, 'the window let it finish');
      sent += bytes;
      window -= bytes;
      for (const [, increment] of send(peer, 1, bytes)) window += increment;
    }
    assert.ok(window > 500 && window <= 1_000, `${window} bytes are open`);
  });

  it('gets one window at a time if the remaining size is unknown', () => {
    const peer = collecting([6_000], [0]);
    const [, unknownSize] = peer.requests;
    unknownSize!.dataHook = () => {
      unknownSize!.heldBytes = unknownSize!.received.length;
      unknownSize!.missingBytes = WINDOW_BYTES / 2;
    };
    assert.deepEqual(send(peer, 3, 500), []);
    assert.deepEqual(send(peer, 3, 1), [[3, 501]]);
    for (let turn = 0; turn < 20; turn += 1) assert.deepEqual(send(peer, 3, 501), [[3, 501]]);
    assert.deepEqual(send(peer, 1, 1_000), [], 'stream 3 uses all the capacity');
    assert.deepEqual(finish(peer, 3, 1), [[1, 5_000]]);
  });
});

describe('the queue of waiting streams', () => {
  it('advances in FIFO order', () => {
    const peer = collecting(...new Array<number[]>(6).fill([4_000]));
    const first = [1, 3, 9, 5, 11, 7].map(id => send(peer, id, 1_000));
    assert.deepEqual(first, [[[1, 3_000]], [[3, 3_000]], [], [], [], []]);
    const next = [3, 1, 5, 9, 11, 7].map(id => finish(peer, id, 3_000));
    assert.deepEqual(next, [[[9, 3_000]], [[5, 3_000]], [[11, 3_000]], [[7, 3_000]], [], []]);
  });

  it('is limited by total bytes, except for a single wide stream', () => {
    const peer = collecting([6_000], [50_000], [2_000], [2_000]);
    const first = [1, 3, 5, 7].map(id => send(peer, id, 1_000));
    assert.deepEqual(first, [[[1, 5_000]], [], [], []], 'no stream overtakes the second');
    assert.deepEqual(finish(peer, 1, 5_000), [[3, 49_000]]);
    for (let turn = 1; turn < 7; turn += 1) assert.deepEqual(send(peer, 3, 7_000), []);
    assert.deepEqual(finish(peer, 3, 7_000), [
      [5, 1_000],
      [7, 1_000],
    ]);
  });

  const releases: readonly [how: string, release: (peer: Peer) => void][] = [
    ['its message is complete', peer => peer.send(dataFrame(1, false, new Uint8Array(900)))],
    ['its message is complete and the next has started', peer => peer.send(dataFrame(1, false, new Uint8Array(901)))],
    ['the client resets it', peer => peer.send(rstStreamFrame(1, ErrorCode.Cancel))],
    ['it violates the protocol', peer => peer.send(headersFrame(1, false, [['a', 'b']]))],
    ['its handler has ended', peer => peer.requests[0]!.stream.release()],
    ['its handler resets it', peer => peer.requests[0]!.stream.reset(ErrorCode.Cancel)],
    ['its response completes before the request', peer => peer.requests[0]!.respond()],
    ['its receiver discards the buffered bytes', peer => abandon(peer)],
  ];
  for (const [how, release] of releases) {
    it(`advances when the wide stream is done: ${how}`, () => {
      const peer = collecting([1_400, 9_000], [9_000]);
      assert.deepEqual(send(peer, 1, 500), [[1, 500]], 'a narrow window stays open after the message');
      assert.deepEqual(send(peer, 3, 1_000), []);
      release(peer);
      assert.deepEqual(
        windowUpdates(peer).filter(([streamId]) => streamId === 3),
        [[3, 8_000]],
      );
    });
  }

  it('drops reset streams from its head, middle and tail', () => {
    const peer = collecting(...new Array<number[]>(7).fill([9_000]));
    for (const id of [1, 3, 5, 7, 9, 11, 13]) send(peer, id, 1_000);
    peer.send(rstStreamFrame(3, ErrorCode.Cancel));
    peer.requests[6]!.stream.reset(ErrorCode.Cancel);
    peer.send(dataFrame(7, false, [0]));
    assert.deepEqual(windowUpdates(peer), []);
    const order = [1, 5, 9, 11].flatMap(id => finish(peer, id, 8_000).map(([streamId]) => streamId));
    assert.deepEqual(order, [5, 9, 11]);
  });

  it('advances when an oversized stream at its head is reset', () => {
    const peer = collecting([6_000], [9_000], [4_000]);
    for (const id of [1, 3, 5]) send(peer, id, 1_000);
    peer.send(rstStreamFrame(3, ErrorCode.Cancel));
    assert.deepEqual(windowUpdates(peer), [[5, 3_000]]);
  });

  it('is discarded when the connection closes', () => {
    const peer = collecting(...new Array<number[]>(5).fill([9_000]));
    for (const id of [1, 3, 5, 7, 9]) send(peer, id, 1_000);
    peer.connection.fail(ErrorCode.InternalError, 'over');
    assert.deepEqual(
      peer.frames().map(({ type }) => type),
      [FrameType.Goaway],
    );
  });
});

/** Makes the receiver discard its buffered bytes while the stream stays open. */
function abandon(peer: Peer): void {
  const request = peer.requests[0]!;
  request.dataHook = undefined;
  request.heldBytes = 0;
  request.missingBytes = 0;
  peer.send(dataFrame(1, false, [0]));
}

/** A sender of random-sized messages that respects its window and sometimes cancels. */
class Sender {
  window = WINDOW_BYTES;
  left: number;
  isCanceled = false;
  readonly streamId: number;

  constructor(streamId: number, partBytes: readonly number[]) {
    this.streamId = streamId;
    this.left = partBytes.reduce((sum, bytes) => sum + bytes, 0);
  }
}

it('all streams finish with bounded buffering for random message sizes and orders', () => {
  const prng = new Prng(20_261_122);
  const sizes = [1, 50, 400, 999, 1_000, 1_001, 1_600, 4_000, 9_999, 10_000, 15_000];
  for (let round = 0; round < 20; round += 1) {
    const parts = Array.from({ length: 40 }, () =>
      Array.from({ length: 1 + prng.nextBelow(4) }, () => sizes[prng.nextBelow(sizes.length)]!),
    );
    const peer = collecting(...parts);
    const senders = parts.map((sizesOf, index) => new Sender(2 * index + 1, sizesOf));
    for (
      let active = senders;
      active.length > 0;
      active = senders.filter(({ left, isCanceled }) => left > 0 && !isCanceled)
    ) {
      const unblocked = active.filter(({ window }) => window > 0);
      assert.ok(unblocked.length > 0, 'at least one sender can make progress');
      const sender = unblocked[prng.nextBelow(unblocked.length)]!;
      if (prng.nextBelow(300) === 0) {
        sender.isCanceled = true;
        peer.send(rstStreamFrame(sender.streamId, ErrorCode.Cancel));
        peer.requests[sender.streamId >>> 1]!.heldBytes = 0;
      } else {
        const bytes = Math.min(sender.left, sender.window, 1 + prng.nextBelow(2_000));
        sender.left -= bytes;
        sender.window -= bytes;
        peer.send(dataFrame(sender.streamId, sender.left === 0, new Uint8Array(bytes)));
        if (sender.left === 0) peer.requests[sender.streamId >>> 1]!.respond();
      }
      for (const [streamId, bytes] of windowUpdates(peer)) senders[streamId >>> 1]!.window += bytes;
      const held = peer.requests.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
      assert.ok(held <= 15_000 + 40 * WINDOW_BYTES, `${held} bytes are held`);
    }
    assert.equal(
      senders.filter(({ isCanceled }) => !isCanceled).length,
      peer.requests.filter(({ ended }) => ended).length,
    );
  }
});

describe('a gateway request body', () => {
  const json: Fields = POST.map(([name, value]) => [name, name === 'content-type' ? 'application/json' : value]);

  /** Returns a peer with one gateway exchange. Without `reader`, the whole body is buffered. */
  function gateway(fields: Fields, reader?: BodyListener): Peer {
    const peer = new Peer({ wideBytesMax: 200_000 }, (stream, head) => {
      const exchange = new Http2Exchange(stream, head, { address: '', port: 0, commonName: undefined });
      if (reader !== undefined) exchange.read(reader);
      return exchange;
    });
    peer.handshake();
    peer.send(headersFrame(1, false, [...json, ...fields]));
    return peer;
  }

  const sendTimes = (peer: Peer, times: number): WindowUpdate[] =>
    Array.from({ length: times }, () => send(peer, 1, 16_384)).flat();

  it('gets its entire window at once if its length is known', () => {
    const peer = gateway([['content-length', '1000000']]);
    assert.deepEqual(send(peer, 1, 1), [[1, 1_000_000 - 65_535]]);
    assert.deepEqual(sendTimes(peer, 60), []);
  });

  it('gets one window at a time if its length is unknown, even before it is read', () => {
    assert.deepEqual(sendTimes(gateway([]), 40), new Array<WindowUpdate>(20).fill([1, 2 * 16_384]));
  });

  it('gets regular window updates if its reader buffers nothing', () => {
    const ignore = () => undefined;
    const peer = gateway([], { onData: ignore, onEnd: ignore, onGone: ignore, onDrain: ignore, heldBytes: 0 });
    assert.deepEqual(sendTimes(peer, 4), [
      [1, 2 * 16_384],
      [1, 2 * 16_384],
    ]);
  });
});
