/**
 * The faults of one proxy, and the connections to which they apply. Sockets (relay.ts), in-process clients (channel.ts)
 * and the simulator share it.
 *
 *     client --> toServer: held while cut --> member
 *     client <-- toClient: held while cut, and delayed <-- member
 *
 * Invariant: as in TCP, a direction delivers in order and loses nothing, unless its connection is reset.
 */

import { StartError } from '../../base/start-error.js';
import type { Clock, Timer } from '../../runtime/clock.js';
import { describeType } from '../../runtime/value-rules.js';
import type { CallProxy } from '../grpc/call.js';

const PROXY_NAME = /^[\w.-]{1,64}$/;

const DELAY_MS_MAX = 60_000;

/** The number of held bytes from which the sender of a direction has to wait, unless they are only delayed. */
const HELD_BYTES_MAX = 1024 * 1024;
/**
 * The bytes that all connections of a proxy may have in flight during a delay. At most this much passes per delay, so
 * it exceeds the HTTP/2 windows of clients, which reach 16 MiB.
 */
const DELAYED_BYTES_MAX = 64 * 1024 * 1024;
/** The memory for a held item besides its bytes. */
const ITEM_BYTES = 256;

/** Throws StartError unless `name` can name a proxy. */
export function checkProxyName(name: unknown): void {
  if (typeof name === 'string' && PROXY_NAME.test(name)) return;
  const expected = "1 to 64 letters, digits, dots, dashes or underscores, as in proxy('worker-1')";
  const given = typeof name === 'string' ? JSON.stringify(name) : describeType(name);
  throw new StartError('KVORUM_INVALID_ARGUMENT', `the name of a proxy must be ${expected}, not ${given}`);
}

/** A connection through a proxy. */
export interface LinkConnection {
  readonly toServer: Direction;
  readonly toClient: Direction;
  /** The bytes that have left `toClient` and wait for the client to read them. */
  readonly unreadBytes?: number;
  /** Breaks the connection at both ends, and discards what it holds. */
  reset(): void;
}

export class ProxyLink implements CallProxy {
  readonly name: string;
  readonly clock: Clock;
  /** A connection adds itself, and removes itself when it is closed. */
  readonly connections = new Set<LinkConnection>();
  /** The proxy's URL for each member. Empty in a simulation. */
  readonly clientUrls = new Map<bigint, string>();
  resets = 0;
  isClosed = false;
  #isCut = false;
  #delayMs = 0;
  /** `passedMs` at the last change of the faults. */
  #passedBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, clock: Clock) {
    this.name = name;
    this.clock = clock;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  get hasFault(): boolean {
    return this.#isCut || this.#delayMs > 0;
  }

  get passedMs(): number {
    return this.#isCut ? this.#passedBeforeMs : Math.max(this.#passedBeforeMs, this.clock.nowMs() - this.#delayMs);
  }

  /** Whether the connections together have as many bytes on the way to their clients as a delay may hold. */
  get isSaturated(): boolean {
    let bytes = 0;
    for (const { toClient, unreadBytes = 0 } of this.connections) bytes += toClient.heldBytes + unreadBytes;
    return bytes >= DELAYED_BYTES_MAX;
  }

  cut(): void {
    this.#passedBeforeMs = this.passedMs;
    this.#isCut = true;
  }

  delay(delayMs: number): void {
    if (typeof delayMs !== 'number' || !(delayMs >= 0 && delayMs <= DELAY_MS_MAX)) {
      const given = typeof delayMs === 'number' ? delayMs : describeType(delayMs);
      throw new StartError(
        'KVORUM_INVALID_ARGUMENT',
        `the delay must be from 0 to ${DELAY_MS_MAX} milliseconds, as in delay(200), not ${given}`,
      );
    }
    this.#passedBeforeMs = this.passedMs;
    this.#delayMs = delayMs;
    this.#flush();
  }

  heal(): void {
    this.#isCut = false;
    this.delay(0);
  }

  reset(): void {
    this.resets += 1;
    for (const connection of [...this.connections]) connection.reset();
  }

  #flush(): void {
    for (const { toServer, toClient } of [...this.connections]) {
      toServer.flush();
      toClient.flush();
    }
  }
}

/** Data or an event that waits in a direction. */
export interface HeldItem {
  readonly deliver: () => void;
  readonly bytes: number;
  readonly sentMs: number;
}

/** One direction of a connection: a queue that passes its items on when the link's faults allow it. */
export class Direction {
  readonly #link: ProxyLink;
  readonly #isDelayed: boolean;
  readonly #onDrain: () => void;
  /** Oldest first. */
  readonly #held = new Set<HeldItem>();
  #heldBytes = 0;
  #timer: Timer | undefined;
  #isFlushing = false;

  /** `onDrain` is called when items have left the queue, so that it may no longer be full. */
  constructor(link: ProxyLink, receiver: 'server' | 'client', onDrain: () => void = () => undefined) {
    this.#link = link;
    this.#isDelayed = receiver === 'client';
    this.#onDrain = onDrain;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Whether the sender has to wait for `onDrain`. Every direction may hold some bytes, so none starves. */
  get isFull(): boolean {
    if (this.#heldBytes < HELD_BYTES_MAX) return false;
    return this.#link.isCut || this.#delayMs === 0 || this.#link.isSaturated;
  }

  /** Whether `send` would deliver immediately. */
  get isClear(): boolean {
    return this.#held.size === 0 && !this.#link.isCut && this.#delayMs === 0;
  }

  /** Calls `deliver` now, or later in its order. Returns the item if it is held. */
  send(deliver: () => void, bytes = 0): HeldItem | undefined {
    if (this.isClear) return void deliver();
    const item = { deliver, bytes: bytes + ITEM_BYTES, sentMs: this.#link.clock.nowMs() };
    this.#held.add(item);
    this.#heldBytes += item.bytes;
    if (this.#held.size === 1 && !this.#link.isCut) this.#flushAfter(this.#delayMs);
    return item;
  }

  /** Discards an item unless it has been delivered. */
  withdraw(item: HeldItem): void {
    if (this.#held.delete(item)) this.#heldBytes -= item.bytes;
  }

  /** Discards all items. */
  clear(): void {
    this.#held.clear();
    this.#heldBytes = 0;
    this.#timer?.close();
  }

  /** Delivers the items that are due. */
  flush(): void {
    if (this.#isFlushing || this.#held.size === 0) return;
    this.#isFlushing = true;
    this.#timer?.close();
    try {
      for (const item of this.#held) {
        if (this.#link.isCut) break;
        const leftMs = item.sentMs + this.#delayMs - this.#link.clock.nowMs();
        if (leftMs > 0) {
          this.#flushAfter(leftMs);
          break;
        }
        this.withdraw(item);
        item.deliver();
      }
    } finally {
      this.#isFlushing = false;
    }
    this.#onDrain();
  }

  get #delayMs(): number {
    return this.#isDelayed ? this.#link.delayMs : 0;
  }

  #flushAfter(delayMs: number): void {
    this.#timer?.close();
    // The client that waits keeps the process alive.
    this.#timer = this.#link.clock.setTimeout(() => this.flush(), Math.ceil(delayMs)).unref();
  }
}
