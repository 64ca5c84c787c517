/**
 * Frame-level tests of calls: what the client and the service receive for each way a call can end.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Call, CallListener, CancelReason } from '../../../src/host/grpc/call.js';
import { GrpcCounts } from '../../../src/host/grpc/counts.js';
import { Deadlines } from '../../../src/host/grpc/deadlines.js';
import { MessageBuffers } from '../../../src/host/grpc/message-buffers.js';
import { acceptCall, type ServingContext } from '../../../src/host/grpc/server-call.js';
import type { Http2Limits } from '../../../src/http2/limits.js';
import {
  dataFrame,
  type Fields,
  Flag,
  type Frame,
  FrameType,
  headersFrame,
  Peer,
  Phase,
  POST,
  rstStreamFrame,
  Setting,
  windowUpdateFrame,
} from '../../http2/peer.js';

/** Records everything that a call's listener receives. */
class RecordingListener implements CallListener {
  readonly call: Call;
  readonly messages: number[][] = [];
  halfCloses = 0;
  cancels: CancelReason[] = [];
  drains = 0;
  onMessage: (() => void) | undefined = undefined;

  constructor(call: Call) {
    this.call = call;
  }

  message(bytes: Uint8Array): void {
    assert.equal(this.cancels.length, 0);
    this.messages.push([...bytes]);
    this.onMessage?.();
  }

  halfClose(): void {
    assert.equal(this.cancels.length, 0);
    this.halfCloses += 1;
    assert.equal(this.halfCloses, 1);
  }

  cancel(reason: CancelReason): void {
    this.cancels.push(reason);
    assert.equal(this.cancels.length, 1);
  }

  drain(): void {
    this.drains += 1;
  }
}

class Server {
  readonly peer: Peer;
  readonly calls: RecordingListener[] = [];
  readonly deadlines: Deadlines;
  onCall: ((listener: RecordingListener) => void) | undefined = undefined;

  constructor(limits: Partial<Http2Limits> = {}, settings: [number, number][] = []) {
    this.deadlines = new Deadlines(10, 1_000);
    const context: ServingContext = {
      deadlines: this.deadlines,
      clock: () => this.peer.nowMs,
      receiveBytesMax: 1_000,
      counts: new GrpcCounts(),
      service: call => {
        const listener = new RecordingListener(call);
        this.calls.push(listener);
        this.onCall?.(listener);
        return listener;
      },
    };
    const from = {
      peer: { address: '192.0.2.1', port: 4_711, commonName: undefined },
      buffers: new MessageBuffers(1_000),
    };
    this.peer = new Peer(limits, (stream, head) => acceptCall(context, stream, head, from));
    this.peer.handshake(settings);
  }

  /** Opens a call on stream 1 with additional header fields. */
  open(fields: Fields = [], endStream = false): RecordingListener {
    this.peer.send(headersFrame(1, endStream, [...POST, ...fields]));
    assert.equal(this.calls.length, 1);
    return this.calls[0]!;
  }

  sleep(ms: number): void {
    this.peer.nowMs += ms;
    this.deadlines.advance(this.peer.nowMs);
  }

  /** What the client got on stream 1: fields of headers, messages with flags, fields of trailers, RST_STREAM codes. */
  response(): { headers: string; messages: [number, number[]][]; trailers: string; resets: number[] } {
    const atOnce = this.peer.frames();
    this.peer.connection.resetEarlyEnded(); // the client has had enough time to end its request
    const frames = [...atOnce, ...this.peer.frames()].filter(({ streamId }) => streamId === 1);
    const heads = frames.filter(({ type }) => type === FrameType.Headers);
    const fields = heads.map(frame => this.peer.fields(frame).map(([name, value]) => `${name}: ${value}`));
    const ends = heads.map(({ flags }) => (flags & Flag.EndStream) !== 0);
    const whole = frames.every(({ type, payload }) => type !== FrameType.RstStream || payload[3] === 0);
    assert.ok(
      !whole || ends.every((end, index) => end === (index === ends.length - 1)),
      'the last HEADERS ends the stream, and no other',
    );
    const bytes = frames.filter(({ type }) => type === FrameType.Data).flatMap(({ payload }) => [...payload]);
    return {
      headers: fields[0]?.join(', ') ?? '',
      messages: split(bytes),
      trailers: fields[1]?.join(', ') ?? '',
      resets: frames.filter(({ type }) => type === FrameType.RstStream).map(({ payload }: Frame) => payload[3]!),
    };
  }

