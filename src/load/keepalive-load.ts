/**
 * Keep-alive load: renews existing leases round-robin over long-lived streams, as clients do.
 *
 * Each lease has at most one keep-alive in flight, so responses are matched by lease id and may arrive in any order. A
 * response without a TTL means that the lease has expired, and counts as an error.
 */

import { ProtoReader } from '../base/proto.js';
import { GrpcCode } from '../wire/errors.js';
import type { ConnectionContext } from './connection-set.js';
import type { Driver, Load } from './driver.js';
import type { ClusterAccess } from './route.js';
import { type Sender, Senders } from './senders.js';
import { StreamConnection } from './stream-connection.js';

/** The lease ids that are varints of four bytes, which gives all requests the same length. */
export const LEASE_IDS = { min: 2 ** 21, max: 2 ** 28 - 1 } as const;

interface KeepaliveShape {
  /** The leases have consecutive ids within {@link LEASE_IDS}. There must be one for each request in flight. */
  readonly firstId: number;
  readonly leases: number;
  readonly connections: number;
  /** The number of streams over all connections. */
  readonly streams: number;
}

const Tag = { RequestId: 0x08, Id: 0x10, Ttl: 0x18 } as const;

/** Opens the streams of a keep-alive load. */
export function openKeepaliveLoad(driver: Driver, access: ClusterAccess, shape: KeepaliveShape): Promise<Load> {
  const leases = new Leases(shape);
  const streams = Math.ceil(shape.streams / shape.connections);
  return Senders.open(
    driver,
    access,
    shape.connections,
    (context, refill) => new KeepaliveConnection(context, refill, driver, leases, streams),
  );
}

/** Hands out the leases that have no keep-alive in flight. */
class Leases {
  readonly #firstId: number;
  readonly #isBusy: Uint8Array;
  #next = 0;

  constructor({ firstId, leases }: KeepaliveShape) {
    this.#firstId = firstId;
    this.#isBusy = new Uint8Array(leases);
  }

  take(): number {
    do this.#next = (this.#next + 1) % this.#isBusy.length;
    while (this.#isBusy[this.#next] === 1);
    this.#isBusy[this.#next] = 1;
    return this.#firstId + this.#next;
  }

  release(id: number): void {
    this.#isBusy[id - this.#firstId] = 0;
  }
}

class KeepaliveConnection implements Sender {
  readonly callsMax = Infinity;
  readonly #connection: StreamConnection;
  readonly #driver: Driver;
  readonly #leases: Leases;
  readonly #streams: number;
  /** The start times of the keep-alives in flight, by lease id. */
  readonly #startsMs = new Map<number, number>();
  #nextStream = 0;

  constructor(
    context: ConnectionContext,
    refill: (nowMs: number) => void,
    driver: Driver,
    leases: Leases,
    streams: number,
  ) {
    this.#driver = driver;
    this.#leases = leases;
    this.#streams = streams;
    this.#connection = new StreamConnection({
      ...context,
      path: '/etcdserverpb.Lease/LeaseKeepAlive',
      onMessage: (_, bytes, start, end, nowMs) => {
        const { id, ttlSeconds } = readResponse(bytes, start, end);
        if (ttlSeconds > 0) this.#end(id, GrpcCode.Ok, '', nowMs);
        else this.#end(id, GrpcCode.NotFound, 'the lease has expired or was revoked', nowMs);
      },
      onReadEnd: refill,
      failed: (status, message) => {
        context.failed(status, message);
        for (const id of this.#startsMs.keys()) this.#end(id, status, message, performance.now());
      },
    });
  }

  get inFlight(): number {
    return this.#startsMs.size;
  }

  async ready(): Promise<void> {
    await this.#connection.ready();
    const problem = this.#connection.openStreams(this.#streams);
    if (problem === undefined) return;
    this.#driver.abort(new Error(problem));
    this.close();
    throw new Error(problem);
  }

  send(count: number, nowMs: number): void {
    for (let request = 0; request < count; request++) {
      const id = this.#leases.take();
      this.#startsMs.set(id, this.#driver.start(nowMs));
      const message = Uint8Array.of(Tag.RequestId, id | 0x80, (id >>> 7) | 0x80, (id >>> 14) | 0x80, id >>> 21);
      this.#connection.send(this.#nextStream++ % this.#streams, message);
    }
    this.#connection.flush();
  }

  fail(status: number, reason: string): void {
    this.#connection.fail(status, reason);
  }

  close(): void {
    this.#connection.close();
  }

  #end(id: number, status: number, message: string, nowMs: number): void {
    const startMs = this.#startsMs.get(id);
    if (startMs === undefined) return this.#driver.abort(new Error(`unexpected response for lease ${id}`));
    this.#startsMs.delete(id);
    this.#leases.release(id);
    this.#driver.end(startMs, status, message, nowMs);
  }
}

/** Decodes a LeaseKeepAliveResponse without its header. */
function readResponse(bytes: Buffer, start: number, end: number): { id: number; ttlSeconds: number } {
  const reader = new ProtoReader(bytes, start, end);
  let id = 0;
  let ttlSeconds = 0;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === Tag.Id) id = reader.int64();
    else if (tag === Tag.Ttl) ttlSeconds = reader.int64();
    else reader.skip(tag);
  }
  return { id, ttlSeconds };
}
