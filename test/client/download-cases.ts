/** Counts the window updates of large downloads. The same cases run against etcd and kvorum. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import type { TestContext } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { CLIENT_PREFACE, FRAME_HEADER_BYTES, FrameType, readUint24, readUint31 } from '../../src/http2/frames.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { connectTestClient } from './servers.js';
import { take } from './targets.js';

/** The frames that one side of a connection has sent. */
class Traffic {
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
  }
}

/** Connects a client to `port` through a proxy that counts the frames in both directions. */
export async function connectThroughCounter(t: TestContext, port: number) {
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

/** Runs the cases as subtests against the URL of an empty server. */
export async function runDownloadCases(t: TestContext, endpoint: string): Promise<void> {
  const near = connectTestClient(t, endpoint);
  for (let i = 0; i < VALUES; i++) await near.put(`k${i}`, randomBytes(1_000_000));
  for (const [title, download] of Object.entries(DOWNLOADS)) {
    await t.test(`${title} of 12 MB needs at most two window updates`, async t => {
      const { client, fromClient, fromServer } = await connectThroughCounter(t, Number(new URL(endpoint).port));
      await download(client);
      assert.ok(fromServer.dataBytes > 12_000_000);
      // One more opens the connection's window, together with the first request.
      const updates = fromClient.streamWindowUpdates + fromClient.connectionWindowUpdates - 1;
      assert.ok(updates <= 2, `${updates} window updates`);
    });
  }
}
