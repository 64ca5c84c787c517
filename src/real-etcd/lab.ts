/**
 * The lab of a cluster on a real etcd, for the pool and for `kvorum exec --lab`. It has the routes that need only the
 * public methods of a cluster, and `reset`. Every other route responds with 501.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ClusterProxy } from '../host/cluster/proxy.js';
import { checkCredentials } from '../lab/access.js';
import { CLUSTER_HANDLERS, parseAction } from '../lab/cluster-actions.js';
import { LabError } from '../lab/error.js';
import type { AnyBody } from '../lab/fields.js';
import { waitForLeader } from '../lab/leader.js';
import { type LocalServer, parseBody, readText, send, serveLocally } from '../lab/local-server.js';
import { endpointOf } from '../lab/members.js';
import { readProxies } from '../lab/proxies.js';
import { isQuery, parseQuery, QUERIES, type QueryParams } from '../lab/queries.js';
import { realClock } from '../runtime/real-clock.js';
import type { EtcdCluster } from './cluster.js';

export interface EtcdLabOptions {
  /** Returns the cluster to its state after the start. */
  readonly reset: () => Promise<unknown>;
  /** The proxy whose endpoints the lab reports in place of the members' own. */
  readonly proxy?: ClusterProxy | undefined;
  /** Called after each action. */
  readonly onAction?: () => void;
}

/** The routes that are neither actions nor queries. */
const OTHER_ROUTES = ['events', 'trace', 'export', 'import'];

/** Starts the server on a free port. Rejects with StartError. */
export async function openEtcdLab(etcd: EtcdCluster, { reset, proxy, onAction }: EtcdLabOptions): Promise<LocalServer> {
  const context = { cluster: etcd.facade, proxy };
  const handlers: Readonly<Record<string, (own: typeof context, body: never) => Promise<unknown>>> = {
    ...CLUSTER_HANDLERS,
    reset,
  };
  let lastActionId = 0;

  async function runAction(verb: string, request: AnyBody): Promise<object> {
    const { name, body } = parseAction(context.cluster, verb, request);
    const handler = handlers[name];
    if (handler === undefined) throw etcd.unsupported.reject(`the lab's action ${name}`);
    const id = ++lastActionId;
    const fromMs = realClock.nowMs();
    const result = await handler(context, body as never).finally(onAction);
    return { id, verb, body, tookMs: Math.round(realClock.nowMs() - fromMs), ...Object(result) };
  }

  async function runQuery(name: string, query: URLSearchParams, signal: AbortSignal): Promise<unknown> {
    if (!isQuery(name)) throw new LabError(404, 'path', `unknown route GET /lab/${name}; use state, leader or proxies`);
    const params = parseQuery(name, QUERIES[name].fields, query);
    if (typeof params === 'string') throw new LabError(400, 'query', params);
    if (name === 'leader') return await waitForLeader(context, params as QueryParams<'leader'>, signal);
    if (name === 'proxies') return { proxies: readProxies(etcd) };
    if (name === 'state') return readState(etcd, proxy);
    throw etcd.unsupported.reject(`the lab's query ${name}`);
  }

  async function serve(request: IncomingMessage, response: ServerResponse, { pathname, searchParams }: URL) {
    checkCredentials(request.headers, server.token);
    const name = /^\/lab\/(.*)$/.exec(pathname)?.[1];
    if (name === undefined || OTHER_ROUTES.includes(name)) throw etcd.unsupported.reject(`the lab's route ${pathname}`);
    if (request.method === 'POST')
      return send(response, 200, await runAction(name, parseBody(await readText(request))));
    if (request.method !== 'GET')
      throw new LabError(405, 'method', 'method not allowed; use GET for queries and POST for actions');
    const disconnected = new AbortController();
    response.once('close', () => disconnected.abort());
    send(response, 200, await runQuery(name, searchParams, disconnected.signal));
  }

  const server: LocalServer = await serveLocally((request, response, url) =>
    serve(request, response, url).catch(error => {
      // The caller skips its own test, so the error must not fail the other tests of a shared cluster.
      if (request.headers['kvorum-can-skip'] === 'true') etcd.unsupported.forget(error);
      throw error;
    }),
  );
  return server;
}

/** Returns those fields of kvorum's state that need no access to the members' memory. */
function readState(etcd: EtcdCluster, proxy: ClusterProxy | undefined): object {
  const members = etcd.members.map(member => {
    const { name, id, running, paused, leaderId, term } = member;
    const state = paused ? 'paused' : running ? 'running' : 'down';
    const role = running ? (leaderId === id ? 'leader' : 'follower') : null;
    return { name, id, endpoint: endpointOf(member, proxy), state, role, term };
  });
  const quorum = Math.floor(members.length / 2) + 1;
  return { server: etcd.server, leader: etcd.leader()?.name ?? null, quorum, members, proxies: readProxies(etcd) };
}