  /** Asserts that no stream, handler or deadline is left. */
  expectClean(): void {
    assert.equal(this.peer.connection.streams, 0);
    assert.equal(this.peer.connection.handlers, 0);
    assert.equal(this.deadlines.size, 0);
  }
}

function split(bytes: number[]): [number, number[]][] {
  const messages: [number, number[]][] = [];
  for (let at = 0; at < bytes.length; ) {
    const length = ((bytes[at + 1]! << 24) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!) >>> 0;
    messages.push([bytes[at]!, bytes.slice(at + 5, at + 5 + length)]);
    at += 5 + length;
  }
  return messages;
}

function message(bytes: ArrayLike<number>, flag = 0): number[] {
  return [flag, 0, 0, bytes.length >> 8, bytes.length & 255, ...Array.from(bytes)];
}

const OK_HEADERS = ':status: 200, content-type: application/grpc';

describe('a call', () => {
  it('exposes its path, metadata, deadline and peer', () => {
    const server = new Server();
    const { call } = server.open([
      ['grpc-timeout', '250m'],
      ['token', 'secret'],
    ]);
    assert.equal(call.path, '/service/Method');
    assert.equal(call.metadata.get('token'), 'secret');
    assert.equal(call.deadlineMs, 250);
    assert.deepEqual(call.peer, { address: '192.0.2.1', port: 4_711, commonName: undefined });
    assert.equal(call.unsentBytes, 0);
  });

  it('exchanges one message in each direction', () => {
    const server = new Server();
    const listener = server.open();
    server.peer.send(dataFrame(1, true, message([1, 2, 3])));
    assert.deepEqual([listener.messages, listener.halfCloses], [[[1, 2, 3]], 1]);
    listener.call.reply(Uint8Array.of(4, 5));
    assert.deepEqual(server.response(), {
      headers: OK_HEADERS,
      messages: [[0, [4, 5]]],
      trailers: 'grpc-status: 0',
      resets: [],
    });
    server.expectClean();
    listener.call.reply(Uint8Array.of(6));
    listener.call.end(13, 'late');
    assert.equal(listener.call.sendMessage(Uint8Array.of(7)), false);
    assert.deepEqual(server.peer.frames(), []);
    assert.deepEqual(listener.cancels, []);
  });

  it('exchanges many messages regardless of frame boundaries', () => {
    const server = new Server();
    const listener = server.open();
    listener.onMessage = () =>
      assert.equal(listener.call.sendMessage(Uint8Array.from(listener.messages.at(-1)!)), true);
    const bytes = [message([]), message([1]), message([2, 3, 4])].flat();
    for (const octet of bytes) server.peer.send(dataFrame(1, false, [octet]));
    server.peer.send(dataFrame(1, false, bytes), dataFrame(1, true, []));
    assert.deepEqual(listener.messages, [[], [1], [2, 3, 4], [], [1], [2, 3, 4]]);
    listener.call.end(0, '');
    const { messages, trailers } = server.response();
    assert.deepEqual(
      messages.map(([, octets]) => octets),
      listener.messages,
    );
    assert.equal(trailers, 'grpc-status: 0');
    server.expectClean();
  });

  it('sends a single HEADERS frame when it fails immediately', () => {
    const server = new Server();
    const listener = server.open([], true);
    listener.call.end(5, 'schlüssel 100%');
    const { headers, messages, trailers } = server.response();
    assert.equal(headers, `${OK_HEADERS}, grpc-status: 5, grpc-message: schl%C3%BCssel 100%25`);
    assert.deepEqual([messages, trailers], [[], '']);
    server.expectClean();
  });

  it('reports a later failure in its trailers', () => {
    const server = new Server();
    const listener = server.open([], true);
    listener.call.sendMessage(Uint8Array.of(1));
    listener.call.end(14, 'etcdserver: no leader');
    assert.equal(server.response().trailers, 'grpc-status: 14, grpc-message: etcdserver: no leader');
    server.expectClean();
  });

  it('delivers nothing to a service that ends it synchronously', () => {
    const server = new Server();
    server.onCall = listener => listener.call.end(12, 'unknown service x');
    const listener = server.open();
    server.peer.send(dataFrame(1, true, message([1])));
    assert.deepEqual([listener.messages, listener.halfCloses, listener.cancels], [[], 0, []]);
    assert.equal(server.response().headers, `${OK_HEADERS}, grpc-status: 12, grpc-message: unknown service x`);
    server.expectClean();
  });

  it('sends RST_STREAM(NO_ERROR) when it responds before the request is complete', () => {
    const server = new Server();
    server.open().call.reply(Uint8Array.of(1));
    assert.deepEqual(server.response().resets, [0]);
    server.expectClean();
  });
});

