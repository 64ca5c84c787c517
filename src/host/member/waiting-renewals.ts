/**
 * The lease renewals that the host has passed to one member, and to which that member has not responded. The leader
 * asks for them before it revokes a lease (renewal-queries.ts).
 *
 * A renewal has the earliest time at which its client may have sent it. A client on the host's thread has sent it just
 * now. The renewal of any other client may have waited in its socket since the last query, after which the host read
 * all sockets.
 */
import { ProtoError } from '../../base/proto.js';
import type { Clock } from '../../runtime/clock.js';
import { decode } from '../../wire/schema.js';
import type { Peer } from '../grpc/call.js';
import { isOnOwnThread } from './own-connections.js';

interface Renewal {
  readonly leaseId: bigint | undefined;
  readonly sentMs: number;
}

interface Stream {
  readonly isOnOwnThread: boolean;
  /** Oldest first, which is the order of the responses. */
  readonly renewals: Renewal[];
  /** How many of `renewals` have a response. Removing each from a long array would take quadratic time. */
  responses: number;
}

export class WaitingRenewals {
  readonly #clock: Clock;
  readonly #streams = new Map<number, Stream>();
  #queriedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Begins to track a keep-alive stream. The other methods ignore other streams. */
  open(streamId: number, peer: Peer | undefined): void {
    this.#streams.set(streamId, { isOnOwnThread: isOnOwnThread(peer), renewals: [], responses: 0 });
  }

  onRequest(streamId: number, request: Uint8Array): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) return;
    const sentMs = stream.isOnOwnThread ? this.#clock.nowMs() : this.#queriedMs;
    stream.renewals.push({ leaseId: readLeaseId(request), sentMs });
  }

  onResponse(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream === undefined || 2 * ++stream.responses < stream.renewals.length) return;
    stream.renewals.splice(0, stream.responses);
    stream.responses = 0;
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
    return [...this.#streams.values()].flatMap(({ renewals, responses }) => renewals.slice(responses));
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
