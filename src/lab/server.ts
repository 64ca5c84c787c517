/**
 * The lab's HTTP server. It listens on a dedicated loopback port and requires a token (access.ts).
 *
 *     GET /lab/state …   queries              POST /lab/kill …   actions
 *     /lab/events        server-sent events   /v3/…              etcd's JSON gateway, served by the leader
 *     /lab/trace         the request trace    any other path     the console's static files
 *     GET /lab/export    a key file           POST /lab/import   loads a key file
 *
 * The console reads the two streams through WebSockets (websocket.ts).
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Cluster } from '../host/cluster/cluster.js';
import { serveGateway } from '../host/gateway/gateway.js';
import { Http1Exchange, headersOf } from '../host/gateway/http1.js';
import { lazyImport } from '../runtime/lazy-import.js';
import { checkCredentials } from './access.js';
import { LabError } from './error.js';
import type { ExportedFile } from './key-files.js';
import { Lab, type LabOptions } from './lab.js';
import { type LocalAddress, parseBody, readBytes, readText, send, sendBody, serveLocally } from './local-server.js';
import { IMPORT_BYTES_MAX } from './queries.js';
import { findServingMember } from './state.js';
import { serveStaticFile } from './static-files.js';
import { isStream, serveStream } from './streams.js';

/** Only the console needs the package `ws`. */
const loadWebSocket = lazyImport(() => import('./websocket.js'));

const STREAM_HEADERS = { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' };

/** A running lab server. */
export interface LabServer {
  readonly address: LocalAddress;
  /** URL for a browser: `http://127.0.0.1:PORT/#TOKEN`. */
  readonly url: string;
  /** URL for programs, the value of KVORUM_LAB: `http://lab:TOKEN@127.0.0.1:PORT`. */
  readonly variable: string;
  /** Calls `listener` before and after each action. */
  onAction(listener: () => void): void;
  /** Calls {@link Lab.clear}. */
  clear(): Promise<void>;
  close(): Promise<void>;
}

/** Starts a lab server at the `earlier` address, or else on a free port with a new token. Rejects with StartError. */
export async function openLab(cluster: Cluster, earlier?: LocalAddress, options?: LabOptions): Promise<LabServer> {
  const lab = new Lab(cluster, options);
  const actionListeners: (() => void)[] = [];
  const server = await serveLocally(handleRequest, earlier, handleWebSocket);
  const { port, token } = server;

  async function handleRequest(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    const [, api, name = ''] = /^\/(lab|v3)\/(.*)$/.exec(url.pathname) ?? [];
    if (api === undefined) return await serveStaticFile(url.pathname, response);
    checkCredentials(request.headers, token);
    if (api === 'v3') return serveEtcd(cluster, request, response, url.pathname);
    if (request.method !== 'GET' && request.method !== 'POST')
      throw new LabError(405, 'method', 'method not allowed; use GET for queries and POST for actions');
    const disconnected = new AbortController();
    response.once('close', () => disconnected.abort());
    const { 'etcd-token': etcdToken } = request.headers;
    const requester = { etcdToken: etcdToken?.toString(), signal: disconnected.signal };
    if (request.method === 'POST' && name === 'import') {
      const contents = await readBytes(request, IMPORT_BYTES_MAX, '; use kvorum import for a larger file');
      return send(response, 200, await lab.importKeys(url.searchParams, contents, requester));
    }
    if (request.method === 'POST') {
      const body = parseBody(await readText(request));
      notifyAction();
      return send(response, 200, await lab.runAction(name, body, requester).finally(notifyAction));
    }
    if (isStream(url.pathname))
      return await serveStream(lab, url, requester, () => response.writeHead(200, STREAM_HEADERS));
    if (name === 'export') return sendFile(response, await lab.exportKeys(url.searchParams, requester));
    send(response, 200, await lab.runQuery(name, url.searchParams, requester));
  }

  async function handleWebSocket(request: IncomingMessage, socket: Duplex, head: Buffer, url: URL): Promise<void> {
    // A browser cannot set headers for a WebSocket, so the subprotocols are `Bearer`, the lab's token and etcd's.
    const [scheme, given, etcdToken] = request.headers['sec-websocket-protocol']?.split(/\s*,\s*/) ?? [];
    checkCredentials({ ...request.headers, authorization: `${scheme} ${given}` }, token);
    if (!isStream(url.pathname)) throw new LabError(404, 'path', `${url.pathname} is not a stream`);
    const { serveWebSocket } = await loadWebSocket();
    serveWebSocket(request, socket, head, (output, signal) =>
      serveStream(lab, url, { etcdToken, signal }, () => output),
    );
  }

  function notifyAction(): void {
    for (const listener of actionListeners) listener();
  }

  return {
    address: { port, token },
    url: `http://127.0.0.1:${port}/#${token}`,
    variable: server.url,
    onAction: listener => void actionListeners.push(listener),
    clear: () => lab.clear(),
    close: async () => void (await Promise.all([server.close(), lab.close()])),
  };
}

/** Serves etcd's JSON API from the leader, or from any running member. */
function serveEtcd(cluster: Cluster, request: IncomingMessage, response: ServerResponse, path: string): void {
  // `Authorization` carries the lab token, so the etcd token arrives as `Etcd-Token` and is moved back.
  const headers = headersOf(request)
    .filter(([name]) => name !== 'authorization')
    .map(([name, value]) => [name === 'etcd-token' ? 'authorization' : name, value] as const);
  serveGateway(findServingMember(cluster).gateway, new Http1Exchange(request, response, headers), path);
}

function sendFile(response: ServerResponse, { contentType, contents, exported, leased }: ExportedFile): void {
  const headers = { 'Content-Type': contentType, 'Kvorum-Exported': exported, 'Kvorum-Leased': leased };
  sendBody(response, 200, contents, headers);
}