describe('call cancellation', () => {
  it('a client reset cancels the call', () => {
    const server = new Server();
    const listener = server.open([['grpc-timeout', '1S']]);
    server.peer.send(rstStreamFrame(1, 8));
    assert.deepEqual(listener.cancels, ['client']);
    server.sleep(2_000);
    assert.equal(server.peer.connection.handlers, 1, 'the handler is still running');
    listener.call.reply(Uint8Array.of(1));
    assert.deepEqual(server.peer.frames(), []);
    server.expectClean();
  });

  it('a closed connection cancels the call', () => {
    const server = new Server();
    const listener = server.open();
    server.peer.connection.abort();
    assert.deepEqual(listener.cancels, ['connection']);
    listener.call.end(1, '');
    server.expectClean();
  });

  it('an expired deadline cancels the call and sends DeadlineExceeded', () => {
    const server = new Server();
    const listener = server.open([['grpc-timeout', '100m']]);
    server.sleep(99);
    assert.deepEqual(listener.cancels, []);
    server.sleep(11);
    assert.deepEqual(listener.cancels, ['deadline']);
    assert.equal(server.response().headers, `${OK_HEADERS}, grpc-status: 4, grpc-message: context deadline exceeded`);
    server.peer.send(rstStreamFrame(1, 8));
    listener.call.end(0, '');
    server.expectClean();
  });

  it('DeadlineExceeded is sent after queued messages', () => {
    const server = new Server({}, [[Setting.InitialWindowSize, 3]]);
    const listener = server.open([['grpc-timeout', '100m']]);
    listener.call.sendMessage(Uint8Array.of(1));
    server.sleep(200);
    listener.call.end(1, '');
    server.peer.send(windowUpdateFrame(1, 10));
    assert.equal(server.response().trailers, 'grpc-status: 4, grpc-message: context deadline exceeded');
    server.expectClean();
  });

  it('an invalid frame cancels the call', () => {
    const server = new Server();
    const listener = server.open();
    server.peer.send(windowUpdateFrame(1, 0));
    assert.deepEqual(listener.cancels, ['protocol']);
    assert.deepEqual(server.response().resets, [1]);
    listener.call.end(1, '');
    server.expectClean();
  });

  it('too much unsent data cancels the call', () => {
    const server = new Server({ streamUnsentBytesMax: 100, streamDrainBytes: 50 }, [[Setting.InitialWindowSize, 0]]);
    const listener = server.open();
    assert.equal(listener.call.sendMessage(new Uint8Array(10)), true);
    assert.equal(listener.call.sendMessage(new Uint8Array(100)), false);
    assert.equal(listener.call.unsentBytes, 120);
    assert.equal(listener.call.sendMessage(new Uint8Array(10)), false);
    assert.deepEqual(listener.cancels, ['slow-reader']);
    assert.deepEqual(server.response().resets, [11]);
    listener.call.end(1, '');
    server.expectClean();
  });

  it('the listener is notified of a cancellation during the service callback', () => {
    const server = new Server({ streamUnsentBytesMax: 1 }, [[Setting.InitialWindowSize, 0]]);
    server.onCall = listener => {
      listener.call.sendMessage(new Uint8Array(10));
      listener.call.sendMessage(new Uint8Array(10));
      assert.deepEqual(listener.cancels, []);
    };
    const listener = server.open();
    assert.deepEqual(listener.cancels, ['slow-reader']);
  });
});

