/**
 * Multiplexes watchers on one stream, like the etcd client of a Kubernetes API server. After any stream error each
 * watcher is recreated after the last revision it saw. Only compaction is reported to its owner.
 *
 *   open ─► create every watcher ─► created, events, progress … ─► stream ends ─► open (preferred endpoint first)
 *
 * All messages of each stream are recorded for the validators. Fragments are delivered once they are complete; a
 * partial response from a broken stream is discarded and received again.
 */
import type { ServiceError } from '@grpc/grpc-js';
import {
  type EtcdConnection,
  encodeCancel,
  encodeCreate,
  encodeProgress,
  normalizeDetails,
  type PairDecoder,
  type WatchCall,
} from './etcd-client.js';
import type { Ledger } from './ledger.js';
import {
  type Exchange,
  isProgress,
  STREAM_WATCH_ID,
  type StreamRecord,
  type WatchEvent,
  type WatchRequest,
  type WatchResponse,
} from './records.js';

export interface WatchListener {
  events(events: readonly WatchEvent[]): void;
  /** Called when revisions that the watcher still needed were compacted. The watcher has been removed. */
  compacted(compactRevision: number): void;
}

interface WatchClientOptions {
  readonly name: string;
  /** The preferred endpoint comes first. */
  readonly connections: readonly EtcdConnection[];
  readonly decoder: PairDecoder;
  readonly ledger: Ledger;
  readonly requireLeader: boolean;
}

const REOPEN_MS = 20;
const NEXT_ENDPOINT_MS = 50;

/** One logical watch, which survives being recreated on new streams. */
export class Watcher {
  readonly spec: WatchRequest;
  readonly listener: WatchListener;
  /** The next revision to receive. For a watch without a start revision it is 0 until the watch is created. */
  nextRevision: number;
  id: number | undefined;
  fragments: WatchEvent[] = [];
  isRemoved = false;

  constructor(spec: WatchRequest, listener: WatchListener) {
    this.spec = spec;
    this.listener = listener;
    this.nextRevision = spec.startRevision;
  }
}

interface OpenStream {
  readonly call: WatchCall;
  readonly exchanges: Exchange[];
  /** Watchers whose create request has no response yet, in request order. */
  readonly pendingCreates: Watcher[];
  readonly live: Map<number, Watcher>;
}

export class WatchClient {
  readonly records: StreamRecord[] = [];
  /** Number of closed streams by status code and text. */
  readonly endReasons = new Map<string, number>();
  readonly #options: WatchClientOptions;
  readonly #watchers = new Set<Watcher>();
  #stream: OpenStream | undefined;
  #timer: NodeJS.Timeout | undefined;
  #endpointIndex = 0;
  #isPaused = false;
  #isClosed = false;

  constructor(options: WatchClientOptions) {
    this.#options = options;
    this.#open();
  }

  /** The number of watchers, including those not yet created. */
  get size(): number {
    return this.#watchers.size;
  }

