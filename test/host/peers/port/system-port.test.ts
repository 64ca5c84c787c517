/** The peer port over real sockets: links, rejections, timeouts and limits. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { KVORUM_VERSION } from '../../../../src/base/version.js';
import { parsePeerUrl } from '../../../../src/host/peers/port/address.js';
import { TIMEOUT_TICKS } from '../../../../src/host/peers/port/connection.js';
import { FrameEncoder } from '../../../../src/host/peers/port/frames.js';
import type { PeerLink } from '../../../../src/host/peers/port/types.js';
import { EnvelopeKind } from '../../../../src/transport/envelope.js';
import { temporaryDirectory } from '../../../support/directory.js';
import { needsPosix } from '../../../support/platform.js';
import { startRelay } from '../../../support/relay.js';
import { eventually } from '../../../support/wait.js';
import { connected, connectTo, greet, introduce, openPort, type TestPort } from './harness.js';

const { Raft, PeerCall } = EnvelopeKind;
const KVORUM_HEADERS = { 'kvorum-version': KVORUM_VERSION };

function ignore(): void {}

async function openPair(t: TestContext, urls: readonly string[] = []) {
  const [a, b] = [
    await openPort(t, 'a', urls[0] ? { url: urls[0] } : {}),
    await openPort(t, 'b', urls[1] ? { url: urls[1] } : {}),
  ];
  introduce(a, b);
  const [toB, toA] = await connected(a, b);
  return { a, b, toA, toB };
}

/** Sends a frame on `link`, and resolves when `receiver` has it. */
async function deliver(link: PeerLink, receiver: TestPort): Promise<void> {
  const { length } = receiver.frames;
  assert.ok(link.send(Raft, 0, 0, Buffer.alloc(1)));
  link.flush();
  await eventually(
    () => receiver.frames.length,
    count => count > length,
  );
}

/** Serves HTTP on a free port. An upgrade gets 101 if there is an `onUpgrade`, which gets its socket. */
async function serveHttp(
  t: TestContext,
  listener: RequestListener,
  onUpgrade?: (socket: Socket) => void,
): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  const headers = `connection: upgrade\r\nupgrade: kvorum-peer\r\nkvorum-version: ${KVORUM_VERSION}`;
  const response = `HTTP/1.1 101 OK\r\n${headers}\r\n\r\n`;
  if (onUpgrade !== undefined) {
    server.on('upgrade', (_, socket: Socket) => {
      socket
        .on('error', () => undefined)
        .on('end', () => socket.destroy())
        .resume()
        .write(response);
      onUpgrade(socket);
    });
  }
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a link carries frames in both directions, in order, whatever their size', async t => {
  const { a, b, toA, toB } = await openPair(t);
  const sent = [0, 1, 70_000, 5_000_000, 3].map((size, id) => ({ kind: Raft, aux: 1, id, payload: randomBytes(size) }));
  for (const { kind, aux, id, payload } of sent) {
    for (const link of [toA, toB]) {
      link.send(kind, aux, id, payload);
      link.flush();
    }
  }
  await eventually(
    () => [a.frames.length, b.frames.length],
    counts => counts.every(count => count === sent.length),
  );
  assert.deepEqual([a.frames, b.frames], [sent, sent]);
});

test('members connect over unix sockets', needsPosix('unix sockets'), async t => {
  const path = temporaryDirectory(t);
  const { b, toB } = await openPair(
    t,
    ['a:1', 'b:1'].map(name => `unix://${join(path, name)}`),
  );
  toB.send(PeerCall, 0, 1, Buffer.from('x'));
  toB.flush();
  await eventually(
    () => b.frames.length,
    length => length === 1,
  );
});

test('parsePeerUrl accepts the forms that a member list may contain', () => {
  assert.equal(parsePeerUrl('unix://localhost:2380').path, 'localhost:2380');
  assert.equal(parsePeerUrl('unix:name').path, 'name');
  assert.deepEqual(parsePeerUrl('http://:2380'), { host: '0.0.0.0', port: 2380, secure: false });
  assert.deepEqual(parsePeerUrl('https://user@[::1]:1?query'), { host: '::1', port: 1, secure: true });
  assert.throws(() => parsePeerUrl('http://host:99999'), { code: 'KVORUM_INVALID_OPTION' });
});

test('a link reconnects after a reset, and after the peer has restarted', async t => {
  const { a, b, toB } = await openPair(t);
  toB.reset('a reason');
  assert.equal(toB.send(Raft, 0, 0, Buffer.alloc(1)), false);
  await a.logged('a reason');
  await connected(a, b);
  await b.port.close();
  await eventually(() => !toB.isConnected);
  const restarted = await openPort(t, 'b');
  // Only the greeting tells `a` the new URL.
  restarted.port.setPeers([a]);
  await connected(a, restarted);
});

