/** The lab's streams over WebSockets, and other requests with an Upgrade header. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { type ClientOptions, WebSocket } from 'ws';
import { parseEvents } from '../../src/lab/event-stream.js';
import type { LabServer } from '../../src/lab/server.js';
import { withDeadline } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

function open({ address }: LabServer, path: string, token = address.token, options: ClientOptions = {}): WebSocket {
  return new WebSocket(`ws://127.0.0.1:${address.port}${path}`, ['Bearer', token], options);
}

async function readFirstEvent(socket: WebSocket) {
  const [data] = await withDeadline(once(socket, 'message'), 'a message');
  return parseEvents<Record<string, { code?: string }>>(String(data).split('\n\n'))[0];
}

test('a WebSocket gets the events of a stream, or the refusal of its request, and ends with the lab', async t => {
  const { lab } = await startTestLab(t, { members: 1 });
  const [event, refusal] = (await readFirstEvent(open(lab, '/lab/trace?rate=x'))) ?? [];
  assert.deepEqual([event, refusal?.code], ['refused', 'query']);
  assert.equal((await readFirstEvent(open(lab, '/lab/trace')))?.[0], 'started');
  const socket = open(lab, '/lab/events');
  assert.equal((await readFirstEvent(socket))?.[0], 'state');
  await withDeadline(Promise.all([once(socket, 'close'), lab.close()]), 'the end of the WebSocket');
});

test('a WebSocket needs the token, the Host and the Origin of the lab, and the path of a stream', async t => {
  const { lab } = await startTestLab(t, { members: 1 });
  const { token } = lab.address;
  const cases: readonly (readonly [status: number, path: string, token: string, options?: ClientOptions])[] = [
    [401, '/lab/events', 'wrong'],
    [403, '/lab/events', token, { origin: 'http://pages.test' }],
    [421, '/lab/events', token, { headers: { host: 'pages.test' } }],
    [404, '/lab/state', token],
  ];
  for (const [status, ...request] of cases) {
    const [, response] = await withDeadline(once(open(lab, ...request), 'unexpected-response'), 'the refusal');
    assert.equal(response.statusCode, status);
  }
});

test('a message that is too large ends only its WebSocket', async t => {
  const { lab, readState } = await startTestLab(t, { members: 1 });
  const socket = open(lab, '/lab/events');
  await readFirstEvent(socket);
  socket.send('x'.repeat(1_000));
  await withDeadline(once(socket, 'close'), 'the end of the WebSocket');
  await readState();
});

test("the lab serves a request that asks for h2c, as Java's client does, over HTTP/1", async t => {
  const { lab } = await startTestLab(t, { members: 1 });
  const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' };
  assert.equal((await requestLab(lab.variable, '/lab/state', { headers })).status, 200);
  assert.equal((await requestLab(lab.variable, '/lab/proxy', { headers, post: { name: 'app' } })).status, 200);
  const post = { key: btoa('a'), value: btoa('x'.repeat(500_000)) };
  assert.equal((await requestLab(lab.variable, '/v3/kv/put', { headers, post })).status, 200);
});
