/** The path between one client and one member, with its faults. Like TCP, it keeps the order of each connection. */
import type { Channel } from '../../../src/client/channel.js';
import type { Clock } from '../../../src/runtime/clock.js';

const NORMAL_DELAY_MS = 0.5;

/** Returns the channel that serves a call with the auth token `token`. */
export type Server = (token: string) => Channel;

/** A connection, as the faults of its link see it. */
export interface LinkConnection {
  /** Discards all further responses. */
  dropResponses(): void;
  /** Closes both ends. Requests that are in flight still arrive. */
  reset(): void;
  goAway(): void;
}

export class Link {
  readonly clock: Clock;
  server: Server;
  readonly connections = new Set<LinkConnection>();
  /** The time in one direction. */
  delayMs = NORMAL_DELAY_MS;
  refuses = false;
  isFrozen = false;
  /** The pipes that wait for the end of a freeze. */
  readonly stalled = new Set<Pipe>();

  constructor(clock: Clock, server: Server) {
    this.clock = clock;
    this.server = server;
  }

  /** Ends all faults. Each stalled pipe continues after its own `retransmitMs()`, as TCP's timers differ. */
  heal(retransmitMs: () => number): void {
    this.delayMs = NORMAL_DELAY_MS;
    this.refuses = false;
    this.isFrozen = false;
    for (const pipe of this.stalled) this.clock.setTimeout(() => pipe.flush(), retransmitMs());
    this.stalled.clear();
  }
}

/** One direction of a connection. */
export class Pipe {
  readonly #link: Link;
  readonly #queue: { readonly dueMs: number; readonly deliver: () => void }[] = [];

  constructor(link: Link) {
    this.#link = link;
  }

  send(deliver: () => void): void {
    const { clock, delayMs } = this.#link;
    if (this.#queue.push({ dueMs: clock.nowMs() + delayMs, deliver }) === 1)
      clock.setTimeout(() => this.flush(), delayMs);
  }

  /** Delivers the items that are due. One timer or `Link.stalled` refers to a pipe that has items. */
  flush(): void {
    const { clock, isFrozen, stalled } = this.#link;
    if (isFrozen) return void stalled.add(this);
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      const leftMs = next.dueMs - clock.nowMs();
      if (leftMs > 1e-6) return void clock.setTimeout(() => this.flush(), leftMs);
      next.deliver();
      this.#queue.shift();
    }
  }
}
