/**
 * The attacks: each is a small program against one endpoint, with its expected outcome.
 *
 *     quick     stopped by a count or size limit
 *     slow      stopped by a timeout of about ten seconds
 *
 * An outcome is the last frame or status line that the attacker received, and whether the server closed.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { ErrorCode } from '../../../src/http2/error-codes.js';
import {
  block,
  dataFrame,
  Flag,
  type Frame,
  FrameType,
  frame,
  headersFrame,
  literal,
  rstStreamFrame,
  Setting,
  settingsFrame,
  windowUpdateFrame,
} from '../../http2/peer.js';
import { encodeMessage } from '../../support/messages.js';
import { Attacker, grpcFields, prefixed } from './attacker.js';
import { goodKey, largeKey } from './fixture.js';

interface Attack {
  readonly name: string;
  /** The expected outcome. */
  readonly ends: string;
  /** The most that the server's heap and buffers may grow meanwhile, in bytes; 128 MiB if absent. */
  readonly growthBytesMax?: number;
  /** Runs the attack against one of the endpoints and returns its outcome. `hasty` shortens it. */
  run(endpoint: string, tlsEndpoint: string, hasty?: boolean): Promise<string>;
}

const MIB = 1024 * 1024;
const PUT = '/etcdserverpb.KV/Put';
const RANGE = '/etcdserverpb.KV/Range';
const WATCH = '/etcdserverpb.Watch/Watch';
const putHead = (streamId: number) => headersFrame(streamId, false, grpcFields(PUT));
const idOf = (turn: number): number => 2 * turn + 1;

/** An HTTP/2 attack after which the server closes the connection or ends stream 1. */
function overHttp2(
  name: string,
  ends: string,
  act: (attacker: Attacker) => void | Promise<void>,
  settings: readonly (readonly [number, number])[] = [],
): Attack {
  const run = async (endpoint: string): Promise<string> => {
    const attacker = await Attacker.http2(endpoint, settings);
    await act(attacker);
    const outcome = ends.endsWith('closed') ? await attacker.end() : await attacker.endOf(1);
    attacker.destroy();
    return outcome;
  };
  return { name, ends, run };
}

/** A flood of frames of one type. */
function flood(name: string, text: string, bytesOf: (turn: number) => Uint8Array): Attack {
  return overHttp2(`${name} flood`, `GOAWAY 11 ${text}, closed`, async attacker => {
    attacker.write(putHead(1));
    await attacker.flood(5_000, turn => joined(100, at => bytesOf(100 * turn + at)));
  });
}

/** A header block on stream 1 that the server must reject. */
function headerBlock(name: string, ends: string, bytes: readonly number[]): Attack {
  return overHttp2(name, ends, attacker => {
    attacker.write(frame(FrameType.Headers, Flag.EndHeaders, 1, [...block(grpcFields(PUT)), ...bytes]));
  });
}

/** An attack that leaves work unfinished and disconnects. */
function abandoned(
  name: string,
  growthBytesMax: number,
  act: (attacker: Attacker) => Promise<void>,
  settings: readonly (readonly [number, number])[] = [],
): Attack {
  const run = async (endpoint: string): Promise<string> => {
    const attacker = await Attacker.http2(endpoint, settings);
    await act(attacker);
    attacker.destroy();
    return 'gone';
  };
  return { name, ends: 'gone', growthBytesMax, run };
}

