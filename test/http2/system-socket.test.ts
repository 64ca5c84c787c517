/**
 * Http2Listener on real sockets: node:http2's client, HTTP/1 on the same port, stalled and closing peers.
 */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type ClientHttp2Session, constants } from 'node:http2';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { describe, it } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { ErrorCode } from '../../src/http2/error-codes.js';
import { CLIENT_PREFACE } from '../../src/http2/frames.js';
import { HTTP2_LIMITS_DEFAULT } from '../../src/http2/limits.js';
import { Http2Listener } from '../../src/http2/socket.js';
import { followGlobalTimers } from '../support/mock-clock.js';
import { eventually, withDeadline } from '../support/wait.js';
import { Fixture } from './listener-fixture.js';
import {
  dataFrame,
  type Frame,
  FrameType,
  frame,
  headersFrame,
  parseFrames,
  rstStreamFrame,
  Setting,
  settingsFrame,
  windowUpdateFrame,
} from './peer.js';

async function exchange(session: ClientHttp2Session, path: string, body: Buffer): Promise<Buffer> {
  const request = session.request({ ':method': 'POST', ':path': path });
  request.end(body);
  const parts: Buffer[] = [];
  for await (const part of request) parts.push(part as Buffer);
  return Buffer.concat(parts);
}

const digest = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

describe('node:http2 as a client', () => {
  it('receives echoes of all sizes on many concurrent streams', async t => {
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    const sizes = [0, 1, 5, 100, 16_384, 16_385, 65_535, 65_536, 1_000_000, 3_000_000];
    const bodies = [...sizes, ...Array.from({ length: 200 }, (_, index) => index * 37)].map(size => randomBytes(size));
    const echoes = await Promise.all(bodies.map(body => exchange(session, '/echo', body)));
    assert.deepEqual(echoes.map(digest), bodies.map(digest));
    assert.equal(fixture.listener.connections, 1);
    assert.equal(fixture.listener.handlers, 0);
  });

  it('receives small responses concurrently with a 50 MB one', async t => {
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    const large = exchange(session, '/zeros/50000000', Buffer.alloc(0));
    for (let turn = 0; turn < 20; turn += 1)
      assert.equal((await exchange(session, '/echo', Buffer.from('x'))).length, 1);
    assert.equal((await large).length, 50_000_000);
  });

  it('exchanges headers, trailers and octets above 127', async t => {
    const fixture = await Fixture.start(t);
    const request = fixture.session(t).request({ ':method': 'POST', ':path': '/echo', 'x-octets': '\x80\xe4\xff' });
    const trailers = once(request, 'trailers');
    const [headers] = await once(request.end(), 'response');
    assert.equal(headers[':status'], 200);
    request.resume();
    assert.equal((await trailers)[0]['grpc-status'], '0');
  });

  it('notifies the receivers when it cancels or disconnects', async t => {
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    const request = session.request({ ':method': 'POST', ':path': '/never' });
    request.on('error', () => {});
    await exchange(session, '/echo', Buffer.alloc(1));
    request.close(constants.NGHTTP2_CANCEL);
    await exchange(session, '/echo', Buffer.alloc(1));
    assert.deepEqual(fixture.resets, ['peer']);
    session.request({ ':method': 'POST', ':path': '/never' }).on('error', () => {});
    await exchange(session, '/echo', Buffer.alloc(1));
    assert.equal(fixture.listener.handlers, 1);
    const other = fixture.session(t);
    await exchange(other, '/echo', Buffer.alloc(1));
    session.destroy();
    await eventually(
      () => fixture.listener.connections,
      count => count <= 1,
    );
    await exchange(other, '/echo', Buffer.alloc(1));
    assert.deepEqual(fixture.resets, ['peer', 'connection']);
    assert.equal(fixture.listener.handlers, 0);
  });
});

describe('a closed listener', () => {
  it('leaks no connection timers', async t => {
    const countTimers = () => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length;
    const timersBefore = countTimers();
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    await exchange(session, '/echo', Buffer.alloc(1));
    session.request({ ':method': 'POST', ':path': '/never' }).on('error', () => {});
    await exchange(session, '/echo', Buffer.alloc(1));
    await fixture.listener.close(0);
    // A connection's final writes happen in the next event loop iteration.
    for (let round = 0; round < 3; round += 1) await new Promise(resolve => setImmediate(resolve));
    assert.equal(countTimers(), timersBefore);
  });

  it('leaks no timer if its first port was in use', async t => {
    const { address } = await Fixture.start(t);
    followGlobalTimers(t);
    const started = t.mock.method(globalThis, 'setInterval').mock;
    const cleared = t.mock.method(globalThis, 'clearInterval').mock;
    const listener = new Http2Listener({ limits: HTTP2_LIMITS_DEFAULT, accept: () => assert.fail('got a request') });
    await assert.rejects(listener.listen(address.address, address.port), { code: 'EADDRINUSE' });
    await listener.listen(address.address, 0);
    await listener.close(0);
    assert.deepEqual([started.callCount(), cleared.callCount()], [1, 1]);
  });
});

