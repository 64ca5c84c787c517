/**
 * Intercepts a Watch stream. Rules act on responses with events; rules with an error also act on create requests.
 *
 * Each watcher is a lane, so a held watcher does not stop the others of its stream. Invariants: the responses of a watcher
 * keep their order (W1, W6, W10); `created` responses keep the order of the requests; a progress notification for the whole
 * stream keeps its place among all responses; the fragments of a response are not separated.
 */
import { concatBytes, EMPTY_BYTES, equalBytes } from '../../base/bytes.js';
import { ProtoError, ProtoReader } from '../../base/proto.js';
import { type ErrorStatus, GrpcCode } from '../../wire/errors.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import { INVALID_WATCH_ID, type UndeliveredRevisions } from '../../wire/watch.js';
import { ERRORS, injectedStatus } from './failures.js';
import { ALL_LANES } from './ordered-queue.js';
import type { Passage, WatcherState } from './registry.js';
import { copyKey, createSummary, readRevision } from './request.js';
import { InterceptedStream } from './stream.js';
import type { RequestKey } from './types.js';

interface Watcher {
  readonly range: RequestKey;
  readonly startRevision: number;
  /** kvorum's client asks for the revision with a watch that is refused. It is not a request of the application. */
  readonly isProbe: boolean;
  /** The create request, if it was intercepted and is not recorded yet. */
  creation: Passage | undefined;
  /** A rule has canceled the watcher, so its client gets no further response. */
  isCompacted: boolean;
  /** The record of one of its events has the error that ends the stream. */
  hasFailureRecord?: boolean;
  /** Present if there was an observer when the watcher was created. */
  observed?: WatcherState;
  /** The responses with events that a rule or the proxy may still keep from the client, oldest first. */
  undelivered?: Set<UndeliveredResponse>;
}

interface UndeliveredResponse {
  /** The revision of the first event. */
  readonly revision: number;
  /** The time at which the response went on to the proxy or the client; infinite while it waits for a rule. */
  sentMs: number;
}

/** The fields of a WatchResponse that precede its events. */
interface ResponseHead {
  revision: number;
  id: bigint;
  isCreated: boolean;
  isCanceled: boolean;
  isCompacted: boolean;
  reason: string;
  isFragment: boolean;
  hasEvents: boolean;
}

const REQUEST = 'etcdserverpb.WatchRequest';
const RESPONSE = 'etcdserverpb.WatchResponse';
const COMPACTED = injectedStatus('compacted', 'Watch');
const INVALID_TOKEN = injectedStatus('invalid-token', 'Watch');
const INVALID_TOKEN_REASON = `rpc error: code = Unauthenticated desc = ${INVALID_TOKEN.message}`;
const EVENT_TYPE_DELETE = 1;

export class InterceptedWatches extends InterceptedStream {
  /** The watchers whose create requests have no response yet, in order. */
  readonly #creating: Watcher[] = [];
  /** The watchers whose create requests wait for a rule, or behind one that does. */
  readonly #queued = new Set<Watcher>();
  readonly #watchers = new Map<bigint, Watcher>();
  /** The number of watchers that a rule has canceled and the member has not yet. */
  #compactedCount = 0;
  /** The fragments of an incomplete response. */
  #fragments: Uint8Array[] = [];

  /** The last response that has created a watcher. Its header identifies the member. */
  #lastCreated = EMPTY_BYTES;

  get watcherCount(): number {
    return this.#watchers.size - this.#compactedCount;
  }