test('a link gives up a dial that a proxy holds open when the peer calls, without a tick', async t => {
  const a = await openPort(t, 'a');
  let isHeld = false;
  const proxy = await serveHttp(t, () => {
    isHeld = true;
  });
  a.port.setPeers([{ id: 'b', peerUrls: [proxy] }]);
  await eventually(() => isHeld);
  const b = await openPort(t, 'b');
  b.port.setPeers([a]);
  await connected(a, b);
});

test('a link settles after the peer has given up a dial that this member had accepted', async t => {
  const [a, b] = [await openPort(t, 'a'), await openPort(t, 'b')];
  // This call stands for the dial that `b` has given up. `a` connects with it, and `b` dials again.
  await greet(t, a.url, { from: 'b', to: 'a', peerUrls: b.peerUrls, splitsDirections: true });
  await eventually(() => a.events.includes('disconnect b'));
  const [toB, toA] = await connected(a, b);
  for (let round = 0; round < 20; round++) {
    await deliver(toB, b);
    await deliver(toA, a);
  }
});

test('close delivers the frames that are still buffered', async t => {
  const { a, b, toB } = await openPair(t);
  toB.send(Raft, 0, 0, Buffer.alloc(10));
  await a.port.close();
  await eventually(
    () => b.events,
    events => events.includes('disconnect a'),
  );
  assert.equal(b.frames.length, 1);
  assert.deepEqual(a.events, ['connect b', 'disconnect b', 'detach b']);
});

test('a paused link backs up its sender, is not closed for silence, and loses nothing', async t => {
  const { a, b, toA, toB } = await openPair(t);
  toA.pause();
  let count = 0;
  for (; !toB.isBackedUp; count++) {
    toB.send(Raft, 0, count, Buffer.alloc(500_000, count));
    toB.flush();
  }
  b.tick(3 * TIMEOUT_TICKS);
  toA.resume();
  await eventually(
    () => b.frames.length,
    length => length === count,
  );
  await eventually(
    () => a.events,
    events => events.includes('drain b'),
  );
  assert.ok(b.frames.every(({ id, payload }, at) => id === at && payload.equals(Buffer.alloc(500_000, at))));
});

test('a link closes when the peer stays silent for more than the timeout, counted in its own ticks', async t => {
  const { a, toB } = await openPair(t);
  a.tick(TIMEOUT_TICKS);
  assert.ok(toB.isConnected);
  a.tick(1);
  assert.ok(!toB.isConnected);
  await a.logged('stopped sending heartbeats');
});

test('a link stays connected while both members tick', async t => {
  const { a, b, toA, toB } = await openPair(t);
  for (let round = 1; round <= 3 * TIMEOUT_TICKS; round++) {
    for (const port of [a, b]) port.tick(1);
    await Promise.all([deliver(toA, a), deliver(toB, b)]);
  }
  assert.deepEqual([a.events, b.events], [['connect b'], ['connect a']]);
});

/** Connects two members, of which `near` reaches the port of `far` through a relay. */
async function openRelayedPair(t: TestContext, farId: string, nearId: string) {
  const [far, near] = [await openPort(t, farId), await openPort(t, nearId)];
  const relay = await startRelay(t, new URL(far.url).host);
  near.port.setPeers([{ id: farId, peerUrls: [`http://${relay.endpoint}`] }]);
  const [toNear, toFar] = await connected(far, near);
  return { far, near, relay, toNear, toFar };
}

for (const [rank, id, otherId] of [
  ['lower', 'a', 'b'],
  ['higher', 'b', 'a'],
] as const) {
  test(`no message of the member with the ${rank} id passes its blocked port, and the link times out`, async t => {
    const { far, near, relay, toNear, toFar } = await openRelayedPair(t, id, otherId);
    relay.dropResponses();
    for (let round = 0; round <= TIMEOUT_TICKS; round++) {
      toNear.send(Raft, 0, 0, Buffer.alloc(1));
      toNear.flush();
      if (round > 0) far.tick(1);
      await deliver(toFar, far);
      near.tick(1);
    }
    assert.deepEqual([near.frames, near.events], [[], [`connect ${id}`, `disconnect ${id}`]]);
  });

  test(`a link closes without a tick when the connection to the port of the ${rank} id is closed`, async t => {
    const { far, near, relay } = await openRelayedPair(t, id, otherId);
    relay.switchTo(undefined);
    await eventually(() => near.events.includes(`disconnect ${id}`) && far.events.includes(`disconnect ${otherId}`));
  });

  test(`the ${rank} id sends and receives on one connection if its peer does not split directions`, async t => {
    const port = await openPort(t, id);
    const echo = (socket: Socket) => socket.pipe(socket);
    const url = await serveHttp(t, ignore, socket => rank === 'lower' && echo(socket));
    const { socket } = await greet(t, port.url, { from: otherId, to: id, peerUrls: [url] });
    if (rank === 'higher') echo(socket);
    await deliver(await eventually(() => port.links.get(otherId)), port);
  });
}