const large = 'x'.repeat(3_900);
const NEVER_INDEXED = {
  eos: [0x10, 0x84, 0xff, 0xff, 0xff, 0xff, 0x00],
  length: [0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
};

/** Prebuilt frames, which make the attacker faster. */
const firstHead = putHead(1);
const firstCancel = rstStreamFrame(1, 8);
const firstNothing = windowUpdateFrame(1, 0);
/** Prebuilt and sent at full speed. A slow server would not detect a flood in fewer resets. */
let rapidResets: Buffer | undefined;

const FLOODS: readonly Attack[] = [
  overHttp2('rapid reset flood', 'GOAWAY 11 too many resets, closed', async attacker => {
    rapidResets ??= joined(40_000, at => bothOn(idOf(at), firstHead, firstCancel));
    const chunkBytes = 65_536;
    const all = rapidResets;
    await attacker.flood(all.length / chunkBytes, turn => all.subarray(turn * chunkBytes, (turn + 1) * chunkBytes));
  }),
  flood('made-you-reset', 'too many resets', turn => bothOn(idOf(turn + 1), firstHead, firstNothing)),
  flood('SETTINGS', 'too many SETTINGS', () => settingsFrame([])),
  flood('PING', 'too_many_pings', () => frame(FrameType.Ping, 0, 0, new Uint8Array(8))),
  flood('unasked ack', 'too many frames without effect', () => frame(FrameType.Ping, Flag.Ack, 0, new Uint8Array(8))),
  flood('empty DATA', 'too many frames without effect', () => dataFrame(1, false, [])),
  flood('PRIORITY', 'too many frames without effect', () => frame(FrameType.Priority, 0, 1, [0, 0, 0, 0, 9])),
  flood('unknown frame', 'too many frames without effect', () => frame(0xee, 0, 0)),
  flood('WINDOW_UPDATE', 'too many WINDOW_UPDATEs', () => windowUpdateFrame(0, 1)),
  overHttp2('CONTINUATION flood', 'GOAWAY 11 header block too large, closed', async attacker => {
    attacker.write(frame(FrameType.Headers, 0, 1, block(grpcFields(PUT))));
    await attacker.flood(5_000, () => frame(FrameType.Continuation, 0, 1, []));
  }),
  overHttp2('CONTINUATION flood of bytes', 'GOAWAY 11 header block too large, closed', async attacker => {
    attacker.write(frame(FrameType.Headers, 0, 1, block(grpcFields(PUT))));
    await attacker.flood(5_000, () => frame(FrameType.Continuation, 0, 1, new Uint8Array(16_384)));
  }),
  overHttp2('HPACK bombs', 'GOAWAY 9 header block, closed', async attacker => {
    const bomb = [...block(grpcFields(PUT)), 0x40, ...literal('bomb'), ...literal(large)];
    const references = new Array<number>(4_000).fill(0xbe);
    await attacker.flood(5_000, turn =>
      frame(FrameType.Headers, Flag.EndHeaders, idOf(turn), [...bomb, ...references]),
    );
  }),
  overHttp2('SETTINGS of thousands of windows', 'GOAWAY 11 too many settings in one frame, closed', async attacker => {
    await attacker.flood(10, turn => joined(1_000, at => putHead(idOf(1_000 * turn + at))));
    const windows = Array.from({ length: 2_730 }, (_, at) => [Setting.InitialWindowSize, 65_535 + (at % 2)] as const);
    await attacker.flood(100, () => settingsFrame(windows));
  }),
];

const MALFORMED: readonly Attack[] = [
  headerBlock('HPACK index beyond the table', 'GOAWAY 9 header block, closed', [0xff, 0xff, 0x01]),
  headerBlock('HPACK length that overflows', 'GOAWAY 9 header block, closed', NEVER_INDEXED.length),
  headerBlock('Huffman end of string', 'GOAWAY 9 header block, closed', NEVER_INDEXED.eos),
  headerBlock('HPACK table sizes', 'GOAWAY 9 header block, closed', new Array<number>(1_000).fill(0x20)),
  headerBlock('request head of more than 1 MB', 'RST 11', [
    0x40,
    ...literal('x'),
    ...literal(large),
    ...new Array<number>(270).fill(0xbe),
  ]),
  overHttp2('window overflow', 'GOAWAY 3 connection window overflow, closed', attacker => {
    attacker.write(windowUpdateFrame(0, 2 ** 31 - 1));
  }),
  overHttp2('window overflow of a stream', 'RST 3', attacker => {
    attacker.write(putHead(1), windowUpdateFrame(1, 2 ** 31 - 1));
  }),
  overHttp2('frame that is too large', 'GOAWAY 6 frame larger than SETTINGS_MAX_FRAME_SIZE, closed', attacker => {
    attacker.write(Buffer.from([0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1]));
  }),
  overHttp2('HTTP/1 after the preface', 'GOAWAY 6 frame larger than SETTINGS_MAX_FRAME_SIZE, closed', attacker => {
    attacker.write('GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n');
  }),
  overHttp2('stream that is used again', 'GOAWAY 5 HEADERS on a closed stream, closed', async attacker => {
    attacker.request(1, RANGE, encodeMessage('RangeRequest', { key: goodKey }));
    await attacker.endOf(1);
    attacker.write(putHead(1));
  }),
  overHttp2(
    'message of 4 GB, claimed',
    'grpc 8 grpc: received message larger than max (4294967295 vs. 2097152)',
    attacker => void attacker.write(putHead(1), dataFrame(1, false, prefixed(Buffer.alloc(100), 2 ** 32 - 1))),
  ),
  overHttp2('gzip bomb', 'grpc 8 grpc: received message after decompression larger than max 2097152', attacker => {
    const bomb = prefixed(gzipSync(Buffer.alloc(100 * MIB), { level: 9 }), undefined, 1);
    const head = headersFrame(1, false, grpcFields(PUT, ['grpc-encoding', 'gzip']));
    attacker.write(head, ...framesOf(1, bomb));
  }),
];

const RESOURCE_HOGS: readonly Attack[] = [
  abandoned('10,000 calls without a message', 128 * MIB, async attacker => {
    await attacker.flood(100, turn => joined(100, at => putHead(idOf(100 * turn + at))));
  }),
  abandoned('2,000 messages that are claimed and never sent', 128 * MIB, async attacker => {
    const begun = dataFrame(1, false, prefixed(Buffer.alloc(100), 2 * MIB));
    await attacker.flood(20, turn => joined(100, at => onStream(idOf(100 * turn + at), begun)));
  }),
  {
    name: 'messages that are never finished',
    ends: '15 of 200 got a larger window',
    growthBytesMax: 96 * MIB,
    run: async endpoint => {
      const attacker = await Attacker.http2(endpoint);
      const streams = Array.from({ length: 200 }, (_, turn) => idOf(turn));
      for (const id of streams) attacker.write(onStream(id, dataFrame(1, false, prefixed(new Uint8Array(0), 2 * MIB))));
      await attacker.until(() => widenedStreams(attacker).length === UNFINISHED_MAX);
      let sentBytes = 5 * streams.length;
      const allButOne = async (id: number, bytes: number): Promise<void> => {
        for (let left = bytes - 1; left > 0; left -= 16_000) {
          const chunk = dataFrame(id, false, new Uint8Array(Math.min(left, 16_000)));
          await attacker.until(() => openedBytes(attacker, 0) > sentBytes + chunk.length);
          await attacker.flood(1, () => chunk);
          sentBytes += chunk.length;
        }
      };
      for (const id of streams) await allButOne(id, 65_535 - 5);
      for (const id of widenedStreams(attacker)) await allButOne(id, 2 * MIB - 65_529);
      const outcome = `${widenedStreams(attacker).length} of ${streams.length} got a larger window`;
      attacker.destroy();
      return outcome;
    },
  },
  abandoned('messages that are never finished, beyond all windows', 96 * MIB, async attacker => {
    const chunk = dataFrame(1, false, prefixed(new Uint8Array(16_000), 2 * MIB));
    await attacker.flood(20, turn => joined(10, at => onStream(idOf(10 * turn + at), chunk)));
    await attacker.flood(1_000, turn => withStreamId(idOf(turn % 200), chunk));
    const resets = (): Frame[] => attacker.frames.filter(({ type }) => type === FrameType.RstStream);
    await attacker.until(() => resets().length === 200 - UNFINISHED_MAX);
    assert.deepEqual([...new Set(resets().map(({ payload }) => payload[3]))], [ErrorCode.FlowControlError]);
  }),
  {
    name: 'heads of a megabyte that are never finished',
    ends: 'some were rejected',
    run: async endpoint => {
      const attackers = await Promise.all(Array.from({ length: 80 }, () => Attacker.http2(endpoint)));
      const begin = frame(FrameType.Headers, 0, 1, block(grpcFields(PUT)));
      const chunk = frame(FrameType.Continuation, 0, 1, new Uint8Array(16_384));
      await Promise.all(
        attackers.map(async attacker => {
          attacker.write(begin);
          await attacker.flood(60, () => chunk);
        }),
      );
      // 51 of them fill 48 MiB.
      const ends = attackers.map(attacker => attacker.end());
      const outcomes = new Set([await Promise.race(ends)]);
      for (const attacker of attackers) attacker.destroy();
      return outcomes.has('GOAWAY 11 header block too large, closed') ? 'some were rejected' : [...outcomes].join();
    },
  },
  unreadLargeReads('replies that no window lets out', 0),
  unreadLargeReads('responses that the client never reads', 2 ** 31 - 1),
  abandoned(
    'watches that never read',
    128 * MIB,
    async attacker => {
      const create = encodeMessage('WatchRequest', {
        create_request: { key: goodKey, range_end: Buffer.from('goof'), prev_kv: true },
      });
      await attacker.flood(5, turn =>
        joined(100, at => {
          const id = idOf(100 * turn + at);
          return Buffer.concat([headersFrame(id, false, grpcFields(WATCH)), dataFrame(id, false, prefixed(create))]);
        }),
      );
      attacker.request(5_001, RANGE, encodeMessage('RangeRequest', { key: goodKey }));
      await attacker.until(() => attacker.frames.some(({ streamId }) => streamId === 5_001));
    },
    [[Setting.InitialWindowSize, 0]],
  ),
];

/** Number of 2 MB messages per connection that may exceed the initial stream window at once. */
const UNFINISHED_MAX = 15;

/** Returns the total window granted to a stream, or to the connection for ID 0. */
function openedBytes({ frames }: Attacker, id: number): number {
  const updates = frames.filter(({ type, streamId }) => type === FrameType.WindowUpdate && streamId === id);
  return updates.reduce((sum, { payload }) => sum + Buffer.from(payload).readUInt32BE(0), 65_535);
}

/** Returns the streams whose window the server has increased. */
function widenedStreams({ frames }: Attacker): number[] {
  const updates = frames.filter(({ type, streamId }) => type === FrameType.WindowUpdate && streamId > 0);
  return [...new Set(updates.map(({ streamId }) => streamId))];
}

/** Number of large reads, and number of another client's round trips before the attacker disconnects. */
const READ_COUNT = 400;
const OTHERS_TURNS = 150;
const OTHERS_TURNS_HASTY = 5;

/**
 * Requests a large value repeatedly and reads no response (with an open window, not even the headers). Before it
 * disconnects, another client makes enough round trips that the server could have produced as many responses.
 */
function unreadLargeReads(name: string, windowBytes: number): Attack {
  const run = async (endpoint: string, _tlsEndpoint: string, hasty = false): Promise<string> => {
    const attacker = await Attacker.http2(endpoint, [[Setting.InitialWindowSize, windowBytes]]);
    attacker.write(windowUpdateFrame(0, 2 ** 31 - 1 - 65_535));
    if (windowBytes > 0) attacker.socket.pause();
    const request = prefixed(encodeMessage('RangeRequest', { key: largeKey }));
    const head = grpcFields(RANGE);
    for (let turn = 0; turn < READ_COUNT / 100; turn++) {
      attacker.write(
        joined(100, at => {
          const id = idOf(100 * turn + at);
          return Buffer.concat([headersFrame(id, false, head), dataFrame(id, true, request)]);
        }),
      );
    }
    const other = await Attacker.http2(endpoint);
    for (let turn = 0; turn < (hasty ? OTHERS_TURNS_HASTY : OTHERS_TURNS); turn++) {
      other.request(idOf(turn), RANGE, encodeMessage('RangeRequest', { key: goodKey }));
      await other.endOf(idOf(turn));
    }
    other.destroy();
    const made = attacker.frames.filter(({ type }) => type === FrameType.Headers).length;
    const outcome = attacker.outcome();
    attacker.destroy();
    return `${made < READ_COUNT / 10 ? 'few' : made} were made, ${outcome}`;
  };
  const outcome = windowBytes > 0 ? 'nothing' : 'status 200';
  return { name, ends: `few were made, ${outcome}`, growthBytesMax: 64 * MIB, run };
}

/** Sends HTTP/1 or arbitrary bytes and checks the server's response. */
function overHttp1(name: string, ends: string, ...chunks: readonly (string | Uint8Array)[]): Attack {
  const run = async (endpoint: string): Promise<string> => {
    const attacker = await Attacker.connect(endpoint);
    for (const chunk of chunks) attacker.write(chunk);
    if (ends.endsWith('closed')) await attacker.end();
    else await attacker.until(() => attacker.text.includes('\r\n\r\n'));
    attacker.destroy();
    return ends.endsWith('closed') ? attacker.outcome() : attacker.outcome().replace(', closed', '');
  };
  return { name, ends, run };
}

function gatewayCall(path: string, body: string): string {
  const length = Buffer.byteLength(body);
  return `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n\r\n${body}`;
}

const WEBSOCKET_HEAD =
  'GET /v3/watch HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n' +
  'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n';

const HTTP1: readonly Attack[] = [
  overHttp1('garbage', 'nothing, closed', Buffer.concat([Buffer.from('\0\x01garbage'), randomBytes(10_000)])),
  overHttp1(
    'head of 1.2 MB',
    'HTTP/1.1 431, closed',
    `GET / HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(1_200_000)}`,
  ),
  overHttp1(
    'body of two lengths',
    'HTTP/1.1 400, closed',
    'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}',
  ),
  overHttp1(
    'chunk of 16 EB',
    'HTTP/1.1 400, closed',
    'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nFFFFFFFFFFFFFFFFF\r\n',
  ),
  overHttp1('body of 9 MB', 'HTTP/1.1 429', gatewayCall('/v3/kv/put', `{"key":"${'A'.repeat(9_000_000)}"}`)),
  overHttp1(
    'JSON of great depth',
    'HTTP/1.1 400',
    gatewayCall('/v3/kv/put', `${'{"a":'.repeat(10_000)}1${'}'.repeat(10_000)}`),
  ),
  overHttp1(
    'JSON of a million numbers',
    'HTTP/1.1 429',
    gatewayCall('/v3/kv/range', `{"key":"AA==","x":[0${',0'.repeat(1_000_000)}]}`),
  ),
  overHttp1(
    'JSON of a million objects',
    'HTTP/1.1 429',
    gatewayCall('/v3/kv/txn', `{"success":[{}${',{}'.repeat(1_100_000)}]}`),
  ),
  overHttp1(
    'JSON of a million members',
    'HTTP/1.1 429',
    gatewayCall('/v3/kv/range', `{${'"key":"",'.repeat(800_000)}"a":0}`),
  ),
  {
    name: 'websocket that pings and never reads',
    ends: 'HTTP/1.1 101, closed',
    run: async endpoint => {
      const attacker = await Attacker.connect(endpoint);
      attacker.write(WEBSOCKET_HEAD);
      await attacker.until(() => attacker.text.includes('\r\n\r\n'));
      attacker.socket.pause();
      const ping = Buffer.concat([Buffer.from([0x89, 0xfd, 0, 0, 0, 0]), Buffer.alloc(125)]);
      await attacker.flood(1_000, () => joined(1_000, () => ping));
      attacker.socket.resume();
      return await attacker.end();
    },
  },
  {
    name: 'websocket of unmasked frames',
    ends: 'HTTP/1.1 101, closed',
    run: async endpoint => {
      const attacker = await Attacker.connect(endpoint);
      attacker.write(WEBSOCKET_HEAD);
      await attacker.until(() => attacker.text.includes('\r\n\r\n'));
      attacker.write(randomBytes(1_000).fill(0x81, 0, 1).fill(0x05, 1, 2));
      return await attacker.end();
    },
  },
  {
    name: 'pipelined requests whose responses are never read',
    ends: 'HTTP/1.1 200',
    run: async endpoint => {
      const attacker = await Attacker.connect(endpoint);
      attacker.socket.pause();
      const requests = Buffer.from('GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(1_000));
      let taken = 0;
      while (taken < 500 && attacker.write(requests)) {
        taken += 1;
        await new Promise(resolve => setImmediate(resolve));
      }
      attacker.socket.resume();
      await attacker.until(() => attacker.text !== '');
      attacker.destroy();
      return attacker.outcome();
    },
  },
];

/** A truncated TLS ClientHello record. */
const clientHello = Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03]);

