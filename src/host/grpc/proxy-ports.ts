/**
 * Finds the proxy through which a connection has come, and the client behind it. Each proxy passes its connections to
 * its own ports of 127.0.0.1.
 */
import type { Socket } from 'node:net';
import { remoteAddressOf } from '../../runtime/remote-address.js';
import type { CallProxy, Peer, PeerAddress } from './call.js';

interface ProxyPort {
  readonly proxy: CallProxy;
  /** Returns the client whose connection the proxy relays from its own port `relayPort`. */
  findClient(relayPort: number): PeerAddress | undefined;
}

const ports = new Map<number, ProxyPort>();

/** Attributes the connections to a port of 127.0.0.1 to a proxy, until the returned function is called. */
export function registerProxyPort(port: number, entry: ProxyPort): () => void {
  ports.set(port, entry);
  return () => void (ports.get(port) === entry && ports.delete(port));
}

function findPort(socket: Socket): ProxyPort | undefined {
  if (ports.size === 0 || socket.localAddress !== '127.0.0.1') return undefined;
  return ports.get(socket.localPort ?? 0);
}

/** Returns the proxy of an accepted socket, with or without TLS; undefined if the client has connected directly. */
export function findProxy(socket: Socket): CallProxy | undefined {
  return findPort(socket)?.proxy;
}

/** Returns the client of an accepted socket. Behind a proxy, the address is the client's and not the proxy's. */
export function identifyClient(socket: Socket): Pick<Peer, 'address' | 'port' | 'proxy'> {
  const entry = findPort(socket);
  const remote = { address: remoteAddressOf(socket), port: socket.remotePort ?? 0 };
  return { ...(entry?.findClient(remote.port) ?? remote), proxy: entry?.proxy };
}