  add(spec: WatchRequest, listener: WatchListener): Watcher {
    const watcher = new Watcher(spec, listener);
    this.#watchers.add(watcher);
    if (this.#stream !== undefined) this.#create(this.#stream, watcher);
    return watcher;
  }

  /** Cancels a watch. Its remaining responses are recorded but not delivered. */
  remove(watcher: Watcher): void {
    watcher.isRemoved = true;
    this.#watchers.delete(watcher);
    if (this.#stream !== undefined && watcher.id !== undefined) this.#cancel(this.#stream, watcher.id);
  }

  requestProgress(): void {
    this.#stream?.call.write(encodeProgress());
  }

  /** Stops reading: the transport's windows fill, and the server has to wait. */
  pause(): void {
    this.#isPaused = true;
    this.#stream?.call.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#stream?.call.resume();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#stream?.call.cancel();
    this.#stream = undefined;
  }

  #open(): void {
    const { connections, name, decoder, ledger, requireLeader } = this.#options;
    const connection = connections[this.#endpointIndex]!;
    const call = connection.watch(requireLeader);
    const stream: OpenStream = { call, exchanges: [], pendingCreates: [], live: new Map() };
    this.#stream = stream;
    this.records.push({ name: `${name} stream ${this.records.length} (${connection.endpoint})`, ...stream });
    let end = '0 OK';
    call.on('error', (error: ServiceError) => {
      end = `${error.code} ${error.details}`;
    });
    call.on('data', (bytes: Buffer) => {
      if (stream !== this.#stream) return;
      const received = decoder.response(bytes, ledger.compactionRequested);
      stream.exchanges.push({ received });
      this.#onResponse(stream, received);
    });
    // Wait for 'end', not 'status': messages that arrived before the status must still be read.
    call.on('end', () => this.#onEnd(stream, end));
    for (const watcher of this.#watchers) this.#create(stream, watcher);
    if (this.#isPaused) call.pause();
  }

  #onEnd(stream: OpenStream, end: string): void {
    if (this.#isClosed || stream !== this.#stream) return;
    this.#stream = undefined;
    const wasServed = stream.exchanges.some(exchange => 'received' in exchange);
    const counted = `${wasServed ? 'stream' : 'new stream'}: ${normalizeDetails(end)}`;
    this.endReasons.set(counted, (this.endReasons.get(counted) ?? 0) + 1);
    for (const watcher of this.#watchers) {
      watcher.id = undefined;
      watcher.fragments = [];
    }
    this.#endpointIndex = wasServed ? 0 : (this.#endpointIndex + 1) % this.#options.connections.length;
    this.#timer = setTimeout(() => this.#open(), wasServed ? REOPEN_MS : NEXT_ENDPOINT_MS);
  }

  #create(stream: OpenStream, watcher: Watcher): void {
    const create = { ...watcher.spec, startRevision: watcher.nextRevision };
    stream.pendingCreates.push(watcher);
    stream.exchanges.push({ create });
    stream.call.write(encodeCreate(create));
  }

  #cancel(stream: OpenStream, id: number): void {
    stream.exchanges.push({ cancel: id });
    stream.call.write(encodeCancel(id));
  }

  #onResponse(stream: OpenStream, response: WatchResponse): void {
    if (response.created) return this.#onCreated(stream, response);
    if (isProgress(response)) return this.#onProgress(stream, response);
    const watcher = stream.live.get(response.watchId);
    if (watcher === undefined) return; // The validators report this.
    if (response.canceled) {
      stream.live.delete(response.watchId);
      watcher.id = undefined;
      if (watcher.isRemoved) return;
      // Canceled for a reason other than compaction, so create it again.
      if (response.compactRevision === 0) return this.#create(stream, watcher);
      this.#watchers.delete(watcher);
      watcher.isRemoved = true;
      watcher.listener.compacted(response.compactRevision);
      return;
    }
    watcher.fragments.push(...response.events);
    if (response.fragment) return;
    const events = watcher.fragments;
    watcher.fragments = [];
    const last = events.at(-1)?.kv.modRevision ?? 0;
    watcher.nextRevision = Math.max(watcher.nextRevision, last + 1);
    if (!watcher.isRemoved) watcher.listener.events(events);
  }

  #onCreated(stream: OpenStream, response: WatchResponse): void {
    const { pendingCreates, live } = stream;
    const byId = pendingCreates.findIndex(({ spec }) => spec.watchId !== 0 && spec.watchId === response.watchId);
    const index = byId === -1 ? pendingCreates.findIndex(({ spec }) => spec.watchId === 0) : byId;
    const watcher = pendingCreates.splice(index, 1)[0];
    if (watcher === undefined || index === -1 || response.canceled) {
      const text = `watch rejected: ${response.cancelReason}`;
      this.endReasons.set(text, (this.endReasons.get(text) ?? 0) + 1);
      return;
    }
    if (watcher.nextRevision === 0) watcher.nextRevision = response.revision + 1;
    watcher.id = response.watchId;
    live.set(response.watchId, watcher);
    if (watcher.isRemoved) this.#cancel(stream, response.watchId);
  }

  #onProgress(stream: OpenStream, response: WatchResponse): void {
    const isManual = response.watchId === STREAM_WATCH_ID;
    const watchers = isManual ? [...stream.live.values()] : [stream.live.get(response.watchId)];
    for (const watcher of watchers) {
      if (watcher === undefined) continue;
      // A resumed watch starts after its last bookmark, so a premature bookmark loses events permanently.
      watcher.nextRevision = Math.max(watcher.nextRevision, response.revision + 1);
    }
  }
}