describe('the shared port', () => {
  it('serves HTTP/1 with keep-alive, even when sent octet by octet', async t => {
    const fixture = await Fixture.start(t);
    for (let turn = 0; turn < 3; turn += 1) {
      const response = await fetch(`${fixture.origin}/path`, { method: 'PUT', body: 'x'.repeat(100_000) });
      assert.equal(await response.text(), 'PUT /path 100000');
    }
    for (const [request, reply] of [
      [
        'POST /a HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 1\r\n\r\nx',
        /^HTTP\/1\.1 200 [\s\S]*POST \/a 1/,
      ],
      ['PRI', /^HTTP\/1\.1 400 /], // starts like the HTTP/2 preface; the rest is sent below
    ] as const) {
      const socket = fixture.socket(t);
      for (const octet of request) await new Promise(resolve => socket.write(octet, resolve));
      if (request === 'PRI') socket.write('NT / HTTP/1.1\r\n\r\n');
      let text = '';
      for await (const chunk of socket) text += (chunk as Buffer).toString('latin1');
      assert.match(text, reply);
    }
    assert.equal(await (await fetch(`${fixture.origin}/b`, { method: 'POST' })).text(), 'POST /b 0');
    assert.equal(fixture.listener.connections, 0);
  });

  it('times out an incomplete HTTP/1 request head', async t => {
    const fixture = await Fixture.start(t);
    const socket = fixture.socket(t);
    socket.write('GET / HTTP/1.1\r\nhost: a\r\n');
    let text = '';
    for await (const chunk of socket) text += (chunk as Buffer).toString('latin1');
    assert.match(text, /^HTTP\/1\.1 408 /);
  });

  it('closes HTTP/1 connections when no HTTP/1 server is configured', async t => {
    const fixture = await Fixture.start(t, {}, false);
    const socket = fixture.socket(t);
    socket.write('GET / HTTP/1.1\r\n\r\n');
    await once(socket.resume(), 'close');
  });

  it('times out a missing or incomplete preface', async t => {
    const fixture = await Fixture.start(t, { prefaceTimeoutMs: 50 });
    for (const first of ['', 'PRI * HT']) {
      const socket = fixture.socket(t);
      if (first !== '') socket.write(first);
      await once(socket.resume(), 'close');
    }
  });
});

describe('a peer that does not read', () => {
  const open = (socket: Socket) => {
    socket.write(CLIENT_PREFACE);
    socket.write(settingsFrame([[Setting.InitialWindowSize, 2 ** 31 - 1]]));
    socket.write(windowUpdateFrame(0, 2 ** 31 - 1 - 65_535));
  };

  it('blocks only its own responses, and receives them when it resumes', async t => {
    const fixture = await Fixture.start(t);
    const socket = fixture.socket(t);
    socket.pause();
    open(socket);
    const zeros = headersFrame(1, true, [
      [':method', 'POST'],
      [':scheme', 'http'],
      [':path', '/zeros/60000000'],
    ]);
    socket.write(zeros);
    const other = fixture.session(t);
    for (let turn = 0; turn < 50; turn += 1) await exchange(other, '/echo', Buffer.from('x'));
    let received = 0;
    socket.on('data', (chunk: Buffer) => {
      received += chunk.length;
      if (received > 60_000_000) socket.destroy();
    });
    socket.resume();
    await once(socket, 'close');
    assert.ok(received > 60_000_000);
  });

  it('is no longer read from, so its pings back up in its own socket', async t => {
    const fixture = await Fixture.start(t, { outputBytesMax: 64 * 1_024, pingsBurst: 10_000_000 });
    const socket = fixture.socket(t);
    socket.pause();
    open(socket);
    const pings = Buffer.concat(Array.from({ length: 4_000 }, () => frame(FrameType.Ping, 0, 0, new Uint8Array(8))));
    const neighbor = fixture.session(t);
    const takenBytes = (): number => socket.bytesWritten - socket.writableLength;
    let beforeBytes = -1;
    while (takenBytes() !== beforeBytes) {
      beforeBytes = takenBytes();
      assert.ok(beforeBytes < 2_000 * pings.length, 'the server took more than any socket buffer holds');
      while (socket.writableLength < 4 * pings.length) socket.write(pings);
      await exchange(neighbor, '/echo', Buffer.from('x')); // meanwhile the server reads whatever it wants to
    }
    assert.ok(socket.writableLength > 0);
    socket.resume();
    await once(socket, 'drain');
  });
});