test('a link closes when only the connection for its own messages becomes silent', async t => {
  const { a, toA, toB } = await openPair(t);
  for (let round = 0; round <= TIMEOUT_TICKS; round++) {
    await deliver(toA, a);
    a.tick(1);
  }
  assert.ok(!toB.isConnected);
});

test("the peer's last message is delivered after the other connection has ended", async t => {
  const port = await openPort(t, 'b');
  const dialed: Socket[] = [];
  const peerUrls = [await serveHttp(t, ignore, socket => dialed.push(socket))];
  const { socket } = await greet(t, port.url, { from: 'a', to: 'b', peerUrls, splitsDirections: true });
  await eventually(() => port.events.includes('connect a'));
  await once(socket.end(), 'close');
  const encoder = new FrameEncoder();
  encoder.add(Raft, 0, 0, Buffer.alloc(0));
  dialed[0]?.end(encoder.take());
  await eventually(() => port.events.includes('disconnect a'));
  assert.equal(port.frames.length, 1);
});

test('a message on the connection for heartbeats closes the link, and is not delivered', async t => {
  const port = await openPort(t, 'a');
  const peerUrls = [await serveHttp(t, ignore, ignore)];
  const { socket } = await greet(t, port.url, { from: 'b', to: 'a', peerUrls });
  await eventually(
    () => port.events,
    events => events.includes('connect b'),
  );
  const encoder = new FrameEncoder();
  encoder.add(Raft, 0, 0, Buffer.alloc(0));
  socket.write(encoder.take());
  await once(socket, 'close');
  assert.deepEqual([port.events, port.frames], [['connect b', 'disconnect b'], []]);
});

test('an idle link sends a heartbeat in each tick, and bytes that are no frame close it', async t => {
  const port = await openPort(t, 'b');
  const peerUrls = [await serveHttp(t, ignore, ignore)];
  const { socket } = await greet(t, port.url, { from: 'a', to: 'b', peerUrls });
  await eventually(
    () => port.events,
    events => events.includes('connect a'),
  );
  port.tick(1);
  const [heartbeat] = await once(socket, 'data');
  assert.equal(heartbeat.length, 20);
  socket.write(Buffer.concat([heartbeat, Buffer.alloc(64, 'x')]));
  await once(socket, 'close');
  await port.logged('not a frame');
  assert.deepEqual(port.frames, []);
});

test('both members log why a peer of another cluster, id or origin is rejected', async t => {
  const a = await openPort(t, 'a');
  const cases = [
    ['cluster ID mismatch', await openPort(t, 'b', { clusterId: 'c2' }), 'b'],
    ['member ID mismatch', await openPort(t, 'c'), 'd'],
    ['another origin', await openPort(t, 'e', { origin: '5' }), 'e'],
  ] as const;
  a.port.setPeers(cases.map(([, { peerUrls }, id]) => ({ id, peerUrls })));
  for (const [words, other] of cases) await Promise.all([a.logged(words), other.logged(words)]);
  assert.deepEqual(a.events, []);
});

test('a greeting of another version, or a malformed one, gets 412 with the reason', async t => {
  const { url } = await openPort(t, 'a');
  const valid = { from: 'b', to: 'a', peerUrls: [url] };
  assert.match((await greet(t, url, valid, '9.9.9')).response, /^HTTP\/1.1 412 .*version mismatch.*9\.9\.9/s);
  for (const change of [
    { from: '0' },
    { from: 'a' },
    { from: '1'.repeat(17) },
    { peerUrls: [] },
    { peerUrls: ['x'] },
  ]) {
    assert.match((await greet(t, url, { ...valid, ...change })).response, /^HTTP\/1.1 412 /);
  }
});

