/**
 * The contract between the peer port and the member that it serves. Ids are lower-case hexadecimal without leading
 * zeros.
 */
import type { Logger } from 'pino';
import type { Clock } from '../../../runtime/clock.js';
import type { PeerTlsOptions } from '../../config/peer-tls-options.js';

export interface PeerPortOptions {
  /** http, https, unix or unixs URLs. */
  readonly listenUrls: readonly string[];
  readonly tls: PeerTlsOptions;
  /** The member's `--max-request-bytes`, from which the maximum size of a frame follows. */
  readonly maxRequestBytes: number;
  readonly logger: Logger;
  /** The source of the ticks in which the port counts its heartbeats and timeouts. The default is the real clock. */
  readonly clock?: Pick<Clock, 'setInterval'>;
}

/** The first message on a connection, from the member that has dialed. */
export interface Greeting {
  readonly clusterId: string;
  readonly from: string;
  readonly to: string;
  /** The caller's advertised peer URLs. */
  readonly peerUrls: readonly string[];
  /** The caller's {@link LocalMember.origin}. */
  readonly origin: string;
  /** Whether the caller can use one connection for each direction. Without it, one carries both (link.ts). */
  readonly splitsDirections?: boolean;
}

export interface PeerAddress {
  readonly id: string;
  readonly peerUrls: readonly string[];
}

/** The response to the query of a member that has no data yet. */
export interface MemberTable {
  readonly clusterId: string;
  /** The log index at which the table was current. */
  readonly membersIndex: number;
  readonly members: readonly (PeerAddress & { readonly name: string; readonly isStarted: boolean })[];
  readonly removed: readonly string[];
  readonly origin?: string;
}

/** The member on whose behalf the port accepts and dials. Its properties are read for every greeting. */
export interface LocalMember extends PeerAddress {
  readonly clusterId: string;
  /** Short text for the peers' `checkGreeting`. The port does not interpret it. */
  readonly origin: string;
  /** Returns the current table. A caller that it lists as removed is rejected. */
  table(): MemberTable;
  /** Returns the reason to reject a caller that has passed the port's own checks, or undefined to accept it. */
  checkGreeting(greeting: Greeting): string | undefined;
  /**
   * Returns the handler of a new link. It is called for every peer of `setPeers`, and for an unlisted member of the
   * cluster once that is connected: it may have been added while this member was down, and may be the leader.
   */
  attach(link: PeerLink): PeerLinkHandler;
  /** Called once when a peer reports that this member was removed from the cluster. */
  onRemoved(): void;
}

/** The connection to one peer, which the port establishes again whenever it breaks. */
export interface PeerLink {
  readonly id: string;
  readonly isConnected: boolean;
  /** Whether so much is unsent that the caller must wait for `onDrain` or `onDisconnect`. */
  readonly isBackedUp: boolean;
  /** Copies a message into the next batch. Returns false if it was dropped because the link is not connected. */
  send(kind: number, aux: number, id: number, payload: Uint8Array): boolean;
  /** Writes the batch with one system call. */
  flush(): void;
  /** Stops reading after the current batch, until `resume` or the end of the connection. */
  pause(): void;
  resume(): void;
  /** Closes the connection, after which it is established again. A `reason` is logged as a warning. */
  reset(reason?: string): void;
}

export interface PeerLinkHandler {
  onConnect(): void;
  /** Handles a message of a kind that members exchange. `payload` is valid only during the call. */
  onFrame(kind: number, aux: number, id: number, payload: Uint8Array): void;
  /** Called after the last frame of one read from the socket. */
  onBatchEnd(): void;
  /** Called when the link is no longer backed up. */
  onDrain(): void;
  onDisconnect(): void;
  /** The last call: the peer was removed, or an unlisted one has left, or the port is closed. */
  onDetach(): void;
}
