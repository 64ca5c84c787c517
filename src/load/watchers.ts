/**
 * Opens watchers across streams, connections and endpoints, and verifies their responses.
 *
 * Watcher w is on stream w / watchers-per-stream and watches key w mod keys, so with many keys the watchers of one key
 * are on different streams. Streams are assigned to connections round-robin. When a connection breaks, its watchers
 * resume on another one from their next revision. A canceled watcher or a revision out of order fails the run.
 */

import { createDeferred } from '../runtime/deferred.js';
import { GrpcCode } from '../wire/errors.js';
import { decode, encode } from '../wire/schema.js';
import { type ConnectionContext, ConnectionSet, type ReplaceableConnection } from './connection-set.js';
import { keyOf, type RequestShape } from './request-templates.js';
import type { ClusterAccess } from './route.js';
import { StreamConnection } from './stream-connection.js';
import { WatchResponseReader } from './watch-response.js';

export interface WatchShape extends RequestShape {
  readonly keys: number;
  readonly watchers: number;
  readonly streams: number;
  readonly connections: number;
}

interface WatchListener {
  /** Called for each event, with the number in its value. */
  event(number: number, nowMs: number): void;
  /** Called after the events of a socket read. */
  readEnd(nowMs: number): void;
  /** Called when a connection has broken. Its watchers resume. */
  lost(status: number, message: string): void;
  /** Called when the run cannot continue. */
  abort(error: Error): void;
}

const CREATE_TIMEOUT_MS = 60_000;

/** Opens every stream and watcher, and resolves when the servers have confirmed them. */
export async function openWatchers(
  access: ClusterAccess,
  shape: WatchShape,
  listener: WatchListener,
): Promise<{ close(): void }> {
  const lastRevisions = new Float64Array(shape.watchers);
  const connectionSet = new ConnectionSet({
    access,
    create: (context, slot) => new WatchConnection(context, slot, shape, lastRevisions, listener),
    lost: listener.lost,
  });
  await connectionSet.grow(shape.connections);
  return connectionSet;
}

class WatchConnection implements ReplaceableConnection {
  readonly #connection: StreamConnection;
  readonly #shape: WatchShape;
  /** The revision up to which each watcher has its events; 0 until it is created. Shared by all connections. */
  readonly #lastRevisions: Float64Array;
  readonly #listener: WatchListener;
  /** The first watcher of each stream. */
  readonly #firstWatchers: number[] = [];
  readonly #perStream: number;
  readonly #response = new WatchResponseReader();
  readonly #created = createDeferred();
  #unconfirmed: number;

  constructor(
    context: ConnectionContext,
    slot: number,
    shape: WatchShape,
    lastRevisions: Float64Array,
    listener: WatchListener,
  ) {
    this.#shape = shape;
    this.#lastRevisions = lastRevisions;
    this.#listener = listener;
    this.#perStream = shape.watchers / shape.streams;
    for (let stream = slot; stream < shape.streams; stream += shape.connections) {
      this.#firstWatchers.push(stream * this.#perStream);
    }
    this.#unconfirmed = this.#firstWatchers.length * this.#perStream;
    this.#connection = new StreamConnection({
      ...context,
      path: '/etcdserverpb.Watch/Watch',
      onMessage: (stream, bytes, start, end, nowMs) => this.#onMessage(stream, bytes, start, end, nowMs),
      onReadEnd: listener.readEnd,
      failed: (status, message) => {
        this.#created.reject(new Error(message));
        context.failed(status, message);
      },
    });
  }

  async ready(): Promise<void> {
    await this.#connection.ready();
    const problem = this.#connection.openStreams(this.#firstWatchers.length);
    if (problem !== undefined) return this.#abort(problem);
    for (const [stream, first] of this.#firstWatchers.entries()) {
      for (let watcher = first; watcher < first + this.#perStream; watcher++) {
        const key = Buffer.from(keyOf(watcher % this.#shape.keys, this.#shape));
        const last = this.#lastRevisions[watcher]!;
        const request = { create_request: { key, start_revision: BigInt(last === 0 ? 0 : last + 1) } };
        this.#connection.send(stream, encode('etcdserverpb.WatchRequest', request));
      }
    }
    this.#connection.flush();
    const timer = setTimeout(() => this.fail(GrpcCode.DeadlineExceeded, 'watch creation timed out'), CREATE_TIMEOUT_MS);
    await this.#created.promise.finally(() => clearTimeout(timer));
  }

  fail(status: number, reason: string): void {
    this.#connection.fail(status, reason);
  }

  close(): void {
    this.#created.resolve();
    this.#connection.close();
  }

  #abort(problem: string): void {
    this.#listener.abort(new Error(problem));
    this.close();
  }

  #onMessage(stream: number, bytes: Buffer, start: number, end: number, nowMs: number): void {
    this.#response.read(bytes, start, end);
    const { watchId, created, canceled, events, revisions, numbers } = this.#response;
    const watcher = this.#firstWatchers[stream]! + watchId;
    if (created || canceled) {
      const { header, cancel_reason: reason } = decode('etcdserverpb.WatchResponse', bytes, start, end);
      if (canceled) return this.#abort(`a watcher was canceled: ${reason || 'its revision was compacted'}`);
      this.#lastRevisions[watcher] ||= Number(header?.revision ?? 0n);
      if (--this.#unconfirmed === 0) this.#created.resolve();
    }
    for (let i = 0; i < events; i++) {
      if (!(revisions[i]! > this.#lastRevisions[watcher]!)) {
        return this.#abort(`revision ${revisions[i]} is out of order or duplicated`);
      }
      this.#lastRevisions[watcher] = revisions[i]!;
      this.#listener.event(numbers[i]!, nowMs);
    }
  }
}