it('an attacking peer loses its connection without affecting others', async t => {
  const fixture = await Fixture.start(t);
  const neighbor = fixture.session(t);
  const attacker = fixture.socket(t);
  attacker.write(Buffer.concat([CLIENT_PREFACE, settingsFrame([])]));
  const attack = Array.from({ length: 3 * HTTP2_LIMITS_DEFAULT.resetsBurst }, (_, index) =>
    Buffer.concat([headersFrame(2 * index + 1, false), rstStreamFrame(2 * index + 1, 8)]),
  );
  attacker.write(Buffer.concat(attack));
  const [echoes, last] = await Promise.all([
    Promise.all(Array.from({ length: 50 }, () => exchange(neighbor, '/echo', Buffer.from('x')))),
    lastFrame(attacker),
  ]);
  assert.ok(echoes.every(echo => echo.length === 1));
  assert.deepEqual([last.type, last.payload[7]], [FrameType.Goaway, ErrorCode.EnhanceYourCalm]);
  assert.ok(fixture.resets.length <= 2 * HTTP2_LIMITS_DEFAULT.resetsBurst, `${fixture.resets.length} streams`);
  assert.equal(fixture.listener.handlers, 0);
});

/** Returns the last frame received before the server closes the socket. */
async function lastFrame(socket: Socket): Promise<Frame> {
  const parts: Buffer[] = [];
  for await (const part of socket) parts.push(part as Buffer);
  return parseFrames(Buffer.concat(parts)).at(-1)!;
}

/** Builds the HEADERS frame of a POST. */
function postHead(streamId: number, path: string, endStream: boolean): Uint8Array {
  return headersFrame(streamId, endStream, [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    [':authority', 'localhost'],
  ]);
}

describe('a peer that sends continuously', () => {
  it('is read one chunk at a time, interleaved with other connections', async t => {
    const fixture = await Fixture.start(t);
    const [greedy, polite] = [await fixture.open(t), await fixture.open(t)];
    const flood = Array.from({ length: 20_000 }, (_, at) => postHead(2 * at + 1, '/greedy', true));
    greedy.write(Buffer.concat(flood));
    greedy.resume();
    // Both writes are in the kernel before the server reads the first octet.
    polite.write(postHead(1, '/polite', true));
    await once(polite, 'data');
    const bytesBefore = fixture.paths.indexOf('/polite') * (flood[0] as Uint8Array).length;
    assert.ok(bytesBefore <= 2 * 64 * 1024, `${bytesBefore} bytes of the other came first`);
  });

  it('is limited to its share of the event loop for uploads', async t => {
    const fixture = await Fixture.start(t);
    const uploader = await fixture.open(t);
    followGlobalTimers(t);
    t.mock.timers.enable({ apis: ['setTimeout'] }); // a sleep ends only when the test advances the timers
    let nowMs = performance.now();
    t.mock.method(performance, 'now', () => {
      nowMs += 0.02; // with the real clock, delays on a busy machine would count as sleep
      return nowMs;
    });
    const frames = Array.from({ length: 1_000 }, () => dataFrame(1, false, new Uint8Array(16_384)));
    uploader.write(Buffer.concat([postHead(1, '/costly', false), ...frames]));
    // Without throttling, one chunk per iteration would read everything several times over.
    for (let round = 0; round < 2_000; round++) await nextRound();
    const socket = fixture.sockets[0] as Socket;
    assert.ok(socket.bytesRead < 8_000_000, `${socket.bytesRead} bytes were read`);
    while (socket.bytesRead < 16_000_000) {
      t.mock.timers.tick(100);
      await nextRound();
    }
  });

  it('is not throttled when it sends ordinary calls', async t => {
    const fixture = await Fixture.start(t);
    const caller = await fixture.open(t);
    followGlobalTimers(t);
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const calls = Array.from({ length: 10_000 }, (_, at) => [
      headersFrame(2 * at + 1, false),
      dataFrame(2 * at + 1, true, new Uint8Array(300)),
    ]).flat();
    caller.write(Buffer.concat(calls));
    const neighbor = fixture.session(t);
    const keepExchanging = async () => {
      while (fixture.paths.length < 10_000) await exchange(neighbor, '/echo', Buffer.from('x'));
    };
    await withDeadline(keepExchanging(), () => `10,000 requests, after ${fixture.paths.length}`);
  });
});