describe('a message', () => {
  it('is rejected by its prefix if it is too large', () => {
    const server = new Server();
    const listener = server.open();
    server.peer.send(dataFrame(1, false, [0, 0, 0, 3, 233]));
    const text = 'grpc: received message larger than max (1001 vs. 1000)';
    const { headers, resets } = server.response();
    assert.equal(headers, `${OK_HEADERS}, grpc-status: 8, grpc-message: ${text}`);
    assert.deepEqual([resets, listener.cancels, listener.messages], [[0], ['protocol'], []]);
    server.peer.send(dataFrame(1, true, new Uint8Array(1_001)));
    listener.call.end(1, '');
    server.expectClean();
    assert.equal(server.peer.connection.phase, Phase.Open);
  });

  it('fails the call if it is truncated', () => {
    const server = new Server();
    const listener = server.open();
    server.peer.send(dataFrame(1, true, [0, 0, 0, 0, 2, 1]));
    assert.equal(server.response().headers, `${OK_HEADERS}, grpc-status: 13, grpc-message: unexpected EOF`);
    assert.deepEqual([listener.cancels, listener.halfCloses], [['protocol'], 0]);
    listener.call.end(1, '');
    server.expectClean();
  });

  it('is rejected if its flag is unknown or it is compressed without grpc-encoding', () => {
    for (const [flag, text] of [
      [2, 'grpc: received unexpected payload format 2'],
      [1, 'grpc: compressed flag set with identity or empty encoding'],
    ] as const) {
      const server = new Server();
      const listener = server.open();
      server.peer.send(dataFrame(1, true, message([1], flag)));
      assert.equal(server.response().headers, `${OK_HEADERS}, grpc-status: 13, grpc-message: ${text}`);
      assert.deepEqual([listener.cancels, listener.messages], [['protocol'], []]);
    }
  });

  it('is decompressed, and the response compressed, with gzip', () => {
    const server = new Server();
    const listener = server.open([['grpc-encoding', 'gzip']]);
    server.peer.send(dataFrame(1, true, [...message(gzipSync(Uint8Array.of(1, 2, 3)), 1), ...message([4])]));
    assert.deepEqual(listener.messages, [[1, 2, 3], [4]]);
    listener.call.reply(new Uint8Array(500).fill(7));
    const { headers, messages, trailers } = server.response();
    assert.equal(headers, `${OK_HEADERS}, grpc-encoding: gzip`);
    assert.deepEqual([messages.length, messages[0]![0], trailers], [1, 1, 'grpc-status: 0']);
    assert.deepEqual(gunzipSync(Uint8Array.from(messages[0]![1])), Buffer.alloc(500, 7));
    server.expectClean();
  });

  it('is rejected if it decompresses beyond the limit or is corrupt', () => {
    for (const [packed, code, text] of [
      [gzipSync(new Uint8Array(1_000_000)), 8, 'grpc: received message after decompression larger than max 1000'],
      [Uint8Array.of(1, 2, 3), 13, 'grpc: failed to decompress the received message'],
    ] as const) {
      const server = new Server();
      const listener = server.open([['grpc-encoding', 'gzip']]);
      server.peer.send(dataFrame(1, true, message(packed.subarray(0, 999), 1)));
      const { headers } = server.response();
      assert.ok(headers.startsWith(`${OK_HEADERS}, grpc-status: ${code}, grpc-message: ${text}`), headers);
      assert.deepEqual(listener.cancels, ['protocol']);
    }
  });
});

