/** One LeaseKeepAlive stream. It pairs each response with the oldest open request for the same lease. */
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { Channel, ClientStream, EtcdError } from '../channel.js';

/** The response to a renewal. */
export interface Renewal {
  readonly id: bigint;
  /** 0 or less if the server does not have the lease. */
  readonly ttlSeconds: number;
  /** Undefined if the server has sent the response without a request. */
  readonly requestedAtMs: number | undefined;
}

interface RenewalListener {
  response(renewal: Renewal): void;
  end(error: EtcdError | undefined): void;
}

export class RenewalStream {
  readonly #stream: ClientStream;
  /** When the requests without a response were sent, oldest first. */
  readonly #requests = new Map<bigint, number[]>();

  constructor(channel: Channel, failover: boolean, listener: RenewalListener) {
    this.#stream = channel.stream(
      Method.LeaseKeepAlive,
      { message: bytes => listener.response(this.#read(bytes)), end: error => listener.end(error) },
      { requireLeader: true, failover, hints: { renewsPromptly: true } },
    );
  }

  /** True if a request has no response yet. */
  get isWaiting(): boolean {
    return this.#requests.size > 0;
  }

  /** True if a new stream would go to the same server. */
  get isCurrent(): boolean {
    return this.#stream.isCurrent !== false;
  }

  renew(id: bigint, nowMs: number): void {
    this.#requests.set(id, [...(this.#requests.get(id) ?? []), nowMs]);
    this.#stream.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID: id }));
  }

  /** Takes a lease off the stream. The response is that for an unknown lease with the id 0. */
  release(id: bigint): void {
    this.#stream.send(encode('kvorumpb.LeaseKeepAliveRequest', { released: id }));
  }

  cancel(): void {
    this.#stream.cancel();
  }

  #read(bytes: Uint8Array): Renewal {
    const { ID: id, TTL: ttl } = decode('etcdserverpb.LeaseKeepAliveResponse', bytes);
    const requests = this.#requests.get(id);
    const requestedAtMs = requests?.shift();
    if (requests?.length === 0) this.#requests.delete(id);
    return { id, ttlSeconds: Number(ttl), requestedAtMs };
  }
}
