/** The client's HTTP/2 session, against a server whose frames the test writes. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { HEADER_BYTES_MAX } from '../../../src/client/http2/header-reader.js';
import { UNWRITTEN_ACKS_MAX } from '../../../src/client/http2/sender.js';
import { ClientSession } from '../../../src/client/http2/session.js';
import { type ResponseListener, STREAM_WINDOW_BYTES } from '../../../src/client/http2/stream.js';
import { ErrorCode } from '../../../src/http2/error-codes.js';
import { CLIENT_PREFACE, Flag, FrameType, Setting, STREAM_ID_LARGEST } from '../../../src/http2/frames.js';
import { Encoder, HeaderSet } from '../../../src/http2/hpack/encoder.js';
import { frame } from '../../../src/load/frames.js';
import { nextRound } from '../../../src/runtime/clock.js';
import { realClock } from '../../../src/runtime/real-clock.js';

const { Data, Headers, RstStream, Settings, Ping, Goaway, WindowUpdate, Continuation, PushPromise } = FrameType;
const NONE = Buffer.alloc(0);
const FULL = Buffer.alloc(16_384, 'x');
/** `:status: 200` in HPACK's static table. */
const OK = Buffer.of(0x88);

const words = (...values: number[]) =>
  Buffer.from(values.map(one => one.toString(16).padStart(8, '0')).join(''), 'hex');
const setting = (id: number, value: number) => frame(Settings, 0, 0, words(id, value).subarray(2));
const head = (id: number, flags = 0) => frame(Headers, Flag.EndHeaders | flags, id, OK);
const data = (id: number, text: string, flags = 0) => frame(Data, flags, id, Buffer.from(text));
const repeat = (count: number, bytes: Buffer) => Array.from({ length: count }, () => bytes);

/** Returns a session after the server's `first` frame, and the server's end of it. */
async function start(first = frame(Settings, 0, 0, NONE), firstStreamId = 1) {
  let written = NONE;
  let stalled: (() => void)[] | undefined;
  const write = (chunk: Buffer, _encoding: string, done: () => void): void => {
    written = Buffer.concat([written, chunk]);
    if (stalled === undefined) done();
    else stalled.push(done);
  };
  const socket = new Duplex({ read() {}, write });
  const session = new ClientSession(socket as Socket, realClock, firstStreamId);
  const events: string[] = [];
  session.listener = {
    onGoaway: (code, lastId, text) => events.push(`goaway ${code} ${lastId} ${text}`),
    onSettings: () => {},
    onClose: () => events.push('close'),
  };
  /** Delivers `chunks`, and returns the client's frames since the last call. */
  const exchange = async (...chunks: Buffer[]) => {
    for (const chunk of chunks) socket.emit('data', chunk);
    for (let before = -1; before !== written.length; ) {
      before = written.length;
      await nextRound(realClock);
      await nextRound(realClock);
    }
    if (written.subarray(0, CLIENT_PREFACE.length).equals(CLIENT_PREFACE))
      written = written.subarray(CLIENT_PREFACE.length);
    const frames = [];
    while (written.length > 0) {
      const end = 9 + written.readUIntBE(0, 3);
      frames.push({
        type: written[3],
        flags: written[4],
        id: written.readUInt32BE(5),
        payload: written.subarray(9, end),
      });
      written = written.subarray(end);
    }
    return frames;
  };
  const request = (overrides: Partial<ResponseListener> = {}) => {
    const chunks: Buffer[] = [];
    const stream = session.request([new HeaderSet([[':method', 'POST']])], {
      onHeaders: status => events.push(`${stream.id} status ${status}`),
      onData: chunk => chunks.push(chunk),
      onEnd: trailers => events.push(`${stream.id} end ${trailers.map(({ value }) => value)}`.trim()),
      onReset: code => events.push(`${stream.id} reset ${code}`),
      ...overrides,
    });
    return Object.assign(stream, { readText: () => String(Buffer.concat(chunks)) });
  };
  const stall = () => {
    const callbacks: (() => void)[] = [];
    stalled = callbacks;
    return () => {
      stalled = undefined;
      for (const done of callbacks) done();
    };
  };
  await exchange(first);
  return { session, socket, events, exchange, request, stall };
}

type Sent = Awaited<ReturnType<Awaited<ReturnType<typeof start>>['exchange']>>;
const listData = (sent: Sent) =>
  sent.filter(({ type }) => type === Data).map(({ id, payload, flags }) => [id, payload.length, flags]);
const listIds = (sent: Sent, wanted: number) => sent.filter(({ type }) => type === wanted).map(({ id }) => id);

