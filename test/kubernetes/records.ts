/**
 * Recordings of the messages between a watch client and the server, for the validators.
 *
 * A stream is recorded as one list of exchanges in the client's order; `splitWatches` splits it into its watches. Keys
 * and values are latin1 strings, so they sort in byte order.
 */
export interface KeyValue {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

export interface WatchEvent {
  readonly type: 'put' | 'delete';
  readonly kv: KeyValue;
  readonly prevKv: KeyValue | undefined;
}

export interface WatchResponse {
  readonly watchId: number;
  /** The revision in the response header. */
  readonly revision: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compactRevision: number;
  readonly cancelReason: string;
  readonly fragment: boolean;
  readonly events: readonly WatchEvent[];
  /** The highest revision for which a compaction had been requested when this arrived. Older ones may be missing. */
  readonly compactionRequested: number;
}

export interface KeyRange {
  readonly key: string;
  /** Exclusive end. Empty for `key` alone; one zero byte for every key from `key` on. */
  readonly rangeEnd: string;
}

export interface WatchRequest extends KeyRange {
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  readonly fragment: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  /** 0 lets the server choose. */
  readonly watchId: number;
}

export type Exchange =
  { readonly create: WatchRequest } | { readonly cancel: number } | { readonly received: WatchResponse };

export interface StreamRecord {
  readonly name: string;
  readonly exchanges: readonly Exchange[];
}

/** One watch from its creation to its end, with the responses for it and the progress responses for the whole stream. */
export interface WatchRecord {
  readonly name: string;
  readonly request: WatchRequest;
  readonly responses: readonly WatchResponse[];
  /** The number of responses received when the client canceled the watch. */
  readonly cancelRequestedAt?: number;
}

export interface Violation {
  /** W1 to W12, or the name of another rule. */
  readonly rule: string;
  /** The watch or the client. */
  readonly where: string;
  readonly text: string;
}

type Mutable<T> = { -readonly [P in keyof T]: T[P] };

/** The watch id in the response to a manual progress request, which applies to all watches of the stream. */
export const STREAM_WATCH_ID = -1;

export function inRange(key: string, range: KeyRange): boolean {
  if (range.rangeEnd === '') return key === range.key;
  return key >= range.key && (range.rangeEnd === '\0' || key < range.rangeEnd);
}

/** Returns whether the event matches the request's range and filters. */
export function isWanted(event: WatchEvent, request: WatchRequest): boolean {
  if (event.type === 'put' ? request.noPut : request.noDelete) return false;
  return inRange(event.kv.key, request);
}

/** The range of all keys that begin with `prefix`, whose last byte is below 0xff. */
export function prefixRange(prefix: string): KeyRange {
  const last = prefix.charCodeAt(prefix.length - 1);
  return { key: prefix, rangeEnd: prefix.slice(0, -1) + String.fromCharCode(last + 1) };
}

export function isProgress(response: WatchResponse): boolean {
  return !response.created && !response.canceled && response.events.length === 0;
}

/**
 * Splits a stream into its watches. A response that belongs to none violates W10: its id was never created, was
 * canceled, or was created without a request.
 */
export function splitWatches(stream: StreamRecord): { watches: WatchRecord[]; violations: Violation[] } {
  const watches: WatchRecord[] = [];
  const violations: Violation[] = [];
  const pendingCreates: WatchRequest[] = [];
  const live = new Map<number, Mutable<WatchRecord> & { readonly responses: WatchResponse[] }>();
  const pendingCancels = new Map<number, number>();
  const report = (response: WatchResponse, text: string) =>
    violations.push({
      rule: 'W10',
      where: stream.name,
      text: `${text}: watch ${response.watchId}, revision ${response.revision}, ${response.events.length} events`,
    });
  const create = (response: WatchResponse) => {
    const byId = pendingCreates.findIndex(request => request.watchId !== 0 && request.watchId === response.watchId);
    const request = pendingCreates.splice(
      byId === -1 ? pendingCreates.findIndex(({ watchId }) => watchId === 0) : byId,
      1,
    )[0];
    if (request === undefined) return report(response, 'created without a request');
    if (live.has(response.watchId)) report(response, 'created while a watch with that id is active');
    const watch = { name: `${stream.name} watch ${response.watchId}`, request, responses: [response] };
    watches.push(watch);
    if (!response.canceled) live.set(response.watchId, watch);
  };
  for (const exchange of stream.exchanges) {
    if ('create' in exchange) pendingCreates.push(exchange.create);
    else if ('cancel' in exchange) {
      pendingCancels.set(exchange.cancel, (pendingCancels.get(exchange.cancel) ?? 0) + 1);
      const watch = live.get(exchange.cancel);
      if (watch !== undefined) watch.cancelRequestedAt = watch.responses.length;
    } else {
      const { received } = exchange;
      const cancels = pendingCancels.get(received.watchId) ?? 0;
      const watch = live.get(received.watchId);
      if (received.created) create(received);
      else if (received.watchId === STREAM_WATCH_ID && isProgress(received)) {
        for (const { responses } of live.values()) responses.push(received);
      } else if (watch !== undefined) watch.responses.push(received);
      else if (!received.canceled || cancels === 0) report(received, 'a response for an inactive id');
      // A compaction may race with the client's cancel request, which still gets its own response.
      if (!received.canceled || received.created) continue;
      live.delete(received.watchId);
      if (received.compactRevision === 0) pendingCancels.set(received.watchId, cancels - 1);
    }
  }
  return { watches, violations };
}
