/** The requests that this member sends to the peer ports of others. */
import { type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { KVORUM_VERSION } from '../../../base/version.js';
import { type ListenAddress, urlOf } from '../../config/listen-address.js';
import { parsePeerUrl } from './address.js';
import { TIMEOUT_TICKS } from './connection.js';
import {
  BAD_CERTIFICATE,
  BAD_CERTIFICATE_PATH,
  encodeGreeting,
  GREETING_HEADER,
  MEMBERS_PATH,
  NO_MIXED_CLUSTERS,
  PEER_PATH,
  parseEtcdVersion,
  parseMemberTable,
  printable,
  Status,
  UPGRADE_PROTOCOL,
  VERSION_HEADER,
} from './protocol.js';
import type { Greeting, MemberTable } from './types.js';

/** Why a request has failed. `unreachable` includes a member that is still starting, and may pass by itself. */
export interface DialFailure {
  readonly failure: 'unreachable' | 'rejected' | 'removed';
  /** One line that names the URL. */
  readonly reason: string;
  /** The version of kvorum that has rejected the request. */
  readonly version?: string;
}

/**
 * Opens a TLS connection. `onHandshake` gets the reason to reject the server's certificate, or undefined if it is
 * accepted. If the handshake fails, the socket emits an error.
 */
export type ConnectTls = (address: ListenAddress, onHandshake: (rejection?: string) => void) => Socket;

interface Response {
  readonly status: number;
  /** The server's version of kvorum; undefined for another program. */
  readonly version: string | undefined;
  readonly body: string;
  /** The paused connection, if it was upgraded. */
  readonly socket?: Socket;
}

const BODY_BYTES_MAX = 1024 * 1024;

export class Dialer {
  readonly #connectTls: () => Promise<ConnectTls>;
  /** The age in ticks of each request's socket. */
  readonly #inFlight = new Map<Socket, number>();
  #isClosed = false;

  constructor(connectTls: () => Promise<ConnectTls>) {
    this.#connectTls = connectTls;
  }

  /** Greets the member at `url`. Returns the paused connection if it is accepted. `signal` ends the wait early. */
  async greet(url: string, greeting: Greeting, signal: AbortSignal): Promise<Socket | DialFailure> {
    const headers = { connection: 'upgrade', upgrade: UPGRADE_PROTOCOL, [GREETING_HEADER]: encodeGreeting(greeting) };
    try {
      const response = await this.#get(url, PEER_PATH, headers, signal);
      if (response.socket !== undefined && response.version !== undefined) return response.socket;
      return await this.#explain(url, response);
    } catch (error) {
      return unreachable(url, error);
    }
  }

  /** Requests the member table of the member at `url`. */
  async queryMembers(url: string): Promise<MemberTable | DialFailure> {
    try {
      const response = await this.#get(url, MEMBERS_PATH);
      if (response.status !== Status.ok || response.version === undefined) return await this.#explain(url, response);
      return parseMemberTable(response.body) ?? { failure: 'rejected', reason: `${url} sent an invalid member table` };
    } catch (error) {
      return unreachable(url, error);
    }
  }

  tick(): void {
    for (const [socket, ticks] of this.#inFlight) {
      if (ticks < TIMEOUT_TICKS) this.#inFlight.set(socket, ticks + 1);
      else timeOut(socket);
    }
  }

  /** Fails the requests in flight and all later ones. */
  close(): void {
    this.#isClosed = true;
    for (const socket of this.#inFlight.keys()) socket.destroy();
  }

  async #explain(url: string, { status, version, body, socket }: Response): Promise<DialFailure> {
    socket?.destroy();
    if (version !== undefined) {
      if (status === Status.unavailable) return unreachable(url, new Error(body));
      const failure = status === Status.removed ? 'removed' : 'rejected';
      return { failure, reason: `${url} rejects this member: ${printable(body)}`, version: printable(version) };
    }
    const etcdVersion = parseEtcdVersion((await this.#get(url, '/version')).body);
    const reason =
      etcdVersion === undefined
        ? `${url} is not a peer URL of kvorum: it responds with HTTP status ${status}`
        : `${url} is etcd ${etcdVersion}, or a client URL; ${NO_MIXED_CLUSTERS}`;
    return { failure: 'rejected', reason };
  }

  async #get(
    url: string,
    path: string,
    headers: Readonly<Record<string, string>> = {},
    signal?: AbortSignal,
  ): Promise<Response> {
    const address = parsePeerUrl(url);
    const open: ConnectTls = address.secure ? await this.#connectTls() : connectPlain;
    if (this.#isClosed) throw new Error('the peer port is closed');
    const host = address.path === undefined ? new URL(urlOf(address)).host : address.host;
    let onReady: (rejection: string | undefined) => void = ignore;
    const socket = open(address, rejection => onReady(rejection)).setNoDelay();
    this.#inFlight.set(socket, 0);
    signal?.addEventListener('abort', () => this.#inFlight.has(socket) && timeOut(socket));
    try {
      const rejection = await new Promise<string | undefined>((resolve, reject) => {
        onReady = resolve;
        socket.on('error', reject).on('close', () => reject(new Error('the connection was closed')));
      });
      const common = { host, [VERSION_HEADER]: KVORUM_VERSION };
      if (rejection === undefined) return await exchange(socket, path, { ...common, ...headers });
      const response = await exchange(socket, BAD_CERTIFICATE_PATH, common).catch(() => undefined);
      socket.destroy();
      // The rejection may be mutual. Nothing else in a rejected server's response is used.
      throw new Error(response?.body === BAD_CERTIFICATE ? `${rejection}; ${BAD_CERTIFICATE}` : rejection);
    } finally {
      this.#inFlight.delete(socket);
    }
  }
}

/** Sends a request on `socket`, which is closed afterwards unless it is upgraded. */
function exchange(socket: Socket, path: string, headers: Readonly<Record<string, string>>): Promise<Response> {
  return new Promise((resolve, reject) => {
    request({ path, headers, createConnection: () => socket })
      .on('error', reject)
      .on('close', () => reject(new Error('the connection was closed')))
      .on('response', response => resolve(readResponse(response).finally(() => socket.destroy())))
      .on('upgrade', (response, _, head) => {
        socket.pause().unshift(head);
        resolve({ ...headOf(response), body: '', socket });
      })
      .end();
  });
}

function timeOut(socket: Socket): void {
  socket.destroy(new Error('no response'));
}

function connectPlain({ host, port, path }: ListenAddress, onConnect: () => void): Socket {
  return connect(path === undefined ? { host, port } : { path }, onConnect);
}

function headOf({ statusCode = 0, headers }: IncomingMessage) {
  return { status: statusCode, version: headers[VERSION_HEADER]?.toString() };
}

async function readResponse(response: IncomingMessage): Promise<Response> {
  let body = '';
  for await (const chunk of response.setEncoding('utf8')) {
    body += chunk;
    if (body.length > BODY_BYTES_MAX) throw new Error('the response is too long');
  }
  return { ...headOf(response), body };
}

function unreachable(url: string, error: unknown): DialFailure {
  // OpenSSL's errors have a short `reason`. The error for a name with several addresses has only a code.
  const { reason, message, code } = error as NodeJS.ErrnoException & { readonly reason?: string };
  const hint = code === 'ECONNRESET' ? "; if the peer is running, compare the URL's scheme and see the peer's log" : '';
  return { failure: 'unreachable', reason: `cannot reach ${url}: ${printable(reason || message || `${code}`)}${hint}` };
}

function ignore(): void {}
