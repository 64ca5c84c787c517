/**
 * The gateway over websockets: one frame per message, and the socket closes when the call ends.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { afterEach, it } from 'node:test';
import { type ClientOptions, WebSocket } from 'ws';
import { eventually } from '../../support/wait.js';
import { base64, type FixtureOptions, GatewayFixture } from './fixture.js';

let fixture: GatewayFixture;
afterEach(() => fixture.close());

/** Opens a socket and collects its frames. */
class Client {
  readonly frames: string[] = [];
  readonly socket: WebSocket;
  readonly closed: Promise<unknown>;

  constructor(path: string, options: ClientOptions = {}, protocols: string[] = []) {
    this.socket = new WebSocket(`${fixture.origin.replace('http', 'ws')}${path}`, protocols, options);
    this.socket.on('message', data => this.frames.push((data as Buffer).toString()));
    this.socket.on('error', () => {});
    this.closed = new Promise(resolve => this.socket.on('close', resolve));
  }

  /** Returns the status of the handshake and terminates the socket. */
  async handshake(): Promise<number> {
    const status = await new Promise<number>(resolve => {
      this.socket.on('unexpected-response', (_request, response) => resolve(response.statusCode as number));
      this.socket.on('open', () => resolve(101));
    });
    this.socket.terminate();
    await this.closed;
    return status;
  }

  async send(...frames: string[]): Promise<void> {
    if (this.socket.readyState === WebSocket.CONNECTING) await once(this.socket, 'open');
    for (const frame of frames) this.socket.send(frame);
  }

  async receive(count: number): Promise<string[]> {
    await eventually(
      () => this.frames.length,
      length => length >= count,
    );
    return this.frames;
  }
}

async function begin(options: FixtureOptions = {}): Promise<void> {
  fixture = await GatewayFixture.start(options);
}

it('a websocket streams both ways, and closing it cancels the call', async () => {
  await begin();
  const client = new Client('/v3/lease/keepalive');
  await client.send('{"ID":1}');
  assert.deepEqual(await client.receive(1), ['{"result":{"ID":"1","TTL":"7"}}']);
  await client.send('{"ID":"2"}', '{"ID":"3"}');
  assert.deepEqual((await client.receive(3)).slice(1), [
    '{"result":{"ID":"2","TTL":"7"}}',
    '{"result":{"ID":"3","TTL":"7"}}',
  ]);
  client.socket.close();
  await fixture.waitFor('cancel client');
  assert.ok(!fixture.events.includes('half-close'));
});

it('a unary call over a websocket gets one frame, then the socket closes', async () => {
  await begin();
  const client = new Client('/v3beta/kv/put', {}, ['Bearer', 'to.ken']);
  await client.send('{"value":"YWJj"}');
  assert.equal(await client.closed, 1_000);
  assert.deepEqual(client.frames, ['{"header":{"revision":"3"}}']);
  assert.equal(fixture.lastCall.metadata.get('authorization'), 'Bearer to.ken');
  assert.equal(client.socket.protocol, 'Bearer');
});

it('errors are sent as websocket frames', async () => {
  await begin();
  const late = new Client('/v3/watch');
  await late.send(`{"create_request":{"key":"${base64('fail')}"}}`);
  await late.closed;
  assert.deepEqual(late.frames, ['{"result":{"created":true}}', '{"error":{"code":5,"message":"gone <for> good"}}']);
  const unknown = new Client('/v3/nope');
  await unknown.closed;
  assert.deepEqual(unknown.frames, ['{"code":5,"message":"Not Found"}']);
  const bad = new Client('/v3/kv/put');
  await bad.send('{"key":1}');
  await bad.closed;
  assert.match(bad.frames[0] ?? '', /"message":"proto: /);
});

/** Starts a flood of events to a client that does not read. */
async function beginFlood(): Promise<Client> {
  await begin();
  const client = new Client('/v3/watch');
  await once(client.socket, 'open');
  client.socket.pause();
  await client.send(`{"create_request":{"key":"${base64('flood')}"}}`);
  await fixture.waitFor('message');
  return client;
}

it('a websocket applies backpressure until its client reads', async () => {
  const client = await beginFlood();
  const before = fixture.floodMessages;
  assert.ok(before < 1_000);
  client.socket.resume();
  await fixture.waitFor('drain');
  await client.receive(before + 20);
  assert.ok(fixture.floodMessages > before);
  client.socket.terminate();
  await fixture.waitFor('cancel client');
});

it('a websocket stops streaming when its client resets the connection', async () => {
  await begin();
  const client = new Client('/v3/watch');
  await client.send('{"create_request":{}}');
  await client.receive(1);
  (client.socket as unknown as { _socket: Socket })._socket.resetAndDestroy();
  // The server has not seen the reset yet, but its writes fail.
  assert.ok(fixture.floodNow() < 100);
  await fixture.waitFor('cancel client');
});

it('an oversized websocket frame is rejected', async () => {
  await begin({ receiveBytesMax: 1_000 });
  const client = new Client('/v3/kv/put');
  await client.send('x'.repeat(5_000));
  assert.equal(await client.closed, 1_009);
});

it('a cross-origin websocket is rejected unless --cors lists the origin', async () => {
  await begin({ cors: ['http://friend.example'] });
  const status = (origin?: string): Promise<number> =>
    new Client('/v3/kv/put', origin === undefined ? {} : { origin }).handshake();
  assert.equal(await status('http://evil.example'), 403);
  assert.equal(await status('null'), 403);
  const rebound = { origin: 'http://neighbor.local', headers: { Host: 'neighbor.local' } };
  assert.equal(await new Client('/v3/kv/put', rebound).handshake(), 403);
  assert.equal(await status('http://friend.example'), 101);
  assert.equal(await status(fixture.origin), 101);
  assert.equal(await status(), 101);
});

it('websockets require a /v3/ path, an allowed host and an enabled gateway', async () => {
  const status = (path: string, options: ClientOptions = {}) => new Client(path, options).handshake();
  await begin({ hostWhitelist: ['localhost'] });
  assert.equal(await status('/v3/watch'), 421);
  assert.equal(await status('/watch', { headers: { Host: 'localhost' } }), 404);
  assert.equal(await status('/version', { headers: { Host: 'localhost' } }), 200);
  await fixture.close();
  await begin({ gateway: false });
  assert.equal(await status('/v3/watch'), 404);
});

it('a websocket responds to pings but closes after a burst', async () => {
  await begin();
  const client = new Client('/v3/lease/keepalive');
  await once(client.socket, 'open');
  const { _socket: socket } = client.socket as unknown as { readonly _socket: Socket };
  const pings = (count: number): void => {
    socket.cork(); // send them in one write
    for (let at = 0; at < count; at++) client.socket.ping();
    socket.uncork();
  };
  let pongs = 0;
  client.socket.on('pong', () => {
    pongs += 1;
  });
  pings(8);
  await eventually(
    () => pongs,
    count => count >= 8,
  );
  pings(9);
  await client.closed;
  assert.ok(pongs <= 16);
});