test('a response with padding, a priority, CONTINUATION and unknown frames is read from chunks of any size', async () => {
  const trailers = Buffer.from(new Encoder().block(new HeaderSet([['grpc-status', '5']])));
  const bytes = Buffer.concat([
    frame(Headers, Flag.EndHeaders, 1, new Encoder().block(new HeaderSet([[':status', '103']]))),
    frame(Headers, Flag.EndHeaders | Flag.Padded | Flag.Priority, 1, Buffer.of(2, 0, 0, 0, 0, 1, 0x88, 0, 0)),
    data(1, 'one '),
    frame(0xee, 0xff, 7, Buffer.of(1)),
    data(1, '\x03two\0\0\0', Flag.Padded),
    data(1, ''),
    frame(Headers, Flag.EndStream, 1, trailers.subarray(0, 3)),
    frame(Continuation, Flag.EndHeaders, 1, trailers.subarray(3)),
    head(3),
    data(3, 'the last frame', Flag.EndStream),
  ]);
  for (let size = 1; size <= bytes.length; size++) {
    const { exchange, request, events } = await start();
    const streams = [request(), request()];
    await exchange(
      ...Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size)),
    );
    assert.deepEqual(events, ['1 status 200', '1 end 5', '3 status 200', '3 end']);
    assert.deepEqual(
      streams.map(stream => stream.readText()),
      ['one two', 'the last frame'],
    );
  }
});

test('a listener receives the start of a DATA frame before its end has arrived', async () => {
  const { exchange, request } = await start();
  const stream = request();
  await exchange(head(1), data(1, 'slow link').subarray(0, 13));
  assert.equal(stream.readText(), 'slow');
});

test('the handshake fails if the first frame is not SETTINGS, or if the socket closes or fails', async () => {
  await assert.rejects((await start(Buffer.from('HTTP/1.1 400 Bad Request\r\n'))).session.ready, /not HTTP\/2/);
  for (const error of [undefined, new Error('alert')]) {
    const { session, socket } = await start(NONE);
    socket.destroy(error);
    await assert.rejects(session.ready, error ?? Error);
  }
});

const LARGE_FIELD = Buffer.from(new Encoder().block(new HeaderSet([['x', 'x'.repeat(4_000)]], ['x'])));

const CONNECTION_ERRORS: Readonly<Record<string, readonly [ErrorCode, ...Buffer[]]>> = {
  'a frame above 16 KiB': [ErrorCode.FrameSizeError, frame(Data, 0, 1, Buffer.alloc(16_385))],
  'a short RST_STREAM': [ErrorCode.FrameSizeError, frame(RstStream, 0, 1, Buffer.alloc(3))],
  'a short WINDOW_UPDATE': [ErrorCode.FrameSizeError, frame(WindowUpdate, 0, 1, Buffer.alloc(3))],
  'a short PING': [ErrorCode.FrameSizeError, frame(Ping, 0, 0, Buffer.alloc(7))],
  'a short GOAWAY': [ErrorCode.FrameSizeError, frame(Goaway, 0, 0, Buffer.alloc(7))],
  'a short setting': [ErrorCode.FrameSizeError, frame(Settings, 0, 0, Buffer.alloc(5))],
  'SETTINGS on a stream': [ErrorCode.ProtocolError, frame(Settings, 0, 1, NONE)],
  'an initial window of 2 GiB': [ErrorCode.FlowControlError, setting(Setting.InitialWindowSize, 2 ** 31)],
  'a connection window of 2 GiB': [ErrorCode.FlowControlError, frame(WindowUpdate, 0, 0, words(2 ** 31 - 1))],
  'a connection window update of 0': [ErrorCode.ProtocolError, frame(WindowUpdate, 0, 0, words(0))],
  'DATA on stream 0': [ErrorCode.ProtocolError, data(0, 'a')],
  'HEADERS on an idle stream': [ErrorCode.ProtocolError, head(3)],
  'a push': [ErrorCode.ProtocolError, frame(PushPromise, Flag.EndHeaders, 1, words(2))],
  'too much padding': [ErrorCode.ProtocolError, data(1, '\x02a', Flag.Padded)],
  'a missing padding length': [ErrorCode.ProtocolError, data(1, '', Flag.Padded)],
  'a stray CONTINUATION': [ErrorCode.ProtocolError, frame(Continuation, Flag.EndHeaders, 1, OK)],
  'DATA inside a header block': [ErrorCode.ProtocolError, frame(Headers, 0, 1, OK), data(1, 'a')],
  'an invalid HPACK index': [ErrorCode.CompressionError, frame(Headers, Flag.EndHeaders, 1, Buffer.of(0xfe))],
  'an endless header block': [
    ErrorCode.EnhanceYourCalm,
    frame(Headers, 0, 1, OK),
    ...repeat(HEADER_BYTES_MAX / FULL.length, frame(Continuation, 0, 1, FULL)),
  ],
  'a header block that expands beyond the limit': [
    ErrorCode.CompressionError,
    frame(Headers, Flag.EndHeaders, 1, Buffer.concat([LARGE_FIELD, Buffer.alloc(300, 0xbe)])),
  ],
  'a flood of pings': [ErrorCode.EnhanceYourCalm, ...repeat(UNWRITTEN_ACKS_MAX + 1, frame(Ping, 0, 0, words(0, 0)))],
};

