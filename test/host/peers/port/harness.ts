/** A peer port with a recording member, whose ticks the test controls. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import pino from 'pino';
import { KVORUM_VERSION } from '../../../../src/base/version.js';
import type { PeerTlsOptions } from '../../../../src/host/config/peer-tls-options.js';
import { PeerPort } from '../../../../src/host/peers/port/port.js';
import { encodeGreeting } from '../../../../src/host/peers/port/protocol.js';
import type { Greeting, MemberTable, PeerLink } from '../../../../src/host/peers/port/types.js';
import { realClock } from '../../../../src/runtime/real-clock.js';
import { eventually } from '../../../support/wait.js';

const CLUSTER_ID = 'c1';

interface TestPortOptions {
  readonly url?: string;
  readonly tls?: PeerTlsOptions;
  readonly clusterId?: string;
  readonly origin?: string;
}

export type TestPort = Awaited<ReturnType<typeof openPort>>;

/** Listens and serves as member `id` until the test ends. */
export async function openPort(t: TestContext, id: string, options: TestPortOptions = {}) {
  const { url: listenUrl = 'http://127.0.0.1:0', tls = {}, clusterId = CLUSTER_ID, origin = '' } = options;
  const log: string[] = [];
  const events: string[] = [];
  const frames: { kind: number; aux: number; id: number; payload: Buffer }[] = [];
  const links = new Map<string, PeerLink>();
  const removed: string[] = [];
  let onTick = (): void => undefined;
  const setInterval = (callback: () => void) => {
    onTick = callback;
    return realClock.setTimeout(() => undefined, 0);
  };
  const logger = pino({ base: null }, { write: line => log.push(line) });
  const port = new PeerPort({ listenUrls: [listenUrl], tls, maxRequestBytes: 1, logger, clock: { setInterval } });
  t.after(() => port.close());
  const peerUrls = await port.listen();
  const members = [{ id, name: `m${id}`, peerUrls, isStarted: true }];
  const table = (): MemberTable => ({ clusterId, membersIndex: 7, members, removed });
  port.serve({
    id,
    clusterId,
    peerUrls,
    origin,
    table,
    checkGreeting: greeting => (greeting.origin === origin ? undefined : 'another origin'),
    onRemoved: () => events.push('removed'),
    attach: link => {
      links.set(link.id, link);
      const record = (event: string) => () => events.push(`${event} ${link.id}`);
      return {
        onFrame: (kind, aux, frameId, payload) =>
          frames.push({ kind, aux, id: frameId, payload: Buffer.from(payload) }),
        onBatchEnd: () => undefined,
        onConnect: record('connect'),
        onDrain: record('drain'),
        onDisconnect: record('disconnect'),
        onDetach: record('detach'),
      };
    },
  });
  return {
    id,
    peerUrls,
    port,
    log,
    events,
    frames,
    links,
    removed,
    table,
    url: peerUrls[0] as string,
    tick: (count: number): void => {
      for (let done = 0; done < count; done++) onTick();
    },
    /** Resolves when the log has a line with `words`. */
    logged: (words: string) =>
      eventually(
        () => log,
        lines => lines.some(line => line.includes(words)),
      ),
  };
}

/** Lists each port as a peer of the other. */
export function introduce(a: TestPort, b: TestPort): void {
  a.port.setPeers([a, b]);
  b.port.setPeers([a, b]);
}

/** Resolves with the links from `a` to `b` and from `b` to `a`, once both are connected. */
export async function connected(a: TestPort, b: TestPort): Promise<[PeerLink, PeerLink]> {
  await eventually(
    () => [a.links.get(b.id)?.isConnected, b.links.get(a.id)?.isConnected],
    ends => ends.every(Boolean),
  );
  return [a.links.get(b.id) as PeerLink, b.links.get(a.id) as PeerLink];
}

/** Opens a plain connection to `url`, which is closed when the test ends. */
export async function connectTo(t: TestContext, url: string): Promise<Socket> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined);
  t.after(() => socket.destroy());
  await once(socket, 'connect');
  return socket;
}

/** Sends a greeting on a new connection. Resolves with the connection and the first bytes of the response. */
export async function greet(t: TestContext, url: string, greeting: Partial<Greeting>, version = KVORUM_VERSION) {
  const socket = await connectTo(t, url);
  const headers = [
    'connection: upgrade',
    'upgrade: kvorum-peer',
    `kvorum-version: ${version}`,
    `kvorum-greeting: ${encodeGreeting({ clusterId: CLUSTER_ID, origin: '', ...greeting } as Greeting)}`,
  ];
  socket.write(`GET /kvorum/peer HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`);
  const [response] = await once(socket, 'data');
  return { socket, response: String(response) };
}
