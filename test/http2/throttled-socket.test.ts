import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { HEAD_CHUNK_BYTES, LONG_HEAD_CHUNK_BYTES, ThrottledSocket } from '../../src/http2/throttled-socket.js';
import { eventually } from '../support/wait.js';
import { connectedPair } from './socket-pair.js';

/** Returns a client socket and the throttled server side of the connection. */
async function pair(t: TestContext): Promise<[Socket, ThrottledSocket]> {
  const { client, socket } = await connectedPair(t);
  return [client, new ThrottledSocket(socket)];
}

test('ThrottledSocket delivers data in order in small chunks, followed by EOF', async t => {
  const [client, throttled] = await pair(t);
  const sent = randomBytes(1_000_000);
  client.end(sent);
  const received: Buffer[] = [];
  throttled.on('data', (chunk: Buffer) => received.push(chunk));
  await once(throttled, 'end');
  assert.ok(Buffer.concat(received).equals(sent));
  assert.ok(received[0]!.length <= HEAD_CHUNK_BYTES);
  assert.ok(received.every(({ length }) => length <= LONG_HEAD_CHUNK_BYTES));
});

test('ThrottledSocket flushes its writes before closing', async t => {
  const [client, throttled] = await pair(t);
  const response = randomBytes(3_000_000);
  throttled.cork();
  for (let at = 0; at < response.length; at += 100_000) throttled.write(response.subarray(at, at + 100_000));
  throttled.uncork();
  throttled.destroySoon();
  const parts: Buffer[] = [];
  for await (const part of client) parts.push(part as Buffer);
  assert.ok(Buffer.concat(parts).equals(response));
  assert.equal(throttled.bytesWritten, response.length);
  if (!throttled.closed) await once(throttled, 'close');
});

test('ThrottledSocket.release returns the undelivered bytes', async t => {
  const [client, throttled] = await pair(t);
  const sent = randomBytes(100_000);
  client.end(sent);
  const [first] = (await once(throttled, 'data')) as [Buffer];
  throttled.pause();
  const parts = [first];
  for (let chunk = throttled.read() as Buffer | null; chunk !== null; chunk = throttled.read() as Buffer | null)
    parts.push(chunk);
  parts.push(throttled.release());
  for await (const part of throttled.socket) parts.push(part as Buffer);
  assert.ok(Buffer.concat(parts).equals(sent));
});

test('ThrottledSocket is destroyed with the error when the connection is reset', async t => {
  const [client, throttled] = await pair(t);
  throttled.resume();
  client.resetAndDestroy();
  const [error] = (await once(throttled, 'error')) as [NodeJS.ErrnoException];
  assert.equal(error.code, 'ECONNRESET');
  assert.ok(throttled.destroyed && throttled.socket.destroyed);
});

test('ThrottledSocket pauses at the pending request limit and uses larger chunks for bodies', async t => {
  const [client, throttled] = await pair(t);
  client.write(Buffer.alloc(100 * HEAD_CHUNK_BYTES));
  let received = 0;
  throttled.on('data', () => {
    received += 1;
    throttled.requestStarted({ complete: true }, 0);
  });
  await eventually(
    () => received,
    count => count >= 8,
  );
  await roundTrips(t);
  assert.equal(received, 8);
  const next = once(throttled, 'data');
  throttled.responseFinished();
  await next;
  assert.equal(received, 9);
  throttled.removeAllListeners('data');
  throttled.requestStarted({ complete: false }, 0);
  const bytes: Buffer[] = [];
  throttled.on('data', (chunk: Buffer) => bytes.push(chunk));
  throttled.responseFinished();
  throttled.responseFinished();
  await eventually(
    () => Buffer.concat(bytes).length,
    length => length >= 91 * HEAD_CHUNK_BYTES,
  );
  assert.ok(bytes.some(({ length }) => length > HEAD_CHUNK_BYTES));
});

/** Runs round trips on another connection, so that any delivery that was due has happened. */
async function roundTrips(t: TestContext): Promise<void> {
  const [other, otherThrottled] = await pair(t);
  otherThrottled.pipe(otherThrottled);
  for (let trip = 0; trip < 10; trip++) {
    other.write('x');
    await once(other, 'data');
  }
}

test('ThrottledSocket delivers a pipelined request only after the previous response', async t => {
  const [client, throttled] = await pair(t);
  const heads = Array.from({ length: 3 }, (_, at) => `GET /${at} HTTP/1.1\r\nHost: a\r\n\r\n`);
  const received: string[] = [];
  throttled.on('data', (chunk: Buffer) => {
    received.push(chunk.toString());
    throttled.requestStarted({ complete: true }, 0);
  });
  client.write(heads.join(''));
  if (received.length < 1) await once(throttled, 'data');
  await roundTrips(t);
  assert.deepEqual(received, heads.slice(0, 1));
  throttled.responseFinished();
  if (received.length < 2) await once(throttled, 'data');
  await roundTrips(t);
  assert.deepEqual(received, heads.slice(0, 2));
  client.end(); // the disconnect is detected and the queued request is dropped
  await once(throttled, 'end');
  assert.equal(received.length, 2);
});

test('ThrottledSocket delivers a body with its head and the next request in a later iteration', async t => {
  const [client, throttled] = await pair(t);
  const head = 'POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n';
  const chunks = '1\r\nx\r\n0\r\n\r\n';
  const bodies: { complete: boolean }[] = [];
  const turns: string[][] = [];
  throttled.on('data', (chunk: Buffer) => {
    if (chunk.toString() === chunks) {
      bodies.at(-1)!.complete = true;
      throttled.responseFinished();
      turns.at(-1)!.push('body');
      return;
    }
    assert.equal(chunk.toString(), head);
    const turn = ['head'];
    turns.push(turn);
    setImmediate(() => turn.push('next turn'));
    bodies.push({ complete: false });
    throttled.requestStarted(bodies.at(-1)!, 0);
  });
  client.end((head + chunks).repeat(3));
  await once(throttled, 'end');
  await new Promise(resolve => setImmediate(resolve));
  assert.deepEqual(turns, new Array(3).fill(['head', 'body', 'next turn']));
});

test('ThrottledSocket does not resume a released socket', async t => {
  const [client, throttled] = await pair(t);
  throttled.once('data', () => throttled.release());
  client.write('x');
  await once(throttled, 'data');
  throttled.resume();
  await roundTrips(t);
  assert.ok(throttled.socket.isPaused());
});

test('ThrottledSocket.stopReading stops input but still flushes writes', async t => {
  const [client, throttled] = await pair(t);
  const response = randomBytes(100_000);
  let read = 0;
  throttled.on('data', (chunk: Buffer) => {
    read += chunk.length;
    throttled.write(response);
    throttled.stopReading(1_000_000);
    throttled.destroySoon();
  });
  client.write(Buffer.alloc(1_000_000));
  const parts: Buffer[] = [];
  for await (const part of client) parts.push(part as Buffer);
  assert.ok(Buffer.concat(parts).equals(response));
  assert.ok(read <= HEAD_CHUNK_BYTES);
  throttled.destroy();
});