describe('closing a listener or connection', () => {
  it('lets an in-flight call complete first', async t => {
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    const request = session.request({ ':method': 'POST', ':path': '/echo' });
    request.write('half');
    await exchange(session, '/echo', Buffer.alloc(1));
    const goaway = once(session, 'goaway');
    const closed = fixture.listener.close(60_000);
    await goaway;
    request.end('whole');
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part as Buffer);
    assert.equal(Buffer.concat(parts).toString(), 'halfwhole');
    await closed;
    assert.equal(fixture.listener.connections, 0);
  });

  it('does not wait for idle HTTP/1 connections', async t => {
    const fixture = await Fixture.start(t);
    const socket = fixture.socket(t);
    socket.write('GET / HTTP/1.1\r\nhost: a\r\n\r\n');
    const [reply] = await once(socket, 'data');
    assert.match(String(reply), /^HTTP\/1\.1 200 /);
    await fixture.listener.close(2 ** 31 - 1);
  });

  it('destroys connections that outlast the grace period, including HTTP/1', async t => {
    const fixture = await Fixture.start(t);
    const session = fixture.session(t);
    session.request({ ':method': 'POST', ':path': '/never' }).on('error', () => {});
    await exchange(session, '/echo', Buffer.alloc(1));
    const http1 = fixture.socket(t);
    http1.write('POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 10\r\n\r\n');
    await exchange(session, '/echo', Buffer.alloc(1));
    await fixture.listener.close(20);
    assert.deepEqual(fixture.resets, ['connection']);
    assert.equal(fixture.listener.connections, 0);
    assert.equal(fixture.listener.handlers, 0);
  });

  it('sends the reason for a protocol error before the socket closes', async t => {
    const fixture = await Fixture.start(t);
    const socket = fixture.socket(t);
    socket.write(Buffer.concat([CLIENT_PREFACE, settingsFrame([]), dataFrame(0, true, [1])]));
    const last = await lastFrame(socket);
    assert.equal(last.type, FrameType.Goaway);
    assert.equal(String.fromCharCode(...last.payload.subarray(8)), 'DATA on stream 0');
  });

  it('reads little after a connection error and still delivers the GOAWAY', async t => {
    const fixture = await Fixture.start(t, { lingerTimeoutMs: 100 });
    const socket = fixture.socket(t);
    const closed = new Promise<void>(resolve => {
      socket.on('close', resolve);
    });
    const parts: Buffer[] = [];
    socket.on('data', (part: Buffer) => parts.push(part));
    socket.on('error', () => undefined); // the client is still writing when the server closes
    const wrong = dataFrame(0, true, [1]);
    socket.write(Buffer.concat([CLIENT_PREFACE, settingsFrame([]), postHead(1, '/echo', false), wrong]));
    for (let megabytes = 0; megabytes < 64; megabytes++) socket.write(Buffer.alloc(1024 * 1024));
    await closed;
    assert.equal(parseFrames(Buffer.concat(parts)).at(-1)!.type, FrameType.Goaway);
    const { bytesRead } = fixture.sockets[0] as Socket;
    assert.ok(bytesRead < 1024 * 1024, `${bytesRead} bytes were read`);
  });
});

describe('a large response', () => {
  it('yields to the event loop although the socket accepts every write at once', async t => {
    const fixture = await Fixture.start(t);
    const total = 20_000_000;
    let written = 0;
    const socket = new Duplex({
      read() {},
      write(chunk: Buffer, _, done) {
        written += chunk.length;
        done();
      },
    });
    fixture.listener.attach(Object.assign(socket, { setNoDelay() {} }) as unknown as Socket, 'h2');
    const request = headersFrame(1, true, [
      [':method', 'POST'],
      [':scheme', 'http'],
      [':path', `/zeros/${total}`],
    ]);
    const windows = [settingsFrame([[Setting.InitialWindowSize, total]]), windowUpdateFrame(0, total)];
    socket.push(Buffer.concat([CLIENT_PREFACE, ...windows, request]));
    await nextRound();
    assert.ok(written > 0 && written < 3 * HTTP2_LIMITS_DEFAULT.outputBytesMax, `${written} bytes in one round`);
    await eventually(
      () => written,
      bytes => bytes > total,
    );
  });
});
