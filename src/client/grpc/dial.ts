/**
 * Establishes one HTTP/2 session: name resolution, TCP, proxy tunnel, TLS, and the server's first SETTINGS frame.
 *
 * The name is resolved at every attempt, because the server may have moved. Its addresses are raced as in RFC 8305
 * (Happy Eyeballs): the next one is tried when the previous one has failed, or has not succeeded for a while.
 */
import type { EventEmitter } from 'node:events';
import type { ClientHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { orAborted, Scope } from '../scope.js';
import type { Address } from './address.js';
import { loadDns, loadHttp2, loadNet, loadTls } from './built-ins.js';
import { findProxy, type HttpProxy, openTunnel } from './proxy.js';

const NEXT_ADDRESS_DELAY_MS = 250;

/**
 * The data that a server may send on a stream ahead of its reader. It bounds the memory of a paused stream, and the data
 * per round trip. Go's gRPC client grows its window up to the same size.
 */
const STREAM_WINDOW_BYTES = 16 * 1024 * 1024;
/**
 * Node returns connection credit on arrival, so a paused stream does not hold back the others, and this window bounds no
 * memory. Credit is returned only after half a window, so it must be larger than a stream's.
 */
const CONNECTION_WINDOW_BYTES = 4 * STREAM_WINDOW_BYTES;
/** Effectively unlimited. By default, Node refuses streams once 10 MB are waiting to be sent. */
const SESSION_MEMORY_MEGABYTES = 2 ** 31 - 1;

/** An HTTP/2 session that is ready for requests, and the socket below it. */
export interface Dialed {
  readonly session: ClientHttp2Session;
  readonly socket: Socket;
}

export interface Route {
  readonly address: Address;
  /** Undefined for plain text. */
  readonly tls: ConnectionOptions | undefined;
}

/** Connects to the first address that responds. Rejects with the last failure, or with the signal's reason. */
export async function dial(route: Route, signal: AbortSignal): Promise<Dialed> {
  const proxy = findProxy(route.address, process.env);
  const targets = await orAborted(resolve(proxy ?? route.address.target), signal);
  const race = new Scope(realClock, { signal });
  let winner: Dialed | undefined;
  let failure: unknown;
  const attempt = async (target: Address['target']): Promise<void> => {
    try {
      const dialed = await handshake(route, target, proxy, race.signal);
      if (race.signal.aborted) return void dialed.socket.destroy();
      winner = dialed;
      race.abort(new Error('another address has responded'));
    } catch (error) {
      failure = error;
    }
  };
  const attempts: Promise<void>[] = [];
  for (const target of targets) {
    if (race.signal.aborted) break;
    const delay = sleep(realClock, NEXT_ADDRESS_DELAY_MS, { ref: false });
    attempts.push(attempt(target));
    await Promise.race([delay, attempts.at(-1)]);
  }
  await Promise.all(attempts);
  race.end();
  if (winner === undefined) throw failure ?? signal.reason;
  return winner;
}

/** Returns the addresses of a host, alternating between IPv6 and IPv4. */
async function resolve(target: Address['target']): Promise<Address['target'][]> {
  if ('path' in target || loadNet().isIP(target.host) !== 0) return [target];
  const found = await loadDns().promises.lookup(target.host, { all: true });
  const counts = new Map<number, number>();
  const ranked = found.map(({ address, family }) => {
    const rank = counts.get(family) ?? 0;
    counts.set(family, rank + 1);
    return { rank, host: address };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ host }) => ({ host, port: target.port }));
}

async function handshake(
  { address, tls }: Route,
  target: Address['target'],
  proxy: HttpProxy | undefined,
  signal: AbortSignal,
): Promise<Dialed> {
  // Loaded first, so that the modules that it requires get the real timers too.
  const http2 = loadHttp2();
  // The calls that wait for the connection keep the process alive.
  const tcp = loadNet()
    .connect({ ...target, noDelay: true })
    .unref();
  let socket = tcp;
  try {
    await orAborted(waitFor(tcp, 'connect'), signal);
    if (proxy !== undefined) await orAborted(openTunnel(tcp, proxy, address.authority), signal);
    if (tls !== undefined) {
      socket = loadTls().connect({ ...tls, socket: tcp });
      await orAborted(waitFor(socket, 'secureConnect'), signal);
    }
    // The URL only sets the scheme: each request has its own authority.
    const session = http2.connect(tls === undefined ? 'http://localhost' : 'https://localhost', {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES },
      maxSessionMemory: SESSION_MEMORY_MEGABYTES,
    });
    await orAborted(waitFor(session, 'remoteSettings'), signal);
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
    return { session, socket };
  } catch (error) {
    socket.destroy();
    tcp.destroy();
    throw error;
  }
}

/** Resolves on `event`. The error listener stays, so that a later error does not end the process. */
function waitFor(emitter: EventEmitter, event: string): Promise<void> {
  return new Promise((resolve, reject) => {
    emitter.once(event, () => resolve());
    emitter.on('error', reject);
    emitter.once('close', () => reject(new Error('the server closed the connection during the handshake')));
  });
}
