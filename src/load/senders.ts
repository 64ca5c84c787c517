/** Distributes the requests in flight evenly over a set of connections. */

import { type ConnectionContext, ConnectionSet, type ReplaceableConnection } from './connection-set.js';
import type { Driver, Load } from './driver.js';
import type { ClusterAccess } from './route.js';

export interface Sender extends ReplaceableConnection {
  readonly inFlight: number;
  /** The server's limit on concurrent requests. */
  readonly callsMax: number;
  /** Starts `count` requests, or fewer if flow control blocks the others. */
  send(count: number, nowMs: number): void;
}

/** Creates a connection, which must call `refill` after each socket read. */
type SenderFactory = (context: ConnectionContext, refill: (nowMs: number) => void) => Sender;

/** The most connections that are opened for more than the driver's `minOutstanding` requests. */
const OPTIONAL_CONNECTIONS_MAX = 200;

export class Senders implements Load {
  readonly #driver: Driver;
  readonly #connectionSet: ConnectionSet<Sender>;
  #nextSlot = 0;

  private constructor(driver: Driver, access: ClusterAccess, create: SenderFactory) {
    this.#driver = driver;
    this.#connectionSet = new ConnectionSet({
      access,
      create: (context, slot) => create(context, nowMs => this.#fill(slot, nowMs)),
      unreachable: message => driver.rejectPending(message, performance.now()),
    });
  }

  /**
   * Opens `connections` connections: by default one per endpoint, or more if the server's stream limit requires it.
   * Rejects if the given number is too small for that limit and the driver's `minOutstanding`.
   */
  static async open(
    driver: Driver,
    access: ClusterAccess,
    connections: number | undefined,
    create: SenderFactory,
  ): Promise<Senders> {
    const senders = new Senders(driver, access, create);
    const connectionSet = senders.#connectionSet;
    const { outstanding, minOutstanding } = driver;
    await connectionSet.grow(Math.min(connections ?? access.endpoints.length, outstanding));
    const callsMax = Math.max(1, Math.min(...connectionSet.slots.map(sender => sender?.callsMax ?? Infinity)));
    const needed = Math.ceil(minOutstanding / callsMax);
    if (needed > connectionSet.slots.length && connections !== undefined) {
      connectionSet.close();
      throw new Error(
        `the server allows ${callsMax} calls on a connection: ${minOutstanding} need ${needed} connections`,
      );
    }
    const wanted = Math.min(Math.ceil(outstanding / callsMax), connections ?? OPTIONAL_CONNECTIONS_MAX);
    await connectionSet.grow(Math.max(needed, wanted));
    driver.outstanding = Math.min(outstanding, connectionSet.slots.length * callsMax);
    return senders;
  }

  get connections(): number {
    return this.#connectionSet.slots.length;
  }

  pump(nowMs: number): void {
    for (let left = this.connections; left > 0 && this.#driver.available(nowMs) > 0; left--) {
      this.#fill(this.#nextSlot++ % this.connections, nowMs);
    }
  }

  expire(status: number, message: string): void {
    for (const sender of this.#connectionSet.slots)
      if (sender !== undefined && sender.inFlight > 0) sender.fail(status, message);
  }

  close(): void {
    this.#connectionSet.close();
  }

  #fill(slot: number, nowMs: number): void {
    const sender = this.#connectionSet.slots[slot];
    if (sender === undefined) return;
    const [{ outstanding }, { connections }] = [this.#driver, this];
    const share = Math.floor(outstanding / connections) + (slot < outstanding % connections ? 1 : 0);
    const count = Math.min(this.#driver.available(nowMs), Math.min(share, sender.callsMax) - sender.inFlight);
    if (count > 0) sender.send(count, nowMs);
  }
}