/** Directs an attack at the TLS port. */
function onTlsPort({ name, ends, run }: Attack): Attack {
  return { name: `TLS port: ${name}`, ends, run: (_endpoint, tlsEndpoint) => run(tlsEndpoint, tlsEndpoint) };
}

const OVER_TLS: readonly Attack[] = [
  onTlsPort(overHttp1('plaintext HTTP/1', 'nothing, closed', 'GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n')),
  onTlsPort(overHttp1('plaintext HTTP/2', 'nothing, closed', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', settingsFrame([]))),
  onTlsPort(overHttp1('broken handshake', 'nothing, closed', clientHello, randomBytes(2_000))),
];

/** Attacks that a count or size limit stops. */
export const QUICK_ATTACKS: readonly Attack[] = [...FLOODS, ...MALFORMED, ...HTTP1, ...OVER_TLS, ...RESOURCE_HOGS];

/** Sends `first`, then `rest` at one byte per second. */
function dripping(name: string, ends: string, isHttp2: boolean, first: Uint8Array | string, rest: Uint8Array): Attack {
  const run = async (endpoint: string): Promise<string> => {
    const attacker = await Attacker.connect(endpoint, isHttp2);
    attacker.write(first);
    let at = 0;
    const dripper = setInterval(
      () => attacker.write(rest.subarray(at++ % rest.length, ((at - 1) % rest.length) + 1)),
      1_000,
    );
    const outcome = await attacker.end();
    clearInterval(dripper);
    return outcome;
  };
  return { name, ends, run };
}

/** Enough settings that the frame is incomplete at the timeout. */
const manySettings = Array.from({ length: 10 }, () => [Setting.InitialWindowSize, 65_535] as const);
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Attacks that a timeout stops. */
export const SLOW_ATTACKS: readonly Attack[] = [
  dripping('preface that drips', 'nothing, closed', true, 'PRI', Buffer.from(PREFACE.slice(3))),
  dripping(
    'preface and no SETTINGS',
    'GOAWAY 4 timed out waiting for SETTINGS, closed',
    true,
    PREFACE,
    settingsFrame(manySettings),
  ),
  dripping(
    'header block that drips',
    'GOAWAY 11 timed out waiting for the end of a header block, closed',
    true,
    Buffer.concat([Buffer.from(PREFACE), settingsFrame([]), frame(FrameType.Headers, 0, 1, block(grpcFields(PUT)))]),
    frame(FrameType.Continuation, 0, 1, new Uint8Array(100)),
  ),
  dripping(
    'head of HTTP/1 that drips',
    'HTTP/1.1 408, closed',
    false,
    'GET / HTTP/1.1\r\nHost: localhost\r\nX: ',
    Buffer.from('x'),
  ),
  silent('2,000 connections that say nothing', 2_000),
  onTlsPort(dripping('handshake that drips', 'nothing, closed', false, clientHello, new Uint8Array(100))),
  onTlsPort(silent('500 connections that say nothing', 500)),
];

/** Opens connections and sends nothing. */
function silent(name: string, connections: number): Attack {
  const run = async (endpoint: string): Promise<string> => {
    const outcomes = Array.from({ length: connections }, async () => (await Attacker.connect(endpoint)).end());
    return [...new Set(await Promise.all(outcomes))].join(' | ');
  };
  return { name, ends: 'nothing, closed', run };
}

// Bytes. --------------------------------------------------------------------------------------------------------------

/** Concatenates `count` generated chunks. */
function joined(count: number, chunkOf: (at: number) => Uint8Array): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, at) => chunkOf(at)));
}

/** A prepared frame on another stream. */
function withStreamId(streamId: number, prepared: Uint8Array): Buffer {
  const copy = Buffer.from(prepared);
  copy.writeUInt32BE(streamId, 5);
  return copy;
}

function bothOn(streamId: number, first: Uint8Array, second: Uint8Array): Buffer {
  return Buffer.concat([withStreamId(streamId, first), withStreamId(streamId, second)]);
}

/** A request whose first DATA frame is prepared. */
function onStream(streamId: number, prepared: Uint8Array): Buffer {
  return Buffer.concat([putHead(streamId), withStreamId(streamId, prepared)]);
}

/** A body as DATA frames, the last of which ends the stream. */
function framesOf(streamId: number, body: Uint8Array): Uint8Array[] {
  const frames: Uint8Array[] = [];
  for (let at = 0; at < body.length; at += 16_384) {
    frames.push(dataFrame(streamId, at + 16_384 >= body.length, body.subarray(at, at + 16_384)));
  }
  return frames;
}
