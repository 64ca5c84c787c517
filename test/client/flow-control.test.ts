/** HTTP/2 flow control of the remote client: round trips over distance, and the memory of a paused stream. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { frameMessage } from '../../src/client/grpc/framing.js';
import { CLIENT_PREFACE, FRAME_HEADER_BYTES, FrameType, readUint24, readUint31 } from '../../src/http2/frames.js';
import { Method } from '../../src/wire/methods.js';
import { measureLiveMemory } from '../support/live-memory.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { respondWith, serve } from './scripted-server.js';
import { startTarget, take } from './targets.js';

const MIB = 1024 * 1024;
const WINDOW_BYTES = 16 * MIB;

/** The frames that one side of a connection has sent. Emits `frames` after each chunk. */
class Traffic extends EventEmitter {
  dataBytes = 0;
  /** A sender waits for a round trip at most once for each of these. */
  streamWindowUpdates = 0;
  connectionWindowUpdates = 0;
  #rest = Buffer.alloc(0);

  add(chunk: Buffer): void {
    const bytes = Buffer.concat([this.#rest, chunk]);
    let at = bytes.subarray(0, CLIENT_PREFACE.length).equals(CLIENT_PREFACE) ? CLIENT_PREFACE.length : 0;
    while (at + FRAME_HEADER_BYTES <= bytes.length && at + FRAME_HEADER_BYTES + readUint24(bytes, at) <= bytes.length) {
      if (bytes[at + 3] === FrameType.Data) this.dataBytes += readUint24(bytes, at);
      if (bytes[at + 3] === FrameType.WindowUpdate) {
        this[readUint31(bytes, at + 5) === 0 ? 'connectionWindowUpdates' : 'streamWindowUpdates'] += 1;
      }
      at += FRAME_HEADER_BYTES + readUint24(bytes, at);
    }
    this.#rest = bytes.subarray(at);
    this.emit('frames');
  }
}

/** Connects a client to `port` through a proxy that counts the frames in both directions. */
async function connectThroughCounter(t: TestContext, port: number) {
  const [fromClient, fromServer] = [new Traffic(), new Traffic()];
  const proxy = createServer({ noDelay: true }, socket => {
    const onward = createConnection({ port, host: '127.0.0.1', noDelay: true });
    socket.on('data', chunk => fromClient.add(chunk)).on('close', () => onward.destroy());
    onward.on('data', chunk => fromServer.add(chunk));
    for (const end of [socket, onward]) end.on('error', () => {});
    socket.pipe(onward).pipe(socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const endpoints = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const client = connect({ endpoints, connectTimeoutMs: HANG_TIMEOUT_MS });
  t.after(() => {
    client.close();
    proxy.close();
  });
  return { client, fromClient, fromServer };
}

const VALUES = 12;
const DOWNLOADS: Readonly<Record<string, (client: EtcdClient) => Promise<unknown>>> = {
  'a range': client => client.getAll({ prefix: 'k' }),
  'a streamed range': client => take(client.stream({ prefix: 'k' }), Number.POSITIVE_INFINITY),
  'a snapshot': client => take(client.snapshot(), Number.POSITIVE_INFINITY),
  'a watch': client => take(client.watch({ prefix: 'k' }, { startRevision: 1 })[Symbol.asyncIterator](), VALUES),
};

for (const server of ['kvorum', 'etcd 3.4'] as const) {
  test(`downloads from ${server}`, async t => {
    const target = await startTarget(t, { server });
    if (target === undefined) return;
    t.after(target.close);
    const near = target.client();
    for (let i = 0; i < VALUES; i++) await near.put(`k${i}`, randomBytes(1_000_000));
    for (const [title, download] of Object.entries(DOWNLOADS)) {
      await t.test(`${title} of 12 MB needs at most two window updates`, async t => {
        const { client, fromClient, fromServer } = await connectThroughCounter(
          t,
          Number(new URL(target.endpoint).port),
        );
        await download(client);
        assert.ok(fromServer.dataBytes > 12_000_000);
        // One more opens the connection's window, together with the first request.
        const updates = fromClient.streamWindowUpdates + fromClient.connectionWindowUpdates - 1;
        assert.ok(updates <= 2, `${updates} window updates`);
      });
    }
  });
}

test('kvorum lets a put of 1.4 MB continue with at most two window updates', async t => {
  const target = (await startTarget(t, { server: 'kvorum' }))!;
  t.after(target.close);
  const { client, fromServer } = await connectThroughCounter(t, Number(new URL(target.endpoint).port));
  await client.put('large', randomBytes(1_400_000));
  const updates = fromServer.streamWindowUpdates + fromServer.connectionWindowUpdates - 1;
  assert.ok(updates <= 2, `${updates} window updates`);
});

/** Opens a stream that is paused from the start. `ended` resolves with its error, if any. */
function openPaused({ channel }: EtcdClient) {
  const messages: Uint8Array[] = [];
  const events = new EventEmitter();
  const stream = channel.stream(Method.Watch, {
    message: bytes => messages.push(bytes),
    end: error => events.emit('end', error),
  });
  stream.pause();
  return { stream, messages, ended: once(events, 'end').then(([error]) => error as unknown) };
}

test('a paused stream receives one window, holds back no other call, and loses nothing', async t => {
  const sent = Array.from({ length: 100 }, () => randomBytes(200_000));
  const { client, fromClient, fromServer } = await connectThroughCounter(t, await serve(t, respondWith(...sent)));
  const { stream, messages, ended } = openPaused(client);
  while (fromServer.dataBytes < WINDOW_BYTES) await once(fromServer, 'frames');
  // Each response follows the stream's data, so the client has read all of it and has had the chance to ask for more.
  for (let i = 0; i < 3; i++) await client.put('a', 'b');
  assert.deepEqual([fromClient.streamWindowUpdates, messages.length], [0, 0]);
  assert.ok(fromServer.dataBytes < WINDOW_BYTES + MIB);
  stream.resume();
  assert.equal(await ended, undefined);
  assert.equal(messages.length, sent.length);
  assert.ok(sent.every((message, i) => message.equals(messages[i]!)));
});

test("the small messages of a paused stream do not retain other calls' responses", async t => {
  const calls = 300;
  const response = new Uint8Array(30_000);
  let paused: ServerHttp2Stream;
  const port = await serve(
    t,
    stream => {
      paused = stream;
      stream.respond({ ':status': 200 });
    },
    ...Array.from({ length: calls }, () => (stream: ServerHttp2Stream) => {
      // Both are written together, so the client reads them into one buffer.
      paused.write(frameMessage(Buffer.from('event')));
      respondWith(response)(stream, {});
    }),
  );
  using client = connect({ endpoints: `127.0.0.1:${port}`, connectTimeoutMs: HANG_TIMEOUT_MS });
  openPaused(client);
  const before = await measureLiveMemory();
  for (let i = 0; i < calls; i++) await client.channel.unary(Method.KvRange, new Uint8Array(0));
  const retainedBytes = (await measureLiveMemory()).arrayBuffers - before.arrayBuffers;
  assert.ok(retainedBytes < (calls * response.length) / 4, `${retainedBytes} bytes are retained`);
});
