/**
 * Large responses. The member sends them in parts. When a client stops reading them, the member pauses only that
 * client's reads, and serves them later.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { startCluster } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { startTestCluster } from '../../support/cluster.js';
import { frameMessage, GrpcClient } from '../../support/grpc-client.js';
import { encodeMessage } from '../../support/messages.js';
import { eventually } from '../../support/wait.js';

const MIB = 1024 * 1024;
const READ_COUNT = 24;
/** Responses that may be produced: 1 MiB unsent, half as much in the ring, and those in flight at the pause. */
const MADE_MAX = 8;

const put = (key: string, value: Uint8Array) => encodeMessage('PutRequest', { key: Buffer.from(key), value });

/** Resolves when kvorum_held_reads is between `min` and `max`. */
async function heldReads(endpoint: string, min: number, max: number): Promise<void> {
  const read = async () => {
    const exposition = await (await fetch(`${endpoint}/metrics`)).text();
    return Number(/^kvorum_held_reads (\d+)$/m.exec(exposition)?.[1]);
  };
  await eventually(read, held => held >= min && held <= max);
}

/** A client with zero flow-control windows: it receives headers and statuses, but no messages until it opens them. */
class StalledClient {
  /** Number of calls whose response headers have arrived. */
  made = 0;
  readonly #session: ClientHttp2Session;

  private constructor(session: ClientHttp2Session) {
    this.#session = session;
  }

  static async connect(endpoint: string): Promise<StalledClient> {
    const session = connect(endpoint, { settings: { initialWindowSize: 0 }, maxSessionMemory: 1_024 });
    await once(session, 'connect');
    session.setLocalWindowSize(2 ** 30);
    return new StalledClient(session);
  }

  /** Resolves with the call's status (or `cancelled`, or an error text) and the size of its response. */
  call(method: string, message: Uint8Array, fields = {}, signal?: AbortSignal): Promise<readonly [string, number]> {
    const head = { ':method': 'POST', ':path': `/etcdserverpb.KV/${method}`, 'content-type': 'application/grpc' };
    const stream = this.#session.request({ ...head, te: 'trailers', ...fields }, signal && { signal });
    let status = 'nothing';
    let bytes = 0;
    stream.on('response', headers => {
      this.made += 1;
      status = `${headers['grpc-status'] ?? status}`;
    });
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
    });
    stream.on('trailers', headers => {
      status = `${headers['grpc-status']}`;
    });
    stream.on('error', error => {
      status = error.name === 'AbortError' ? 'cancelled' : error.message;
    });
    stream.end(frameMessage(message));
    return new Promise(resolve => {
      stream.on('close', () => resolve([status, bytes]));
    });
  }

  /** Resolves when `count` responses have started. */
  async heads(count: number): Promise<void> {
    await eventually(
      () => this.made,
      made => made >= count,
    );
  }

  openWindows(): void {
    this.#session.settings({ initialWindowSize: 2 ** 24 });
  }

  close(): void {
    this.#session.destroy();
  }
}

for (const serializable of [false, true]) {
  const kind = serializable ? 'serializable' : 'linearizable';
  test(`${kind} reads are paused while their client reads no responses`, async () => {
    const cluster = await startCluster({ members: 1, logLevel: 'silent' });
    const endpoint = cluster.endpoints[0] as string;
    const [stalled, polite] = [await StalledClient.connect(endpoint), await GrpcClient.connect(endpoint)];
    const range = (key: string) => encodeMessage('RangeRequest', { key: Buffer.from(key), serializable });
    const politeStatus = async (method: string, message: Uint8Array): Promise<number> =>
      (await polite.unary(`/etcdserverpb.KV/${method}`, message)).grpcStatus;
    try {
      assert.equal(await politeStatus('Put', put('large', Buffer.alloc(MIB))), 0);
      const aborter = new AbortController();
      const large = Array.from({ length: READ_COUNT }, () => stalled.call('Range', range('large')));
      await stalled.heads(1);
      // Each of these takes a turn of the member, in which it could serve at least one large read.
      for (let turn = 0; turn < 2 * READ_COUNT; turn += 1) assert.equal(await politeStatus('Range', range('small')), 0);
      const made = stalled.made;
      assert.ok(made < MADE_MAX, `${made} of ${READ_COUNT} were made`);
      await heldReads(endpoint, READ_COUNT - MADE_MAX, READ_COUNT);
      const late = stalled.call('Range', range('large'), { 'grpc-timeout': '50m' });
      const givenUp = stalled.call('Range', range('large'), {}, aborter.signal);
      const written = stalled.call('Put', put('other', Buffer.of()));
      await stalled.heads(made + 2); // the timed-out read, and the write, which is not paused
      aborter.abort();
      assert.deepEqual(
        [await late, await givenUp],
        [
          ['4', 0],
          ['cancelled', 0],
        ],
      );
      assert.equal(stalled.made, made + 2);
      stalled.openWindows();
      assert.deepEqual((await written)[0], '0');
      for (const response of large) {
        const [status, bytes] = await response;
        assert.equal(status, '0');
        assert.ok(bytes > MIB);
      }
      assert.deepEqual((await stalled.call('Range', range('large')))[0], '0');
      await heldReads(endpoint, 0, 0);
    } finally {
      stalled.close();
      polite.close();
      await cluster.close();
    }
  });
}

const PREFIX_BYTES = 5;
/** Together larger than what may be queued on a stream that is still open. */
const VALUES = Array.from({ length: 58 }, (_, at) => Buffer.alloc(300_000 + at, at));

test('a range of many parts arrives as one message, with and without gzip', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (const [at, value] of VALUES.entries()) await cluster.client().put(`k${10 + at}`, value);
  const session = connect(cluster.endpoints[0] as string);
  t.after(() => session.destroy());
  // Only messages of up to 1 MiB are compressed.
  for (const [encoding, limit] of Object.entries({ identity: VALUES.length, gzip: 3 })) {
    const request = encode('etcdserverpb.RangeRequest', {
      key: Buffer.from('k'),
      range_end: Buffer.from('l'),
      limit: BigInt(limit),
    });
    const stream = session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Range',
      'content-type': 'application/grpc',
      'grpc-encoding': encoding,
      te: 'trailers',
    });
    stream.end(Buffer.concat([Uint8Array.of(0, 0, 0, 0, request.length), request]));
    const body = await buffer(stream);
    assert.equal(body[0], encoding === 'gzip' ? 1 : 0);
    assert.equal(body.readUInt32BE(1), body.length - PREFIX_BYTES);
    const message = body.subarray(PREFIX_BYTES);
    const { kvs } = decode('etcdserverpb.RangeResponse', encoding === 'gzip' ? gunzipSync(message) : message);
    assert.deepEqual(
      kvs.map(({ value }, at) => VALUES[at]?.equals(value)),
      Array(limit).fill(true),
    );
  }
});