for (const [title, [code, ...frames]] of Object.entries(CONNECTION_ERRORS)) {
  test(`the session sends a GOAWAY and closes after ${title}`, async () => {
    const { exchange, request, events, socket } = await start();
    request();
    const last = (await exchange(...frames, head(1))).at(-1);
    assert.deepEqual([last?.type, last?.payload, socket.destroyed], [Goaway, words(0, code), true]);
    assert.deepEqual(events, [`1 reset ${ErrorCode.Cancel}`, 'close']);
  });
}

const STREAM_ERRORS: Readonly<Record<string, readonly [ErrorCode, ...Buffer[]]>> = {
  'DATA before HEADERS': [ErrorCode.ProtocolError, data(1, 'a')],
  'headers without a status': [ErrorCode.ProtocolError, frame(Headers, Flag.EndHeaders, 1, NONE)],
  'trailers without END_STREAM': [ErrorCode.ProtocolError, head(1), head(1)],
  'a window update of 0': [ErrorCode.ProtocolError, frame(WindowUpdate, 0, 1, words(0))],
  'a window of 2 GiB': [ErrorCode.FlowControlError, frame(WindowUpdate, 0, 1, words(2 ** 31 - 1))],
  'data beyond its window': [
    ErrorCode.FlowControlError,
    head(1),
    ...repeat(STREAM_WINDOW_BYTES / FULL.length, frame(Data, 0, 1, FULL)),
    data(1, 'a'),
  ],
};

for (const [title, [code, ...frames]] of Object.entries(STREAM_ERRORS)) {
  test(`a stream is reset after ${title}, and the others go on`, async () => {
    const { exchange, request, events } = await start();
    request().pause();
    request().end();
    await exchange();
    const sent = await exchange(...frames, head(3, Flag.EndStream));
    assert.deepEqual(sent, [{ type: RstStream, flags: 0, id: 1, payload: words(code) }]);
    assert.deepEqual(events.slice(-3), [`1 reset ${code}`, '3 status 200', '3 end']);
  });
}

test("a request waits for its stream's window, which SETTINGS can make negative", async () => {
  const { exchange, request } = await start(setting(Setting.InitialWindowSize, 10));
  request().end(Buffer.alloc(30));
  assert.deepEqual(listData(await exchange()), [[1, 10, 0]]);
  const update = frame(WindowUpdate, 0, 1, words(7));
  assert.deepEqual(listData(await exchange(setting(Setting.InitialWindowSize, 3), update)), []);
  assert.deepEqual(listData(await exchange(update)), [[1, 7, 0]]);
  assert.deepEqual(listData(await exchange(setting(Setting.InitialWindowSize, 99))), [[1, 13, Flag.EndStream]]);
});

test("requests take turns in the connection's window, and a canceled one sends no more", async () => {
  const { exchange, request } = await start(setting(Setting.InitialWindowSize, 1e6));
  const upload = request();
  upload.end(Buffer.alloc(200_000));
  request().end(Buffer.alloc(5));
  assert.deepEqual(
    listData(await exchange()).map(([, length]) => length),
    [16_384, 16_384, 16_384, 16_383],
  );
  const update = frame(WindowUpdate, 0, 0, words(16_400));
  assert.deepEqual(listData(await exchange(update)), [
    [1, 16_384, 0],
    [3, 5, Flag.EndStream],
    [1, 11, 0],
  ]);
  upload.cancel();
  assert.deepEqual(listIds(await exchange(), RstStream), [1]);
  assert.deepEqual(await exchange(update), []);
});

test('an upload waits for a socket that is behind, so that a later request overtakes it', async () => {
  const { exchange, request, stall, socket } = await start(setting(Setting.InitialWindowSize, 1e8));
  const release = stall();
  request().end(Buffer.alloc(2e6));
  const early = await exchange(frame(WindowUpdate, 0, 0, words(1e8)));
  assert.ok(socket.writableLength < 300_000);
  request().end(Buffer.alloc(5));
  release();
  const ends = listData([...early, ...(await exchange())]).filter(([, , flags]) => flags === Flag.EndStream);
  assert.deepEqual(
    ends.map(([id]) => id),
    [3, 1],
  );
});

