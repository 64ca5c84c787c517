/** The life cycle of connections and HTTP/2 streams, on a mock session. */
import assert from 'node:assert/strict';
import { mock, type TestContext, test } from 'node:test';
import type { InternalConnectOptions } from '../../src/client/connect-options.js';
import { frameMessage } from '../../src/client/grpc/framing.js';
import type { Session, SessionListener } from '../../src/client/http2/session.js';
import type { RequestStream, ResponseListener } from '../../src/client/http2/stream.js';
import { RemoteChannel } from '../../src/client/remote/channel.js';
import type { RequestOptions } from '../../src/client/retry/attempts.js';
import { ErrorCode } from '../../src/http2/error-codes.js';
import type { HeaderSet } from '../../src/http2/hpack/encoder.js';
import { HeaderField } from '../../src/http2/hpack/field.js';
import { sleep } from '../../src/runtime/clock.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { createVirtualClock } from './virtual-clock.js';

class MockStream implements RequestStream {
  readonly write = mock.fn();
  readonly end = mock.fn();
  readonly cancel = mock.fn();
  readonly pause = mock.fn();
  readonly resume = mock.fn();

  constructor(
    readonly id: number,
    readonly headers: Record<string, string>,
    readonly listener: ResponseListener,
  ) {}

  fail(code: number, message = ''): void {
    this.listener.onEnd([new HeaderField('grpc-status', String(code)), new HeaderField('grpc-message', message)]);
  }
}

class MockSession implements Session {
  listener: SessionListener | undefined;
  acceptsRequests = true;
  isClosed = false;
  readonly bytesRead = 0;
  streamsMax = Number.POSITIVE_INFINITY;
  readonly streams: MockStream[] = [];
  readonly destroy = mock.fn();
  readonly ping = mock.fn();

  request(sets: readonly HeaderSet[], listener: ResponseListener): MockStream {
    const headers = Object.fromEntries(sets.flatMap(set => set.fields.map(({ field }) => [field.name, field.value])));
    this.streams.push(new MockStream(2 * this.streams.length + 1, headers, listener));
    return this.streams.at(-1)!;
  }

  goAway(code: ErrorCode, debugText = ''): void {
    this.acceptsRequests = false;
    this.listener?.onGoaway(code, 1, debugText);
  }
}

function start(t: TestContext, options: Partial<InternalConnectOptions> = {}, handshakeMs = 1) {
  const { clock, advance } = createVirtualClock();
  const sessions: MockSession[] = [];
  const handshake = async (): Promise<Session> => {
    const session = new MockSession();
    sessions.push(session);
    await sleep(clock, handshakeMs);
    return session;
  };
  const channel = new RemoteChannel(
    { endpoints: 'etcd.test', ...options },
    { clock, resolve: async ({ address }) => [address.target], handshake },
  );
  t.after(() => channel.close());
  /** Starts a put, and returns its stream and the promise of its error code. */
  const put = async (limits?: RequestOptions, bytes = 0) => {
    const code = channel.unary(Method.KvPut, new Uint8Array(bytes), limits).catch(error => error.code);
    await advance(10);
    const session = sessions.at(-1)!;
    return { code, session, stream: session?.streams.at(-1) as MockStream };
  };
  return { channel, clock, sessions, advance, put };
}

const IGNORE = { message() {}, end() {} };

test('a request carries its timeout, hints and leader requirement as metadata', async t => {
  const { channel, put } = start(t);
  const { session, stream } = await put({ timeoutMs: 101, isInternal: true, lockName: Uint8Array.of(0xff) });
  assert.deepEqual(
    ['grpc-timeout', 'kvorum-internal', 'kvorum-lock-name-bin'].map(name => stream.headers[name]),
    ['100m', 'true', '/w=='],
  );
  channel.stream(Method.Watch, IGNORE, { requireLeader: true });
  assert.equal(session.streams[1]?.headers.hasleader, 'true');
});

test('a request carries the name of its client, which has 1 to 128 bytes of UTF-8', async t => {
  const name = 'é'.repeat(64);
  const { stream } = await start(t, { name }).put();
  assert.equal(stream.headers['kvorum-client-name-bin'], Buffer.from(name).toString('base64'));
  for (const [invalid, message] of [
    [`${name}a`, /name must be at most 128 bytes of UTF-8, not 129/],
    ['', /name is empty/],
    ['\ud83d', /name has a lone surrogate/],
    [7, /name must be a string/],
  ] as const) {
    assert.throws(() => start(t, { name: invalid as string }), { name: 'TypeError', message });
  }
});

