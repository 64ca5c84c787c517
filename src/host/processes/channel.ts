/**
 * The messages between a member's process and the process that hosts all members: JSON, one message per line, over a
 * unix socket.
 */
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { ClusterOptions } from '../config/options.js';
import type { ClusterDescription } from '../data/description.js';
import type { MemberRecord } from '../logger.js';

/** The request of a member's process that the host run its member. */
export interface JoinRequest {
  readonly pid: number;
  readonly name: string;
  /** The directory with the member's store and the description of its cluster. */
  readonly dataDir: string;
  /** The client URLs that the member publishes. */
  readonly clientUrls: readonly string[];
  /** All initial members. */
  readonly initialMembers: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  /** The options of the cluster, if this process is the one that starts it. */
  readonly options: ClusterOptions;
  /** Whether clients use TLS. */
  readonly isSecure: boolean;
  /** The description in the data directory; undefined if it is new. */
  readonly known: ClusterDescription | undefined;
}

export type ToHost = { readonly join: JoinRequest } | 'stop';

/** The member is ready. Connections to its addresses must be forwarded to these sockets. */
export interface Started {
  readonly id: string;
  readonly sockets: Sockets;
}

/** The unix sockets for each kind of connection; `secure` for those with TLS. */
export interface Sockets {
  readonly plain: string;
  readonly secure: string;
  readonly metrics: string;
}

export type FromHost =
  | { readonly started: Started }
  | { readonly rejected: string }
  /** A log record of the member or of the whole cluster. */
  | { readonly log: MemberRecord }
  | 'stopped'
  /** The member was removed from the cluster. */
  | 'removed';

export class Channel<Received, Sent> {
  /** Resolves when the other process has disconnected. */
  readonly closed: Promise<unknown>;
  readonly #socket: Socket;

  constructor(socket: Socket, onMessage: (message: Received) => void) {
    this.#socket = socket;
    // An error is followed by 'close'. readline forwards errors, and without a listener they would crash this process:
    // a peer that is killed before it has read everything resets the connection.
    const lines = createInterface({ input: socket });
    for (const each of [socket, lines]) each.on('error', () => undefined);
    this.closed = new Promise(resolve => socket.once('close', resolve));
    lines.on('line', line => onMessage(JSON.parse(line) as Received));
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  send(message: Sent): void {
    this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  close(): void {
    this.#socket.end();
  }
}
