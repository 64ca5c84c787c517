/**
 * The lab of a running cluster: fault injection actions, queries that etcd does not offer, and the event stream for the
 * console. It is only reachable through its HTTP server (server.ts).
 */

import { EMPTY_BYTES, utf8Encode } from '../base/bytes.js';
import type { KeyRanges } from '../base/key-ranges.js';
import type { TraceBatch } from '../base/trace-json.js';
import type { EtcdClient, Watch } from '../client/client.js';
import { followTrace } from '../host/api/trace-feed.js';
import type { ReadAccess } from '../host/auth/read-access.js';
import type { Cluster } from '../host/cluster/cluster.js';
import type { AnyCheckpoint } from '../runtime/checkpoint-stack.js';
import { sleep } from '../runtime/clock.js';
import { lazyImport } from '../runtime/lazy-import.js';
import { realClock } from '../runtime/real-clock.js';
import { ACTION_HANDLERS } from './action-handlers.js';
import { type ActionBody, type ActionName, formatCommand, formatTypeScript, hideKeys, isAction } from './actions.js';
import { Checkpoints } from './checkpoints.js';
import { parseAction } from './cluster-actions.js';
import { encodeField } from './encoding.js';
import { LabError, toLabError } from './error.js';
import { Events } from './events.js';
import type { AnyBody } from './fields.js';
import { HistogramWindows } from './histogram-windows.js';
import { type ExportedFile, exportKeyFile, importKeyFile } from './key-files.js';
import { listKeys, readHistory, splitPrefix } from './keys.js';
import { waitForLeader } from './leader.js';
import { listLeases } from './leases.js';
import { LoadGenerator } from './load.js';
import { readLog } from './log.js';
import { decodeMatcher } from './matcher.js';
import { MetricsHistory } from './metrics-history.js';
import { clampLimit } from './page-budget.js';
import { findProxy, readProxies } from './proxies.js';
import {
  isQuery,
  parseQuery,
  QUERIES,
  type QueryName,
  type QueryParams,
  TRACE_FIELDS,
  type TraceParams,
} from './queries.js';
import { createClient, findReadAccess } from './requester.js';
import type { ClusterState, ImportReport, LabEventListener } from './responses.js';
import { Rules } from './rules.js';
import { readSession } from './session.js';
import { findServingMember, isAuthEnabled, type LabContext, listMembers, readState } from './state.js';
import { listWatchers } from './watchers.js';

/** Only this module needs TypeBox. */
const loadOpenApi = lazyImport(() => import('./openapi.js'));

/** Values in change events are truncated to this many bytes. */
const VALUE_BYTES_MAX = 1_000;

/** Without a quorum, the keys of a load cannot be deleted. They must not delay the end of the process. */
const CLEAN_UP_TIMEOUT_MS = 1_000;

