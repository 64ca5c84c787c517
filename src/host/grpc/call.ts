/**
 * The interface between gRPC and the code that handles calls. A Service is invoked for every new call with a Call to
 * respond on. It returns a CallListener, which receives the client's messages.
 *
 *     service(call) -> listener     message* halfClose?  |  then exactly one of: reply, end, or cancel
 *
 * Every call ends exactly once. Either the service ends it with `reply` or `end`, or something else ends it and
 * `cancel` is called. The listener gets nothing after either. After `cancel`, `reply` and `end` send nothing, but one
 * of them must still be called when the work for the call has stopped. Until then the call counts as one of its
 * connection's concurrent calls. A client that opens and resets calls can thus cause no more work than one that waits.
 */
import { escapeBytes } from '../../base/escape.js';
import { type ErrorStatus, type EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { CLIENT_NAME_BYTES_MAX, CLIENT_NAME_METADATA, PROMPT_RENEWALS_METADATA } from '../../wire/request-hints.js';
import type { UndeliveredRevisions } from '../../wire/watch.js';

/** Reasons why a call ends other than by its service's response. */
export type CancelReason =
  /** The client reset the stream: it canceled the call, or its own deadline passed. */
  | 'client'
  /** The deadline has passed, and the client got DeadlineExceeded. */
  | 'deadline'
  /** The connection was closed or has failed. */
  | 'connection'
  /** The client sent invalid HTTP/2 or gRPC, and got an error. */
  | 'protocol'
  /** The client reads so slowly that too much data was waiting for it. The stream was reset. */
  | 'slow-reader';

/** The metadata of a request. Names are lower-case. Values are decoded when they are read. */
export interface Metadata {
  /** The first value of an ASCII key, with one character per byte; undefined if it was not sent. */
  get(name: string): string | undefined;
  /** All values of a key, in the order in which they were sent. */
  getAll(name: string): string[];
  /**
   * The first value of a key as bytes, decoded from base64 if the name ends in `-bin`. Undefined if it was not sent or
   * is not base64.
   */
  getBytes(name: string): Uint8Array | undefined;
  /** The names that were sent, without repetition. */
  names(): string[];
  /** Cache slot for the service. Calls with the same request head share their metadata, including this field. */
  memo?: unknown;
}

/** The proxy between a client and the cluster. */
export interface CallProxy {
  readonly name: string;
  /** Whether nothing passes at present. */
  readonly isCut: boolean;
  readonly isClosed: boolean;
  /** Whether responses are held or delayed. */
  readonly hasFault: boolean;
  /** The time on the monotonic clock up to which the members' responses have passed the proxy. */
  readonly passedMs: number;
  /** Number of times that the proxy has reset its connections. */
  readonly resets: number;
  /** The proxy's URL for each member, by member id. */
  readonly clientUrls: ReadonlyMap<bigint, string>;
}

/** The client's end of a connection. On a unix socket, the address is empty. */
export interface PeerAddress {
  readonly address: string;
  readonly port: number;
}

/** Formats an address as `127.0.0.1:51234`, `[::1]:51234` or `unix`. */
export function formatPeerAddress({ address, port }: PeerAddress): string {
  if (address === '') return 'unix';
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

interface LocalPeer {
  /** The client is the server itself, and needs no permission. */
  readonly isInternal: boolean;
  /** The client reopens its streams at another member if theirs becomes unavailable. */
  readonly failsOver: boolean;
}

/** The client of a call. */
export interface Peer extends PeerAddress {
  /** The number of the connection, unique among those that are open; undefined if it has none. */
  readonly source?: number | undefined;
  /** The common name of the client's certificate; undefined without a certificate. */
  readonly commonName: string | undefined;
  /** Undefined if the client has connected directly. */
  readonly proxy?: CallProxy | undefined;
  /** Present if the client is in this process. It then has no connection, and its address is empty. */
  readonly local?: LocalPeer;
  /** Closes the client's connection at once, as a network failure would. Absent if it has none. */
  readonly disconnect?: () => void;
  /** Returns whether the server's side has ended the connection, in any protocol. Absent if the client has none. */
  readonly isBroken?: () => boolean;
  /**
   * Returns `closed` if the client has ended its gRPC connection, and `broken` if the server or a proxy has. Absent for
   * other clients: one that uses HTTP closes idle connections.
   */
  readonly connectionState?: (() => 'open' | 'closed' | 'broken') | undefined;
}

export interface Call {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly metadata: Metadata;
  /** The time that the client allows, in milliseconds from the call's arrival; undefined if it is not limited. */
  readonly deadlineMs: number | undefined;
  readonly peer: Peer;
  /** Response bytes that still wait for the flow-control window or the socket. */
  readonly unsentBytes: number;
  /** Returns whether a rule keeps the client's next message from the service. Absent if none can. */
  readonly isStalled?: (() => boolean) | undefined;
  /** Returns what faults keep from the client of a watch stream. Undefined unless the stream is an application's. */
  readonly listUndelivered?: (() => UndeliveredRevisions | undefined) | undefined;

  /** Notes whether a member has the request of a unary call. Absent if the client has a connection. */
  setAtMember?(isAtMember: boolean): void;
  /** Ends the call with one message and status OK. The bytes are copied. */
  reply(message: Uint8Array): void;
  /** Like `reply`, for a message in parts. They are not copied, so they must never change. Absent if it saves nothing. */
  replyInParts?(parts: readonly Uint8Array[]): void;
  /**
   * Sends one message of a stream. Returns false above the high-water mark; the caller then waits for `drain`. The
   * bytes are copied unless `given` is set, in which case they must never change. That pays off from about 10 KiB.
   * `head` is prepended to `message`, so that many calls can share one body. The head is always copied.
   */
  sendMessage(message: Uint8Array, given?: boolean, head?: Uint8Array): boolean;
  /** Ends the call with a status. Messages that were sent before still reach the client if the code is 0. */
  end(code: number, text: string): void;
}

/** The sending side of a stream. */
export type StreamResponder = Pick<Call, 'sendMessage' | 'end'>;

export interface CallListener {
  /** A request message. The bytes are a view and only valid during the call. */
  message(bytes: Uint8Array): void;
  /** The client has sent its last message. */
  halfClose(): void;
  /**
   * The call was canceled. Called at most once, and no other callback follows. `status` is the error that the client has
   * received in place of the service's response, if any.
   */
  cancel(reason: CancelReason, status?: ErrorStatus): void;
  /** Called after a `sendMessage` that returned false, when most of the queued data has been sent. */
  drain?(): void;
}

/** Handles a call. If it ends the call before returning, the listener receives nothing. */
export type Service = (call: Call) => CallListener;

/** Listener for calls that have already ended. */
export const NOOP_LISTENER: CallListener = {
  message() {},
  halfClose() {},
  cancel() {},
};

/** Ends `call` with a message in parts, which are joined only if the call cannot take them as they are. */
export function replyInParts(call: Pick<Call, 'reply' | 'replyInParts'>, parts: readonly Uint8Array[]): void {
  if (call.replyInParts === undefined) call.reply(Buffer.concat(parts));
  else call.replyInParts(parts);
}

/** Ends a call with the status and the text of one of etcd's errors. */
export function failCall(call: Pick<Call, 'end'>, code: EtcdErrorCode, detail = ''): void {
  const { grpcCode, message } = etcdError(code, detail);
  call.end(grpcCode, message);
}

/** Returns whether a call of the Lease service comes from a client other than kvorum's own. */
export function isThirdParty({ peer, metadata }: Call): boolean {
  return peer.local === undefined && metadata.get(PROMPT_RENEWALS_METADATA) !== 'true';
}

/** etcd's metadata `hasleader`: the client prefers an error to waiting for an election. */
export function requiresLeader(call: Call): boolean {
  return call.metadata.get('hasleader') === 'true';
}

/** Calls with the same request head share their metadata, so a trace decodes a name once for all of them. */
const clientNames = new WeakMap<Metadata, string>();

/** Returns the name that the client has sent, if any. A client can send any bytes, so the name is cut and escaped. */
export function readClientName({ metadata }: Call): string | undefined {
  const cached = clientNames.get(metadata);
  if (cached !== undefined) return cached;
  const bytes = metadata.getBytes(CLIENT_NAME_METADATA);
  if (bytes === undefined || bytes.length === 0) return undefined;
  const name = escapeBytes(bytes.subarray(0, CLIENT_NAME_BYTES_MAX));
  clientNames.set(metadata, name);
  return name;
}