  listWatchedRanges(): RequestKey[] {
    return [...this.#watchers.values()].filter(({ isCompacted }) => !isCompacted).map(({ range }) => range);
  }

  listUndelivered(): UndeliveredRevisions {
    const revisions = new Map<bigint, number>();
    for (const [id, watcher] of this.#watchers) {
      const oldest = this.#findUndelivered(watcher);
      if (oldest !== undefined) revisions.set(id, oldest.revision);
    }
    return revisions;
  }

  cancelWatchers(revision: number): void {
    const response = encode(RESPONSE, { header: { ...decode(RESPONSE, this.#lastCreated).header, revision } });
    for (const [id, watcher] of this.#watchers) {
      if (!watcher.isCompacted) this.#compact(id, watcher, this.#begin('request', [watcher.range], 0), response);
    }
  }

  protected override get hasPartialResponse(): boolean {
    return this.#fragments.length > 0;
  }

  protected override onRequest(bytes: Uint8Array): void {
    const request = new Uint8Array(bytes);
    const create = decodeCreateRequest(request);
    if (create === undefined) return this.requests.push(ALL_LANES, request.length, () => this.inner.message(request));
    const range = copyKey('watch', create.key, create.range_end);
    const isProbe = isRevisionProbe(create);
    const creation = this.registry.isActive && !isProbe ? this.#begin('request', [range], ERRORS.local) : undefined;
    const rule = creation && this.registry.claim(creation);
    const watcher = { range, startRevision: Number(create.start_revision), creation, isProbe, isCompacted: false };
    this.#queued.add(watcher);
    const deliver = (): void => {
      const error = rule?.options.error;
      this.#queued.delete(watcher);
      this.#creating.push(watcher);
      if (error === undefined) this.inner.message(this.#withoutSkippedRevision(create) ?? request);
      // The member refuses this request, so the refusal has its place among the `created` responses.
      else if (error === 'invalid-token')
        this.inner.message(encode(REQUEST, { create_request: { start_revision: -1 } }));
      else this.fail(injectedStatus(error, 'Watch'));
    };
    this.requests.push(ALL_LANES, request.length, deliver, creation && rule && this.waitFor(rule, creation));
  }

  protected override onResponse(message: Uint8Array, given: boolean, head: Uint8Array | undefined): void {
    const isInspected = this.registry.inspectsEvents || this.proxy?.hasFault === true;
    const isBypassed = !isInspected && this.responses.isEmpty && this.#compactedCount === 0;
    // A shared body has only events or a progress notification.
    if (isBypassed && head !== undefined) return this.send(message, given, head);
    const whole = head === undefined ? message : concatBytes(head, message);
    const response = readResponseHead(whole);
    if (response.isCreated) return this.#onCreated(response, new Uint8Array(whole));
    if (response.isCanceled) return this.#onCanceled(response, new Uint8Array(whole));
    if (isBypassed && !response.isFragment && this.#fragments.length === 0) return this.send(message, given);
    // The member sends all fragments at once, whatever the credit.
    this.#fragments.push(whole === message ? new Uint8Array(message) : whole);
    if (response.isFragment) return;
    const messages = this.#fragments;
    this.#fragments = [];
    if (this.registry.observer !== undefined) this.#noteDelivery(response);
    this.#onEvents(response, messages);
  }

  protected override onEnd(status: ErrorStatus): void {
    const watchers = [...this.#watchers.values(), ...this.#creating.splice(0), ...this.#queued];
    this.#watchers.clear();
    this.#queued.clear();
    const isByClient = status.grpcCode === GrpcCode.Canceled || status.grpcCode === GrpcCode.DeadlineExceeded;
    for (const watcher of watchers) {
      markEnded(watcher, isByClient ? 'closed' : 'broken');
      if (watcher.creation !== undefined) this.registry.record(watcher.creation, status);
    }
    const open = watchers.filter(({ isCompacted, isProbe }) => !isCompacted && !isProbe);
    const unrecorded = open.filter(({ creation, hasFailureRecord }) => creation === undefined && !hasFailureRecord);
    if (unrecorded.length === 0 && open.length > 0) return;
    const ranges = unrecorded.map(({ range }) => range);
    this.registry.recordStreamEnd(createSummary('request', 'Watch', ranges), this.origin, status);
  }

  /** Returns the request that replaces `create`, if that would deliver a write of kvorum's own. */
  #withoutSkippedRevision(create: Message<'etcdserverpb.WatchCreateRequest'>): Uint8Array | undefined {
    if (Number(create.start_revision) !== this.registry.skippedRevision) return undefined;
    return encode(REQUEST, { create_request: { ...create, start_revision: create.start_revision + 1n } });
  }

  #observe(watcher: Watcher, createdRevision: number): void {
    const { observer } = this.registry;
    if (observer === undefined) return;
    const { range, startRevision } = watcher;
    const firstRevision = startRevision || createdRevision + 1;
    watcher.observed = {
      range,
      member: this.origin.member,
      proxy: this.origin.proxy,
      isFromNow: startRevision === 0,
      firstRevision,
      deliveredRevision: 0,
      state: 'open',
    };
    observer.onWatcher(watcher.observed);
  }

  #noteDelivery({ id, revision }: ResponseHead): void {
    for (const watcher of id === INVALID_WATCH_ID ? this.#watchers.values() : [this.#watchers.get(id)]) {
      if (watcher?.observed !== undefined) watcher.observed.deliveredRevision = revision;
    }
  }

  #onCreated(response: ResponseHead, received: Uint8Array): void {
    const { id, revision, isCanceled, reason } = response;
    const watcher = this.#creating.shift();
    const creation = watcher?.creation;
    const isRejected = creation?.rule?.options.error === 'invalid-token';
    const message = isRejected
      ? encode(RESPONSE, { ...decode(RESPONSE, received), cancel_reason: INVALID_TOKEN_REASON })
      : received;
    if (creation !== undefined) {
      creation.response = isCanceled ? undefined : { revision };
      this.registry.record(creation, isRejected ? INVALID_TOKEN : isCanceled ? toStatus(reason) : undefined);
    }
    if (watcher !== undefined && !isCanceled) {
      this.#watchers.set(id, watcher);
      this.#lastCreated = received;
      this.#observe(watcher, revision);
    }
    this.responses.push(this.responses.blocks(id) ? ALL_LANES : id, message.length, () => this.send(message, true));
    if (watcher === undefined || isCanceled) return;
    watcher.creation = undefined;
    if (creation === undefined || watcher.startRevision === 0 || watcher.startRevision >= revision) return;
    const history = this.#begin('request', [watcher.range], ERRORS.history);
    const rule = this.registry.claim(history);
    if (rule === undefined) return;
    this.responses.push(id, 0, () => this.#compact(id, watcher, history, message), this.waitFor(rule, history));
  }

  #onCanceled({ id, isCompacted, reason }: ResponseHead, message: Uint8Array): void {
    const watcher = this.#watchers.get(id);
    this.#watchers.delete(id);
    if (watcher?.isCompacted === true) this.#compactedCount -= 1;
    const failure = isCompacted ? COMPACTED : reason === '' ? undefined : toStatus(reason);
    if (watcher !== undefined) markEnded(watcher, failure === undefined ? 'closed' : 'canceled');
    // The client has asked for the cancellation. It wants no more events, and may wait for this response.
    if (failure === undefined) this.responses.discard(id);
    this.responses.push(id, message.length, () => {
      if (watcher?.isCompacted === true) return;
      if (watcher && failure) this.registry.record(this.#begin('request', [watcher.range], 0), failure);
      this.send(message, true);
    });
  }

  /** Handles a response with events, or a progress notification. */
  #onEvents({ id, hasEvents }: ResponseHead, messages: readonly Uint8Array[]): void {
    const watcher = this.#watchers.get(id);
    if (watcher?.isCompacted === true) return;
    const events = hasEvents && this.registry.inspectsEvents ? messages.flatMap(readEvents) : undefined;
    const keys = events?.map(({ key }) => key);
    const passage = keys && this.#begin('event', keys, ERRORS.transport | ERRORS.history);
    const rule = passage && this.registry.claim(passage);
    const mayWait = rule !== undefined || this.responses.blocks(id) || this.proxy?.hasFault === true;
    const [first] = hasEvents && mayWait ? (events ?? readEvents(messages[0] as Uint8Array)) : [];
    const undelivered = watcher && first && this.#addUndelivered(watcher, first.revision);
    const deliver = (): void => {
      if (undelivered !== undefined) undelivered.sentMs = this.registry.clock.nowMs();
      if (watcher?.isCompacted === true) return;
      const error = rule?.options.error;
      if (passage === undefined || error === undefined) {
        if (passage !== undefined) this.#recordEvents(passage, events ?? []);
        for (const message of messages) this.send(message, true);
      } else if (error === 'compacted' && watcher !== undefined) {
        this.#compact(id, watcher, passage, messages[0] as Uint8Array);
      } else {
        const status = injectedStatus(error, 'Watch');
        this.registry.record(passage, status);
        if (watcher !== undefined) watcher.hasFailureRecord = true;
        this.fail(status);
      }
    };
    const bytes = messages.reduce((sum, { length }) => sum + length, 0);
    const lane = id === INVALID_WATCH_ID ? ALL_LANES : id;
    this.responses.push(lane, bytes, deliver, passage && rule && this.waitFor(rule, passage));
  }

  #addUndelivered(watcher: Watcher, revision: number): UndeliveredResponse {
    const response = { revision, sentMs: Number.POSITIVE_INFINITY };
    // Keeps the set small even if the lab never asks for it.
    this.#findUndelivered(watcher);
    watcher.undelivered ??= new Set();
    watcher.undelivered.add(response);
    return response;
  }

  /** Forgets the responses that have reached the client, and returns the oldest of the others. */
  #findUndelivered({ undelivered }: Watcher): UndeliveredResponse | undefined {
    for (const response of undelivered ?? []) {
      if (response.sentMs > (this.proxy?.passedMs ?? this.registry.clock.nowMs())) return response;
      undelivered?.delete(response);
    }
    return undefined;
  }

  /**
   * Cancels a watcher as if the store had been compacted at the revision of `response`. The store has reached that
   * revision, so the client can read and watch from it.
   */
  #compact(id: bigint, watcher: Watcher, passage: Passage, response: Uint8Array): void {
    const { header } = decode(RESPONSE, response);
    watcher.isCompacted = true;
    markEnded(watcher, 'canceled');
    if (this.#watchers.get(id) === watcher) {
      this.#compactedCount += 1;
      this.inner.message(encode(REQUEST, { cancel_request: { watch_id: id } }));
    }
    this.registry.record(passage, COMPACTED);
    // As in etcd, the header of this response has no revision.
    const notice = { header: { ...header, revision: 0 }, watch_id: id, compact_revision: header?.revision ?? 1 };
    this.send(encode(RESPONSE, { ...notice, canceled: true }), true);
  }

  #recordEvents(passage: Passage, events: readonly WatchEvent[]): void {
    for (const { key, revision } of events) {
      this.registry.record({ ...passage, request: createSummary('event', 'Watch', [key]), response: { revision } });
    }
  }

