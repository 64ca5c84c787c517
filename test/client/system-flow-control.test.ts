/** HTTP/2 flow control of the remote client: round trips over distance, and the memory of a paused stream. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { frameMessage } from '../../src/client/grpc/framing.js';
import { Method } from '../../src/wire/methods.js';
import { useTestCluster } from '../support/cluster.js';
import { measureLiveMemory } from '../support/live-memory.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { connectThroughCounter, runDownloadCases } from './download-cases.js';
import { respondWith, serve } from './scripted-server.js';

const MIB = 1024 * 1024;
const WINDOW_BYTES = 16 * MIB;

const etcd = useTestCluster({ members: 1 });

test('downloads from kvorum', t => runDownloadCases(t, etcd.endpoints[0]!));

test('kvorum lets a put of 1.4 MB continue with at most two window updates', async t => {
  const { client, fromServer } = await connectThroughCounter(t, Number(new URL(etcd.endpoints[0]!).port));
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
  await eventually(
    () => fromServer.dataBytes,
    bytes => bytes >= WINDOW_BYTES,
  );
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
