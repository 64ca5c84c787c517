/**
 * The lab's HTTP server: loopback only, on a port of its own, for whoever has the token (access.ts).
 *
 *     /lab/state …    GET: reads           POST /lab/kill …    verbs
 *     /lab/events     server-sent events   /v3/…               etcd's own JSON gateway, by the leader
 *     anything else   the page's files
 */
import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Cluster } from '../host/cluster/cluster.js';
import { listenAt } from '../host/endpoint/listening.js';
import { serveGateway } from '../host/gateway/gateway.js';
import { Http1Exchange, headersOf } from '../host/gateway/http1.js';
import { checkAsker, checkHost } from './access.js';
import { LabError, toLabError } from './error.js';
import type { AnyBody } from './fields.js';
import { type Asker, Lab } from './lab.js';
import { servePage } from './page.js';
import { servingSeat } from './state.js';

const bodyBytesMax = 1_000_000;
/** Maximum of unsent events. Further events are dropped until a slow reader has caught up. */
const unsentBytesMax = 1_000_000;
/** A query may hold a key of etcd's default request limit, percent-encoded. */
const HEADER_BYTES_MAX = 5 << 20;
const tokenBytes = 18;

/** A lab that can be asked. */
export interface LabServer {
  /** For people: `http://127.0.0.1:PORT/#TOKEN`. */
  readonly url: string;
  /** For programs, in KVORUM_LAB: `http://lab:TOKEN@127.0.0.1:PORT`. */
  readonly variable: string;
  close(): Promise<void>;
}

/** Opens the lab of a cluster on a free port. */
export async function openLab(cluster: Cluster): Promise<LabServer> {
  const lab = new Lab(cluster);
  const token = randomBytes(tokenBytes).toString('base64url');
  const server = createServer({ maxHeaderSize: HEADER_BYTES_MAX }, (request, response) => {
    answer(request, response).catch((error: unknown) => refuse(response, error));
  });
  let place = 0;
  await listenAt({ host: '127.0.0.1', port: 0, secure: false }, 'listenClientUrls', async (host, port) => {
    await listen(server, host, port);
    place = (server.address() as { port: number }).port;
  });
  // Whoever has opened a cluster decides how long the process lives, not its lab.
  server.unref();

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    checkHost(request.headers, place);
    const { url: target = '/' } = request;
    const base = `http://127.0.0.1:${place}`;
    if (!URL.canParse(target, base)) throw new LabError(400, 'path', `${target} is no path`);
    const url = new URL(target, base);
    const [, room, name = ''] = /^\/(lab|v3)\/(.*)$/.exec(url.pathname) ?? [];
    if (room === undefined) return await servePage(url.pathname, response);
    checkAsker(request.headers, token);
    if (room === 'v3') return serveEtcd(cluster, request, response, url.pathname);
    if (request.method === 'POST') return send(response, 200, await lab.act(name, await bodyOf(request)));
    if (request.method !== 'GET') throw new LabError(405, 'method', 'GET reads, POST acts');
    const gone = new AbortController();
    response.once('close', () => gone.abort());
    const { 'etcd-token': etcdToken } = request.headers;
    const asker = { etcdToken: etcdToken?.toString(), signal: gone.signal };
    if (name === 'events') return await serveEvents(lab, url.searchParams.get('changes'), asker, response);
    send(response, 200, await lab.read(name, url.searchParams, asker));
  }

  return {
    url: `http://127.0.0.1:${place}/#${token}`,
    variable: `http://lab:${token}@127.0.0.1:${place}`,
    close: async () => {
      lab.close();
      const closed = new Promise(resolve => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

function listen(server: Server, host: string, port: number | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, () => {
      server.off('error', reject);
      resolve();
    });
  });
}

/** etcd's JSON API as the leader answers it, or whoever is up. */
function serveEtcd(cluster: Cluster, request: IncomingMessage, response: ServerResponse, path: string): void {
  // `Authorization` has the lab's token; etcd's, which stands there otherwise, comes as `Etcd-Token`.
  const headers = headersOf(request)
    .filter(([name]) => name !== 'authorization')
    .map(([name, value]) => [name === 'etcd-token' ? 'authorization' : name, value] as const);
  serveGateway(servingSeat(cluster).gateway, new Http1Exchange(request, response, headers), path);
}

async function serveEvents(lab: Lab, changes: string | null, asker: Asker, response: ServerResponse): Promise<void> {
  const early: string[] = [];
  let dropped = 0;
  const tell = (event: string, data: unknown): void => {
    const format = (): string => `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`;
    if (!response.headersSent) early.push(format());
    else if (dropped === 0 && response.writableLength < unsentBytesMax) response.write(format());
    else dropped += 1;
  };
  response.on('drain', () => {
    const count = dropped;
    if (count === 0) return;
    dropped = 0;
    tell('dropped', { count });
    tell('state', lab.state());
  });
  const stop = await lab.subscribe(tell, changes, asker);
  if (asker.signal.aborted) return stop();
  response.once('close', stop);
  response.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' });
  response.write(early.join(''));
}

async function bodyOf(request: IncomingMessage): Promise<AnyBody> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  // Who sends too much is told so: the connection stays.
  for await (const piece of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > bodyBytesMax) throw new LabError(413, 'size', `a body has at most ${bodyBytesMax} bytes`);
    pieces.push(piece);
  }
  const text = Buffer.concat(pieces).toString();
  if (text.trim() === '') return {};
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    throw new LabError(400, 'json', 'the body is no JSON');
  }
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) return body as AnyBody;
  throw new LabError(400, 'json', 'the body is a JSON object: {"member":"m2"}');
}

function refuse(response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) return void response.destroy();
  const { status, code, message } = toLabError(error);
  send(response, status, { error: { code, message } });
}

function send(response: ServerResponse, status: number, value: unknown): void {
  const text = `${JSON.stringify(value)}\n`;
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(text);
}
