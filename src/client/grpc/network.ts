/** The system calls below a connection: name resolution, TCP, the proxy tunnel, TLS and the HTTP/2 handshake. */

import type { EventEmitter } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import { currentSocketPath } from '../../runtime/base-directory.js';
import type { Clock } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { CLOSED_IN_HANDSHAKE, ClientSession, type Session } from '../http2/session.js';
import { orAborted, Scope } from '../scope.js';
import type { Address, Target } from './address.js';
import { loadDns, loadNet, loadTls } from './built-ins.js';
import { findProxy, openTunnel } from './proxy.js';
import { serverNameOptions } from './tls.js';

export interface Route {
  readonly address: Address;
  /** The directory of a unix socket's relative path. */
  readonly baseDirectory?: string | undefined;
  /** Undefined for plain text. */
  readonly tls: ConnectionOptions | undefined;
}

/** Everything that a remote channel takes from its environment. A simulation replaces it. */
export interface Network {
  readonly clock: Clock;
  /** Whether the calls are kvorum's own, which the rules and traces of a cluster do not see. */
  readonly isInternal?: boolean;
  /** Returns the addresses to connect to, which are those of the proxy if the route has one. */
  resolve(route: Route): Promise<Target[]>;
  /**
   * Connects to one of these addresses, and resolves when the server's first SETTINGS frame has arrived. The session does
   * not keep the process alive.
   */
  handshake(route: Route, target: Target, signal: AbortSignal): Promise<Session>;
}

/** Keeps an idle connection in the table of a NAT, where servers allow no pings. Go's default is the same. */
const TCP_KEEP_ALIVE_MS = 15_000;

export const nodeNetwork: Network = { clock: realClock, resolve, handshake };

/** Alternates between IPv6 and IPv4. */
async function resolve({ address, baseDirectory }: Route): Promise<Target[]> {
  const target = findProxy(address, process.env) ?? address.target;
  if ('path' in target) return [{ path: currentSocketPath(baseDirectory, target.path) }];
  if (loadNet().isIP(target.host) !== 0) return [target];
  const found = await loadDns().promises.lookup(target.host, { all: true });
  const counts = new Map<number, number>();
  const ranked = found.map(({ address: host, family }) => {
    const rank = counts.get(family) ?? 0;
    counts.set(family, rank + 1);
    return { rank, host };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ host }) => ({ host, port: target.port }));
}

async function handshake({ address, tls }: Route, target: Target, signal: AbortSignal): Promise<Session> {
  const proxy = findProxy(address, process.env);
  const scope = new Scope(realClock, { signal });
  // A failure of any layer ends the handshake. The error listeners stay, so that a later error does not end the process.
  const waitFor = (layer: EventEmitter, event: string): Promise<unknown> => {
    layer.on('error', error => scope.abort(error));
    layer.once('close', () => scope.abort(new Error(CLOSED_IN_HANDSHAKE)));
    return orAborted(new Promise(done => layer.once(event, done)), scope.signal);
  };
  const tcp = loadNet()
    .connect({ ...target, noDelay: true, keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS })
    .unref();
  let tunnel = tcp;
  let socket = tcp;
  try {
    await waitFor(tcp, 'connect');
    if (proxy?.isSecure === true) {
      // The client's own TLS settings are for etcd.
      socket = tunnel = loadTls().connect({ ...serverNameOptions(proxy.host), socket: tcp });
      await waitFor(tunnel, 'secureConnect').catch(cause => {
        throw new Error(`proxy ${proxy.host}:${proxy.port}: ${describeTlsFailure(cause).message}`);
      });
    }
    if (proxy !== undefined) await orAborted(openTunnel(tunnel, proxy, address.authority), signal);
    if (tls !== undefined) {
      socket = loadTls().connect({ ...tls, socket: tunnel });
      await waitFor(socket, 'secureConnect');
    }
    const session = new ClientSession(socket.unref(), realClock);
    await orAborted(session.ready, scope.signal);
    if (!session.acceptsRequests) throw new Error(CLOSED_IN_HANDSHAKE);
    return session;
  } catch (error) {
    socket.destroy();
    tcp.destroy();
    throw socket === tunnel ? error : describeTlsFailure(error as Error);
  } finally {
    scope.end();
  }
}

/**
 * The message of an OpenSSL error is a dump of its error stack, but its `reason` is readable. Other errors are marked
 * too, because a server that rejects a certificate may reset the connection before its alert has been read.
 */
function describeTlsFailure(cause: Error & { readonly reason?: string }): Error {
  const { message, reason } = cause;
  return new Error(`TLS: ${reason !== undefined && message.includes('SSL routines') ? reason : message}`, { cause });
}