  #begin(kind: 'request' | 'event', keys: RequestKey[], errors: number): Passage {
    return this.registry.begin(createSummary(kind, 'Watch', keys, errors), this.origin);
  }
}

function markEnded({ observed }: Watcher, state: WatcherState['state']): void {
  if (observed?.state === 'open') observed.state = state;
}

/** Returns undefined for any other request, and for a malformed one, which makes the member end the stream. */
function decodeCreateRequest(bytes: Uint8Array): Message<'etcdserverpb.WatchCreateRequest'> | undefined {
  try {
    return decode(REQUEST, bytes).create_request;
  } catch (error) {
    if (error instanceof ProtoError) return undefined;
    throw error;
  }
}

function isRevisionProbe({ key, range_end, start_revision }: Message<'etcdserverpb.WatchCreateRequest'>): boolean {
  return start_revision < 0n && equalBytes(key, range_end);
}

/** Converts the reason why a watcher was refused or canceled to the status that it quotes. */
function toStatus(reason: string): ErrorStatus {
  const [, name = '', message = reason] = /^rpc error: code = (\w+) desc = (.*)$/.exec(reason) ?? [];
  return { grpcCode: GrpcCode[name as keyof typeof GrpcCode] ?? GrpcCode.Unknown, message };
}

interface WatchEvent {
  readonly key: RequestKey;
  readonly revision: number;
}