test('a removed member is disconnected and learns of its removal', async t => {
  const { a, b } = await openPair(t);
  a.removed.push('b');
  a.port.setPeers([a]);
  await eventually(
    () => b.events,
    events => events.includes('removed'),
  );
  assert.deepEqual(a.events, ['connect b', 'disconnect b', 'detach b']);
});

test('an unlisted caller cannot report a removal', async t => {
  const port = await openPort(t, 'a');
  const url = await serveHttp(t, (_, response) => response.writeHead(410, KVORUM_HEADERS).end('gone'));
  await greet(t, port.url, { from: 'b', to: 'a', peerUrls: [url] });
  await port.logged('gone');
  assert.deepEqual(port.events, []);
});

test('an unlisted member of the cluster gets a link, which is detached after it has left', async t => {
  const [a, b] = [await openPort(t, 'a'), await openPort(t, 'b')];
  b.port.setPeers([a]);
  const [toB] = await connected(a, b);
  await b.port.close();
  await eventually(() => !toB.isConnected);
  a.tick(TIMEOUT_TICKS + 1);
  assert.equal(a.events.at(-1), 'detach b');
});

test('unlisted callers are limited in number, do not keep a listed one out, and lose their slots', async t => {
  const [a, b] = [await openPort(t, 'a'), await openPort(t, 'b')];
  const peerUrls = [await serveHttp(t, (_, response) => response.writeHead(503, KVORUM_HEADERS).end())];
  const statusFor = async (from: number) =>
    (await greet(t, a.url, { from: `${from}`, to: 'a', peerUrls })).response.slice(9, 12);
  for (let from = 1; from <= 8; from++) assert.equal(await statusFor(from), '101');
  assert.equal(await statusFor(9), '503');
  introduce(a, b);
  await connected(a, b);
  a.tick(TIMEOUT_TICKS + 1);
  assert.equal(await statusFor(9), '101');
  assert.deepEqual([...a.links.keys()], ['b']);
});

test('connections without a request make way for new ones, and time out', async t => {
  const [a, b] = [await openPort(t, 'a'), await openPort(t, 'b')];
  const idle: Socket[] = [];
  for (let count = 0; count < 140; count++) idle.push((await connectTo(t, a.url)).resume());
  introduce(a, b);
  await connected(a, b);
  await eventually(
    () => idle.filter(socket => !socket.destroyed).length,
    length => length <= 128,
  );
  a.tick(TIMEOUT_TICKS + 1);
  await eventually(
    () => idle.filter(socket => !socket.destroyed).length,
    length => length === 0,
  );
});

test('queryMembers returns a valid table, and a reason for anything else', async t => {
  const [a, b] = [await openPort(t, 'a'), await openPort(t, 'b')];
  const table = b.table();
  assert.deepEqual(await a.port.queryMembers(b.url), table);
  let body = '';
  const url = await serveHttp(t, (_, response) => response.writeHead(200, KVORUM_HEADERS).end(body));
  const [member] = table.members;
  const invalid = [
    null,
    { ...table, clusterId: 1 },
    { ...table, membersIndex: -1 },
    { ...table, members: [] },
    { ...table, members: [null] },
    { ...table, members: [member, member] },
    { ...table, members: [{ ...member, peerUrls: ['ftp://x'] }] },
    { ...table, removed: ['b'] },
  ];
  for (body of [...invalid.map(each => JSON.stringify(each)), '{']) {
    assert.deepEqual(await a.port.queryMembers(url), {
      failure: 'rejected',
      reason: `${url} sent an invalid member table`,
    });
  }
  body = ' '.repeat(2_000_000);
  assert.match(JSON.stringify(await a.port.queryMembers(url)), /too long/);
});

test('queryMembers gives up on a server that does not respond', async t => {
  const a = await openPort(t, 'a');
  const url = await serveHttp(t, () => a.tick(TIMEOUT_TICKS + 1));
  assert.deepEqual(await a.port.queryMembers(url), {
    failure: 'unreachable',
    reason: `cannot reach ${url}: no response`,
  });
});

test('listen rejects an address in use with the error of the system as its cause', async t => {
  const { url } = await openPort(t, 'a');
  const error = await openPort(t, 'b', { url }).catch(caught => caught);
  assert.deepEqual([error.code, error.cause.code], ['KVORUM_ADDRESS_IN_USE', 'EADDRINUSE']);
});

test('only a port that other machines can reach logs a warning', async t => {
  const warnings = async (url: string) =>
    (await openPort(t, 'a', { url })).log.filter(line => line.includes('without TLS'));
  assert.equal((await warnings('http://localhost:0')).length, 0);
  assert.equal((await warnings('http://0.0.0.0:0')).length, 1);
});