test("requests wait in order for the server's limit on streams, and a canceled one is never sent", async () => {
  const { exchange, request } = await start(setting(Setting.MaxConcurrentStreams, 1));
  const streams = [request(), request(), request(), request()];
  for (const stream of streams) stream.end(Buffer.of(1));
  streams[1]!.cancel();
  assert.deepEqual(
    (await exchange()).map(({ id }) => id),
    [1, 1],
  );
  assert.deepEqual(
    (await exchange(head(1, Flag.EndStream))).map(({ id }) => id),
    [5, 5],
  );
  assert.deepEqual(listIds(await exchange(setting(Setting.MaxConcurrentStreams, 2)), Headers), [7]);
  request();
  streams[2]!.cancel();
  assert.deepEqual(
    (await exchange()).map(({ type, id }) => [type, id]),
    [
      [RstStream, 5],
      [Headers, 9],
    ],
  );
});

test('a response that precedes the end of its request resets the stream, and is delivered', async () => {
  const { exchange, request, events } = await start();
  request();
  const sent = await exchange(head(1, Flag.EndStream), frame(RstStream, 0, 1, words(0)));
  assert.deepEqual([listIds(sent, RstStream), events], [[1], ['1 status 200', '1 end']]);
});

test('the late frames of a canceled stream reach no listener, but update the HPACK table and the window', async () => {
  const { exchange, request, events } = await start();
  const canceled = request();
  request();
  canceled.cancel();
  canceled.cancel();
  assert.deepEqual(listIds(await exchange(), RstStream), [1]);
  const encoder = new Encoder();
  const status = new HeaderSet([[':status', '418']], [':status']);
  const heads = [1, 3].map(id => frame(Headers, Flag.EndHeaders, id, encoder.block(status)));
  const sent = await exchange(...heads, ...repeat(2_048, frame(Data, 0, 1, FULL)));
  assert.deepEqual([listIds(sent, RstStream), listIds(sent, WindowUpdate)], [[], [0]]);
  assert.deepEqual([events, canceled.readText()], [['3 status 418'], '']);
});

test('a request that is canceled at once is not written together with its reset', async () => {
  const { exchange, request, stall } = await start();
  const release = stall();
  request().cancel();
  assert.deepEqual(
    (await exchange()).map(({ type }) => type),
    [Headers],
  );
  release();
  assert.deepEqual(
    (await exchange()).map(({ type }) => type),
    [RstStream],
  );
});

test('a paused stream keeps its complete response after the session has closed', async () => {
  const { exchange, request, events, socket } = await start();
  const stream = request();
  stream.pause();
  await exchange(head(1), data(1, 'a'), data(1, 'b', Flag.EndStream));
  socket.emit('end');
  stream.resume();
  assert.deepEqual([stream.readText(), events], ['', ['1 status 200', 'close']]);
  await exchange();
  assert.deepEqual([stream.readText(), events.at(-1)], ['ab', '1 end']);
});

test('a GOAWAY refuses the later and the queued streams, and the others go on', async () => {
  const { exchange, request, events, session } = await start(setting(Setting.MaxConcurrentStreams, 2));
  for (let count = 0; count < 3; count++) request().end();
  await exchange(frame(Goaway, 0, 0, Buffer.concat([words(STREAM_ID_LARGEST, 0), Buffer.from('bye')])));
  assert.equal(session.acceptsRequests, false);
  await exchange(frame(Goaway, 0, 0, words(1, 0)), head(1, Flag.EndStream));
  assert.deepEqual(events, ['goaway 0 3 bye', '5 reset 7', 'goaway 0 1 ', '3 reset 7', '1 status 200', '1 end']);
});

test('the session accepts no request after the largest stream id', async () => {
  const { request, session } = await start(undefined, STREAM_ID_LARGEST);
  assert.equal(session.acceptsRequests, true);
  request();
  assert.equal(session.acceptsRequests, false);
});

test('the session answers any number of pings while the server reads, and reports the response to its own', async t => {
  const { exchange, session } = await start();
  const pings = repeat(UNWRITTEN_ACKS_MAX, frame(Ping, 0, 0, words(1, 2)));
  await exchange(...pings);
  assert.deepEqual(await exchange(pings[0]!), [{ type: Ping, flags: Flag.Ack, id: 0, payload: words(1, 2) }]);
  const onResponse = t.mock.fn();
  session.ping(onResponse);
  const [ping] = await exchange();
  await exchange(...repeat(2, frame(Ping, Flag.Ack, 0, ping!.payload)));
  assert.equal(onResponse.mock.callCount(), 1);
});

test('a listener can destroy the session, and one that throws closes it', async () => {
  const { exchange, request, events, session } = await start();
  request({ onHeaders: () => session.destroy() });
  await exchange(Buffer.concat([head(1, Flag.EndStream), head(9)]));
  assert.deepEqual(events, [`1 reset ${ErrorCode.Cancel}`, 'close']);

  const other = await start();
  other.request({ onHeaders: () => assert.fail('thrown') });
  await assert.rejects(other.exchange(head(1)), /thrown/);
  assert.equal(other.session.isClosed, true);
});
