/** Recognizes the clients that run on the host's own thread, also if they connect through TCP. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { formatPeerAddress, type Peer } from '../grpc/call.js';

/** Node.js 20 publishes only the sockets of `net.connect`, which kvorum's client and grpc-js use, also for TLS. */
const CHANNEL = 'net.client.socket';

/** The local addresses of this thread's open connections. */
const addresses = new Set<string>();
let hosts = 0;

function onSocket(message: unknown): void {
  const { socket } = message as { socket: Socket };
  socket.once('connect', () => {
    if (socket.localAddress === undefined) return;
    const address = formatPeerAddress({ address: socket.localAddress, port: socket.localPort ?? 0 });
    addresses.add(address);
    socket.once('close', () => addresses.delete(address));
  });
}

/** Records the connections that this thread opens, until the returned function is called. */
export function trackOwnConnections(): () => void {
  if (hosts++ === 0) subscribe(CHANNEL, onSocket);
  return () => {
    if (--hosts === 0) unsubscribe(CHANNEL, onSocket);
  };
}

/** Returns whether a client is blocked whenever the host is. `peer` is undefined for the host itself. */
export function isOnOwnThread(peer: Peer | undefined): boolean {
  return peer === undefined || peer.local !== undefined || addresses.has(formatPeerAddress(peer));
}