describe('a large message', () => {
  const narrow = { streamWindowBytes: 100, wideStreamsMax: 1 };

  /** Opens two calls and completes the first one's 200-byte message. `given` lists streams whose windows grew. */
  function begin(path: string): { server: Server; given: () => number[] } {
    const server = new Server(narrow);
    const fields = POST.map(([name, value]) => [name, name === ':path' ? path : value] as const);
    for (const id of [1, 3]) server.peer.send(headersFrame(id, false, fields), dataFrame(id, false, begun));
    const given = (): number[] => {
      const updates = server.peer
        .frames()
        .filter(({ type, streamId }) => type === FrameType.WindowUpdate && streamId > 0);
      return updates.map(({ streamId }) => streamId);
    };
    assert.deepEqual(given(), [1], 'the second waits');
    server.peer.send(dataFrame(1, false, new Uint8Array(105)));
    assert.equal(server.calls[0]!.messages.length, 1);
    return { server, given };
  }
  const begun = message(new Uint8Array(200)).slice(0, 100);

  it('of a unary call blocks the next one until the response is sent', () => {
    const { server, given } = begin('/etcdserverpb.KV/Put');
    assert.deepEqual(given(), []);
    server.peer.send(dataFrame(1, true, []));
    assert.deepEqual(given(), []);
    server.calls[0]!.call.reply(Uint8Array.of(1));
    assert.deepEqual(given(), [3]);
  });

  it('of a stream blocks the next one until it is complete', () => {
    const { given } = begin('/etcdserverpb.Watch/Watch');
    assert.deepEqual(given(), [3, 1]);
  });
});

describe('sending', () => {
  it('applies backpressure and signals drain', () => {
    const server = new Server({ streamDrainBytes: 100 }, [[Setting.InitialWindowSize, 0]]);
    const listener = server.open();
    const sent: boolean[] = [];
    for (let turn = 0; turn < 12; turn += 1) sent.push(listener.call.sendMessage(Uint8Array.of(turn, 0, 0, 0, 0)));
    assert.equal(sent.indexOf(false), 10);
    server.peer.send(windowUpdateFrame(1, 60));
    assert.equal(listener.drains, 0);
    server.peer.send(windowUpdateFrame(1, 10));
    assert.equal(listener.drains, 1);
    listener.call.end(0, '');
    server.peer.send(windowUpdateFrame(1, 1_000));
    assert.equal(server.response().messages.length, 12);
    assert.equal(listener.drains, 1, 'drain is not called after the end');
    server.expectClean();
  });

  it('copies messages out of shared memory, with and without compression', () => {
    for (const fields of [[], [['grpc-encoding', 'gzip']]] as Fields[]) {
      const server = new Server({}, [[Setting.InitialWindowSize, 1]]);
      const listener = server.open(fields, true);
      const shared = new Uint8Array(new SharedArrayBuffer(64)).fill(5);
      listener.call.reply(shared.subarray(10, 30));
      shared.fill(0);
      server.peer.send(windowUpdateFrame(1, 1_000));
      const [flag, octets] = server.response().messages[0]!;
      const message = flag === 1 ? [...gunzipSync(Uint8Array.from(octets))] : octets;
      assert.deepEqual(message, new Array(20).fill(5));
      server.expectClean();
    }
  });

  it('does not read a borrowed message after returning', () => {
    const server = new Server({}, [[Setting.InitialWindowSize, 7]]);
    const listener = server.open([], true);
    const body = Uint8Array.of(1, 2, 3, 4);
    listener.call.reply(body);
    body.fill(9);
    server.peer.send(windowUpdateFrame(1, 100));
    assert.deepEqual(server.response().messages, [[0, [1, 2, 3, 4]]]);
    server.expectClean();
  });
});

describe('a non-gRPC request', () => {
  it('gets an HTTP error and never reaches the service', () => {
    const server = new Server();
    server.peer.send(
      headersFrame(
        1,
        false,
        POST.filter(([name]) => name !== 'content-type'),
      ),
    );
    assert.equal(server.calls.length, 0);
    const { headers, resets } = server.response();
    assert.match(headers, /^:status: 415, content-type: application\/grpc, grpc-status: 3, grpc-message: /);
    assert.deepEqual(resets, [0]);
    server.peer.send(dataFrame(1, false, [1, 2, 3]));
    server.expectClean();
    server.peer.expectAlive();
  });
});