test('an expired call, an unknown method and a message above the limit are not sent', async t => {
  const { channel, put, advance } = start(t, { messageLimits: { sendBytes: 1, receiveBytes: 1 } });
  const { code, session, stream } = await put({}, 2);
  assert.deepEqual([await code, stream.end.mock.callCount()], [GrpcCode.ResourceExhausted, 0]);
  assert.equal(await (await put({ timeoutMs: 0 })).code, GrpcCode.DeadlineExceeded);
  await assert.rejects(channel.unary(9_999 as Method, new Uint8Array(0)), { code: 'KVORUM_INVALID_ARGUMENT' });
  const watch = channel.stream(Method.Watch, IGNORE);
  for (const length of [2, 3]) watch.send(new Uint8Array(length));
  await advance(10);
  assert.deepEqual(
    session.streams.map(({ write }) => write.mock.callCount()),
    [0, 0],
  );
});

test('a response above the limit fails its call, whose stream is reset', async t => {
  const { put, advance } = start(t, { messageLimits: { sendBytes: 1, receiveBytes: 1 } });
  const { code, stream } = await put();
  stream.listener.onData(frameMessage(new Uint8Array(2)));
  await advance(10);
  assert.deepEqual([stream.cancel.mock.callCount(), await code], [1, GrpcCode.ResourceExhausted]);
});

test('a deadline that the server notices first is a timeout, and closes the idle connection', async t => {
  const { put, advance } = start(t);
  const { code, session, stream } = await put();
  await advance(100);
  stream.fail(GrpcCode.Unknown, 'context deadline exceeded');
  await advance(10);
  assert.deepEqual([await code, session.destroy.mock.callCount()], [GrpcCode.DeadlineExceeded, 1]);
});

test('a connection is closed after the call with its last stream id, and after a GOAWAY while it is idle', async t => {
  const { put, advance, sessions } = start(t);
  const { stream, session } = await put();
  session.acceptsRequests = false;
  (await put()).stream.fail(GrpcCode.NotFound);
  assert.equal(session.destroy.mock.callCount(), 0);
  stream.fail(GrpcCode.NotFound);
  sessions[1]!.goAway(ErrorCode.NoError);
  sessions[1]!.listener?.onClose();
  await advance(10);
  assert.deepEqual(
    sessions.map(({ destroy }) => destroy.mock.callCount()),
    [1, 1],
  );
});

test('an idle connection is not pinged until its next call, and is closed if the ping has no response', async t => {
  const { put, advance } = start(t);
  const { session, stream } = await put();
  stream.fail(GrpcCode.NotFound);
  await advance(11_000);
  assert.equal(session.ping.mock.callCount(), 0);
  await put();
  assert.equal(session.ping.mock.callCount(), 1);
  await advance(6_000);
  assert.equal(session.destroy.mock.callCount(), 1);
});

test('the interval of pings doubles after the server has complained about them', async t => {
  const { put, advance } = start(t);
  (await put()).session.goAway(ErrorCode.EnhanceYourCalm, 'too_many_pings');
  const { session } = await put();
  for (const pings of [0, 1]) {
    await advance(11_000);
    assert.equal(session.ping.mock.callCount(), pings);
  }
});

test('of two handshakes that race, the later one is closed', async t => {
  const { put, advance, sessions } = start(t, {}, 1_500);
  await put();
  await advance(3_000);
  assert.deepEqual(
    sessions.map(({ destroy }) => destroy.mock.callCount()),
    [0, 1],
  );
});

for (const afterMs of [100, 2_000]) {
  test(`a client that is closed ${afterMs} ms into its handshakes leaves no socket`, async t => {
    const { channel, put, advance, sessions } = start(t, {}, 1_500);
    await put();
    await advance(afterMs);
    channel.close();
    await advance(3_000);
    assert.ok(sessions.every(({ destroy }) => destroy.mock.callCount() === 1));
  });
}

test('attempts to connect to a failing endpoint back off', async t => {
  const attemptsMs: number[] = [];
  const checkEndpoint = (): Promise<never> => {
    attemptsMs.push(clock.nowMs());
    return Promise.reject(new Error('unhealthy'));
  };
  const { put, advance, clock, sessions } = start(t, { checkEndpoint });
  await put();
  await advance(4_000);
  assert.equal(sessions.length, 0);
  const pausesMs = attemptsMs.slice(1).map((atMs, at) => atMs - attemptsMs[at]!);
  assert.ok(attemptsMs.length >= 5 && attemptsMs.length < 10, `attempts at ${attemptsMs}`);
  assert.ok(pausesMs.at(-1)! > 3 * pausesMs[0]!, `pauses of ${pausesMs} ms`);
});

test('a stream with the option failover uses a new connection, and sends nothing after its half-close', async t => {
  const { channel, put, advance, sessions } = start(t);
  await put();
  const stream = channel.stream(Method.Watch, IGNORE, { failover: true });
  stream.halfClose();
  stream.send(new Uint8Array(1));
  await advance(10);
  const { write, end } = sessions[1]!.streams[0]!;
  assert.deepEqual([write.mock.callCount(), end.mock.callCount()], [0, 1]);
});
