/**
 * Finds the renewals that were sent but have not reached the leader's lessor, because the host or a member is busy.
 * Every renewal passes a host, which knows the ones without a response (host/member/waiting-renewals.ts).
 *
 *     leader ─> its host:        "which renewals wait at these members?"   the host first reads its sockets
 *     leader ─> remote hosts:    the same, for their own member            a bridge responds, not the member
 *
 * No member is asked, so a busy follower delays no expiry. Renewals behind a cut link or at a paused member are left
 * out, as are those of a remote host that does not respond in time.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import type { HostLink } from '../host-link.js';
import type { PeerLinks } from '../peer-links.js';
import type { PeerCalls } from '../pending/peer-calls.js';

/** A silent peer delays each expiry by this long, until it counts as disconnected. */
const REMOTE_CALL = { anyRole: true, timeoutMs: 300 } as const;

interface RenewalQueryContext {
  readonly host: HostLink;
  readonly peers: PeerLinks;
  readonly calls: PeerCalls;
}

/** The result of a query. Its times are on the lessor's clock. */
interface QueryResult {
  /** Every renewal that was sent until this time has reached the lessor, or is in `sentMs`. */
  readonly untilMs: number;
  /** By lease: the earliest time at which a waiting renewal may have been sent. */
  readonly sentMs: ReadonlyMap<bigint, number>;
}

export class RenewalQuery {
  readonly #context: RenewalQueryContext;
  #result: QueryResult | undefined;

  constructor(context: RenewalQueryContext) {
    this.#context = context;
  }

  /** Sends a query. A host that finds several in its ring responds to the last one. */
  send(lessorMs: number): void {
    const { host, peers } = this.#context;
    const query = { until_ms: BigInt(Math.floor(lessorMs)), positions: peers.listUncutPositions() };
    host.queryRenewals(encode('kvorumpb.RenewalQuery', query));
  }

  /** Handles the response of this member's host. */
  onHostResponse(payload: Uint8Array, nowMs: number): void {
    const { peers, calls } = this.#context;
    const response = decode('kvorumpb.WaitingRenewals', payload);
    const untilMs = Number(response.until_ms);
    const sentMs = new Map<bigint, number>();
    const remotePeers = peers.listConnectedRemotePeers();
    let missing = 1 + remotePeers.length;
    const count = (): void => {
      missing -= 1;
      if (missing === 0) this.#result = { untilMs, sentMs };
    };
    const add = ({ ids, ages_ms }: Message<'kvorumpb.WaitingRenewals'>): void => {
      ids.forEach((id, at) => {
        sentMs.set(id, Math.min(sentMs.get(id) ?? untilMs, untilMs - Number(ages_ms[at] ?? 0n)));
      });
      count();
    };
    const onResponse = (reply: Uint8Array): void => add(decode('kvorumpb.WaitingRenewals', reply));
    const caller = { onResponse, onError: count, onLost: count };
    for (const id of remotePeers) calls.call(id, Method.LeaseLeases, EMPTY_BYTES, caller, nowMs, REMOTE_CALL);
    add(response);
  }

  /** Returns the result of the query that has completed since the last call, if any. */
  takeResult(): QueryResult | undefined {
    const result = this.#result;
    this.#result = undefined;
    return result;
  }
}