/** The context of one HTTP request. */
export interface RequestContext {
  /** The etcd auth token, if the client has logged in. */
  readonly etcdToken: string | undefined;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

export interface LabOptions {
  /** The state to which `reset` returns. By default there is none, or with Kubernetes the state after its start. */
  readonly initial?: AnyCheckpoint | undefined;
  /** The proxy whose endpoints the lab reports in place of the members' own. */
  readonly proxy?: LabContext['proxy'];
  /** Whether the cluster belongs to one test. A rule for a key then needs no login. */
  readonly isPrivate?: boolean;
}

type QueryHandlers = {
  readonly [Name in QueryName]: (params: QueryParams<Name>, requester: RequestContext) => Promise<unknown>;
};

export class Lab {
  readonly cluster: Cluster;
  readonly #options: LabOptions;
  #context: LabContext;
  readonly #windows = new HistogramWindows();
  readonly #events = new Events(() => this.state());
  readonly #metrics: MetricsHistory;
  readonly #queryHandlers: QueryHandlers = {
    state: async () => this.state(),
    leader: (params, { signal }) => waitForLeader(this.#context, params, signal),
    log: async ({ limit, before = Number.MAX_SAFE_INTEGER }, requester) => {
      // The log reveals every key.
      await (await this.#accessFor(requester)).require({ prefix: EMPTY_BYTES });
      return await readLog(listMembers(this.cluster), clampLimit(limit), before);
    },
    keys: async (params, requester) =>
      listKeys(await this.#clientFor(requester), await this.#readableKeysFor(requester), params, requester.signal),
    history: async (params, requester) =>
      readHistory(
        await this.#clientFor(requester),
        findServingMember(this.cluster),
        this.state().compactRevision,
        params,
      ),
    session: async (_, requester) => readSession(await this.#accessFor(requester)),
    watchers: async (params, requester) =>
      listWatchers(listMembers(this.cluster), await this.#readableKeysFor(requester), this.state().revision, params),
    leases: async (params, requester) =>
      listLeases(
        await this.#clientFor(requester),
        await this.#readableKeysFor(requester),
        findServingMember(this.cluster),
        params,
      ),
    proxies: async () => ({ proxies: readProxies(this.cluster) }),
    rules: async (params, requester) => this.#context.rules.list(params, await this.#accessFor(requester)),
    triggered: (params, { signal }) => this.#context.rules.waitForTrigger(params, signal),
    held: async (params, requester) =>
      this.#context.rules.waitForHeld(params, await this.#accessFor(requester), requester.signal),
    metrics: async () => this.#metrics.read(),
    openapi: async () => (await loadOpenApi()).buildOpenApi(),
  };
  #lastActionId = 0;

  constructor(cluster: Cluster, options: LabOptions = {}) {
    this.cluster = cluster;
    this.#options = options;
    this.#context = createContext(cluster, options);
    this.#metrics = new MetricsHistory(cluster, (event, data) => this.#events.emit(event, data));
  }

  state(): ClusterState {
    return readState(this.#context, this.#windows);
  }

  /** Returns the response to `GET /lab/NAME`. Rejects with LabError or EtcdError. */
  async runQuery(name: string, query: URLSearchParams, requester: RequestContext): Promise<unknown> {
    if (!isQuery(name)) {
      const others = `available queries: ${Object.keys(QUERIES).join(', ')}, events, trace, export`;
      const hint = isAction(name) ? `${name} is an action, use POST` : others;
      throw new LabError(404, 'path', `unknown route GET /lab/${name}; ${hint}`);
    }
    const params = parseQuery(name, QUERIES[name].fields, query);
    if (typeof params === 'string') throw new LabError(400, 'query', params);
    return await this.#callQuery(name, params, requester);
  }

  /** Runs an action and resolves when it has completed. Rejects with LabError or EtcdError. */
  async runAction(verb: string, request: AnyBody, { etcdToken }: RequestContext): Promise<object> {
    const { name, body } = parseAction(this.cluster, verb, request);
    this.#lastActionId += 1;
    const shown = isAuthEnabled(this.cluster) ? hideKeys(body) : body;
    const step = { id: this.#lastActionId, verb: name, body: shown };
    const details = { at: realClock.wallMs(), cli: formatCommand(name, shown), ts: formatTypeScript(name, shown) };
    this.#events.emit('lab', { ...step, phase: 'begun', ...details });
    this.#metrics.markAction(name, body);
    const fromMs = realClock.nowMs();
    try {
      const result = await this.#callAction(name, body, etcdToken);
      const done = { ...step, tookMs: Math.round((realClock.nowMs() - fromMs) * 10) / 10, ...result };
      this.#events.emit('lab', { ...done, phase: 'done' });
      return { ...done, body };
    } catch (error) {
      const failure = toLabError(error);
      this.#events.emit('lab', { ...step, phase: 'failed', message: failure.message });
      throw failure;
    }
  }

  /**
   * Sends cluster events to `send` until the returned function is called. If `changes` is a key prefix, also sends
   * every change of a readable key with that prefix.
   */
  async subscribe(send: LabEventListener, changes: string | null, requester: RequestContext): Promise<() => void> {
    // Wait for the watches first, so that a permission error fails the request before the event stream starts.
    const watches = changes === null ? [] : await this.#watchPrefix(changes, requester);
    this.#metrics.start();
    const stop = this.#events.subscribe(send);
    const { startedBy, directory } = this.cluster.host.resources;
    send('program', { startedBy, isEphemeral: directory.isEphemeral });
    for (const watch of watches) void forwardChanges(watch, send);
    return () => {
      for (const watch of watches) watch.cancel();
      stop();
    };
  }

  /** Follows the request trace until the requester disconnects. Its first step rejects with any error in the request. */
  async *trace(query: URLSearchParams, requester: RequestContext): AsyncGenerator<TraceBatch, void> {
    const params = parseQuery('trace', TRACE_FIELDS, query);
    if (typeof params === 'string') throw new LabError(400, 'query', params);
    const [options, access] = [decodeMatcher(params as TraceParams), await this.#accessFor(requester)];
    if (options.proxy !== undefined) findProxy(this.cluster, options.proxy);
    const reader = { access, client: await this.#clientFor(requester) };
    yield* followTrace(given => this.cluster.trace(given), options, reader, requester.signal);
  }

  async exportKeys(query: URLSearchParams, requester: RequestContext): Promise<ExportedFile> {
    return await exportKeyFile(await this.#clientFor(requester), query, requester.signal);
  }

  async importKeys(query: URLSearchParams, contents: Uint8Array, requester: RequestContext): Promise<ImportReport> {
    const reader = await (await this.#accessFor(requester)).identify();
    const { resources } = this.cluster.host;
    const target = { client: await this.#clientFor(requester), reader, state: this.state(), resources };
    return await importKeyFile(target, query, contents, requester.signal);
  }

  /** Stops the load, and forgets the checkpoints, the ended rules and the advanced time. Subscribers and metrics stay. */
  async clear(): Promise<void> {
    const { load } = this.#context;
    this.#context = createContext(this.cluster, this.#options);
    await load.stop();
  }

  async close(): Promise<void> {
    this.#events.close();
    this.#metrics.close();
    await Promise.race([this.#context.load.stop(), sleep(realClock, CLEAN_UP_TIMEOUT_MS, { ref: false })]);
  }

  async #callAction<Name extends ActionName>(
    name: Name,
    body: AnyBody,
    etcdToken: string | undefined,
  ): Promise<object> {
    // The body has been validated against the action's fields.
    const result = await ACTION_HANDLERS[name](this.#context, body as unknown as ActionBody<Name>, etcdToken);
    return typeof result === 'object' && result !== null ? result : {};
  }

  #callQuery<Name extends QueryName>(name: Name, params: AnyBody, requester: RequestContext): Promise<unknown> {
    return this.#queryHandlers[name](params as unknown as QueryParams<Name>, requester);
  }

  /** Returns a client with the permissions of the requester's etcd user. */
  #clientFor({ etcdToken }: RequestContext): Promise<EtcdClient> {
    return createClient(this.cluster.host, etcdToken);
  }

  #accessFor({ etcdToken }: RequestContext): Promise<ReadAccess> {
    return findReadAccess(this.cluster.host, etcdToken);
  }

  async #readableKeysFor(requester: RequestContext): Promise<KeyRanges> {
    return (await (await this.#accessFor(requester)).identify()).keys;
  }

  /** Returns the watches of the readable parts of a prefix, once they are created. */
  async #watchPrefix(prefix: string, requester: RequestContext): Promise<Watch[]> {
    const ranges = splitPrefix(utf8Encode(prefix), await this.#readableKeysFor(requester));
    const client = await this.#clientFor(requester);
    const watches = ranges.map(range => client.watch(range));
    try {
      await Promise.all(watches.map(({ created }) => created));
      return watches;
    } catch (error) {
      for (const watch of watches) watch.cancel();
      throw error;
    }
  }
}

/** Returns a function that reads the state of a cluster from shared memory. Unlike a lab, it has no timer. */
export function createStateReader(cluster: Cluster): () => ClusterState {
  const context = createContext(cluster, {});
  const windows = new HistogramWindows();
  return () => readState(context, windows);
}

function createContext(cluster: Cluster, { initial, proxy, isPrivate = false }: LabOptions): LabContext {
  return {
    cluster,
    checkpoints: new Checkpoints(cluster, initial),
    proxy,
    load: new LoadGenerator(cluster, () => listMembers(cluster)),
    rules: new Rules(cluster, isPrivate),
    initialClockOffsetMs: cluster.host.clockOffset.ms,
  };
}

/** Forwards the events of a watch until the watch stops. */
async function forwardChanges(watch: Watch, send: LabEventListener): Promise<void> {
  try {
    for await (const { type, kv, revision } of watch) {
      const value = type === 'put' ? encodeField('value', kv.valueBytes.subarray(0, VALUE_BYTES_MAX)) : {};
      send('change', { type, ...encodeField('key', kv.keyBytes), revision, ...value });
    }
  } catch (error) {
    // The cluster was closed or the watch's history is gone. The subscriber is expected to reconnect.
    send('change', { type: 'end', message: (error as Error).message });
  }
}
