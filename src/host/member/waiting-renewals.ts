/**
 * The lease renewals that the host has passed to one member, and to which that member has not responded. The leader
 * asks for them before it revokes a lease (renewal-queries.ts).
 *
 * A renewal has the earliest time at which its client may have sent it. A client on the host's thread has sent it just
 * now. The renewal of any other client may have waited in its socket since the last query, after which the host read
 * all sockets.
 *
 * Many clients time their next renewal from the response. If a stall has delayed that response, the lease may therefore
 * exceed its expiry by that delay: for one TTL, it is listed with a renewal of that age. That does not apply on the
 * host's thread, whose client may be the cause of the stall.
 */
import { ProtoError } from '../../base/proto.js';
import type { Clock } from '../../runtime/clock.js';
import { decode } from '../../wire/schema.js';
import type { Peer } from '../grpc/call.js';
import { isOnOwnThread } from './own-connections.js';

/** A response that takes longer counts as delayed. A client has more time than this to spare. */
const RESPONSE_MS_MAX = 100;

interface Renewal {
  readonly leaseId: bigint | undefined;
  readonly sentMs: number;
}

interface Stream {
  readonly isOnOwnThread: boolean;
  /** Oldest first, which is the order of the responses. */
  readonly renewals: (Renewal & { readonly arrivedMs: number })[];
  /** How many of `renewals` have a response. Removing each from a long array would take quadratic time. */
  responses: number;
}

export class WaitingRenewals {
  readonly #clock: Clock;
  readonly #streams = new Map<number, Stream>();
  /** The last delayed response for each lease, until its TTL has passed. */
  readonly #delayed = new Map<bigint, { readonly delayMs: number; readonly untilMs: number }>();
  /** The size of `#delayed` after its last pruning. */
  #prunedSize = 0;
  #queriedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Begins to track a keep-alive stream. The other methods ignore other streams. */
  open(streamId: number, peer: Peer | undefined): void {
    this.#streams.set(streamId, { isOnOwnThread: isOnOwnThread(peer), renewals: [], responses: 0 });
  }

  /** Returns whether the renewal must be published at once, because its client may block the host next. */
  onRequest(streamId: number, request: Uint8Array): boolean {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return false;
    const arrivedMs = this.#clock.nowMs();
    const sentMs = stream.isOnOwnThread ? arrivedMs : this.#queriedMs;
    stream.renewals.push({ leaseId: readLeaseId(request), sentMs, arrivedMs });
    return stream.isOnOwnThread;
  }

  onResponse(streamId: number, response: Uint8Array): void {
    const stream = this.#streams.get(streamId);
    const renewal = stream?.renewals[stream.responses];
    if (stream === undefined || renewal === undefined) return;
    stream.responses += 1;
    if (2 * stream.responses >= stream.renewals.length) {
      stream.renewals.splice(0, stream.responses);
      stream.responses = 0;
    }
    const nowMs = this.#clock.nowMs();
    const delayMs = nowMs - renewal.arrivedMs;
    if (stream.isOnOwnThread || delayMs <= RESPONSE_MS_MAX) return;
    const { ID, TTL } = decode('etcdserverpb.LeaseKeepAliveResponse', response);
    this.#delayed.set(ID, { delayMs, untilMs: nowMs + Number(TTL) * 1_000 });
    if (this.#delayed.size > 2 * this.#prunedSize) this.#prune();
  }

  close(streamId: number): void {
    if (this.#streams.size > 0) this.#streams.delete(streamId);
  }

  closeAll(): void {
    this.#streams.clear();
  }

  /** Returns the waiting renewals. The host must have read its sockets since the query arrived at `queriedMs`. */
  list(queriedMs: number): Renewal[] {
    this.#queriedMs = queriedMs;
    this.#prune();
    const waiting = [...this.#streams.values()].flatMap(({ renewals, responses }) => renewals.slice(responses));
    const delayed = [...this.#delayed].map(([leaseId, { delayMs }]) => ({ leaseId, sentMs: queriedMs - delayMs }));
    return [...waiting, ...delayed];
  }

  #prune(): void {
    const nowMs = this.#clock.nowMs();
    for (const [id, { untilMs }] of this.#delayed) if (untilMs <= nowMs) this.#delayed.delete(id);
    this.#prunedSize = this.#delayed.size;
  }
}

/** Returns the lease of a LeaseKeepAliveRequest; undefined for an invalid request, which the member rejects. */
export function readLeaseId(request: Uint8Array): bigint | undefined {
  try {
    return decode('etcdserverpb.LeaseKeepAliveRequest', request).ID;
  } catch (error) {
    if (error instanceof ProtoError) return undefined;
    throw error;
  }
}
