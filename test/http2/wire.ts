/**
 * Runs the registered cases on real connections, as h2spec does: in cleartext and over TLS, with one write per frame,
 * against a server that responds as soon as it has the request head.
 */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { createServer } from 'node:tls';
import { NOOP_LISTENER } from '../../src/host/grpc/call.js';
import { createGrpcListener } from '../../src/host/grpc/server.js';
import { CLIENT_PREFACE } from '../../src/http2/frames.js';
import type { Http2Limits } from '../../src/http2/limits.js';
import { Attacker } from '../host/abuse/attacker.js';
import { certificates } from '../support/certificates.js';
import type { Case } from './cases.js';
import { Flag, type Frame, FrameType, frame, readUint32, settingsFrame } from './peer.js';

const UNIMPLEMENTED = 12;

/** Registers every case again, for cleartext and for TLS. */
export function runOnSockets(cases: readonly Case[]): void {
  for (const isSecure of [false, true]) {
    describe(isSecure ? 'over TLS' : 'in cleartext', () => {
      for (const one of cases) it(one.name, t => runCase(t, one, isSecure));
    });
  }
}

async function runCase(t: TestContext, { before = [], send, expect, limits, later }: Case, isSecure: boolean) {
  const client = await Attacker.connect(await listen(t, isSecure, limits), true, isSecure);
  t.after(() => client.destroy());
  await write(client, CLIENT_PREFACE, settingsFrame([]), ...before);
  await roundTrip(client, 1);
  const from = client.frames.length;
  await write(client, ...send);
  await roundTrip(client, 2);
  if (later === true || expect === 'closed') await client.end();
  const frames = client.frames.slice(from);
  if (expect === 'closed') return;
  if (typeof expect === 'string') {
    assert.equal(client.closed, false, client.outcome());
    if (expect === 'response')
      assert.ok(frames.some(({ type, streamId }) => type === FrameType.Headers && streamId === 1));
    return;
  }
  const errors = frames.filter(
    ({ type }) => type === FrameType.Goaway || ('reset' in expect && type === FrameType.RstStream),
  );
  const codes = errors.map(codeOf).filter(code => code !== 0);
  assert.deepEqual(codes, ['reset' in expect ? expect.reset : expect.goaway], client.outcome());
}

/** Starts a server that rejects every call on its headers and lets the request stay open afterward. */
async function listen(t: TestContext, isSecure: boolean, limits: Partial<Http2Limits> = {}): Promise<string> {
  const { cert, key } = (await certificates()).of.server;
  const attach = (socket: Socket): void => void listener.attach(socket, 'h2', undefined);
  const handshakes = isSecure && createServer({ cert, key, ALPNProtocols: ['h2'] }, attach);
  const listener = createGrpcListener({
    service: call => {
      call.end(UNIMPLEMENTED, '');
      return NOOP_LISTENER;
    },
    limits: { earlyEndTimeoutMs: 60_000, ...limits },
    ...(handshakes ? { encrypt: (socket: Socket) => void handshakes.emit('connection', socket) } : {}),
  });
  const { port } = await listener.listen('127.0.0.1', 0);
  t.after(() => listener.close(0));
  return `127.0.0.1:${port}`;
}

/** Sends each part in a separate write, and therefore a separate TLS record. */
async function write(client: Attacker, ...parts: readonly Uint8Array[]): Promise<void> {
  for (const part of parts) {
    if (client.closed) return;
    if (!client.write(part)) await client.drained();
    await new Promise(setImmediate);
  }
}

/** Resolves when the server has processed everything sent so far: it has acknowledged a ping or closed. */
async function roundTrip(client: Attacker, number: number): Promise<void> {
  const data = [0, 0, 0, 0, 0, 0, 0, number];
  client.write(frame(FrameType.Ping, 0, 0, data));
  const isAck = ({ type, flags, payload }: Frame): boolean =>
    type === FrameType.Ping && flags === Flag.Ack && payload[7] === number;
  await client.until(() => client.frames.some(isAck));
}

function codeOf({ type, payload }: Frame): number {
  return readUint32(payload, type === FrameType.Goaway ? 4 : 0);
}