function readEvents(message: Uint8Array): WatchEvent[] {
  return decode(RESPONSE, message).events.map(({ type, kv }) => ({
    key: copyKey(type === EVENT_TYPE_DELETE ? 'delete' : 'put', kv?.key ?? EMPTY_BYTES),
    revision: Number(kv?.mod_revision),
  }));
}

/** Reads a member's response up to its first event. wire/watch.ts has the layout. */
function readResponseHead(message: Uint8Array): ResponseHead {
  const head: ResponseHead = {
    revision: 0,
    id: 0n,
    isCreated: false,
    isCanceled: false,
    isCompacted: false,
    reason: '',
    isFragment: false,
    hasEvents: false,
  };
  for (const reader = new ProtoReader(message); reader.more() && !head.hasEvents; ) {
    const tag = reader.tag();
    if (tag === 0x0a) head.revision = readRevision(reader);
    else if (tag === 0x10) head.id = reader.bigint64();
    else if (tag === 0x18) head.isCreated = reader.bool();
    else if (tag === 0x20) head.isCanceled = reader.bool();
    else if (tag === 0x28) head.isCompacted = reader.bool();
    else if (tag === 0x32) head.reason = reader.string();
    else if (tag === 0x38) head.isFragment = reader.bool();
    else head.hasEvents = true;
  }
  return head;
}
