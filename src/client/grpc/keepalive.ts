/** Detects a server that has stopped responding, with HTTP/2 pings. Servers reject pings on an idle connection. */
import type { ClientHttp2Session } from 'node:http2';
import type { Clock, Timer } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';

/** etcd rejects intervals below 5 s by default. */
export const PING_INTERVAL_MS = 10_000;
const PING_TIMEOUT_MS = 5_000;

export class Keepalive {
  readonly #clock: Clock;
  readonly #session: ClientHttp2Session;
  readonly #intervalMs: number;
  readonly #onTimeout: () => void;
  #timer: Timer | undefined;
  #hasCalls = false;
  /** True if the interval has elapsed while no call was open. */
  #isDue = false;

  constructor(clock: Clock, session: ClientHttp2Session, intervalMs: number, onTimeout: () => void) {
    this.#clock = clock;
    this.#session = session;
    this.#intervalMs = intervalMs;
    this.#onTimeout = onTimeout;
    this.#schedule();
  }

  setHasCalls(hasCalls: boolean): void {
    this.#hasCalls = hasCalls;
    if (this.#isDue) this.#ping();
  }

  stop(): void {
    this.#timer?.close();
    this.#timer = undefined;
  }

  get #bytesRead(): number {
    return this.#session.destroyed ? 0 : this.#session.socket.bytesRead;
  }

  #schedule(): void {
    this.#timer = this.#clock.setTimeout(() => this.#ping(), this.#intervalMs).unref();
  }

  #ping(): void {
    this.#isDue = !this.#hasCalls;
    if (this.#isDue || this.#session.destroyed) return;
    keepNodeTicksRunning();
    let bytesRead = this.#bytesRead;
    const expire = (): void => {
      if (this.#timer !== timer) return;
      if (this.#bytesRead === bytesRead) return this.#onTimeout();
      // On a slow link, the response waits behind the data of other calls.
      bytesRead = this.#bytesRead;
      timer.refresh();
    };
    // If this process was blocked, the response may be waiting in the socket, which is read before an immediate.
    const timer = this.#clock.setTimeout(() => this.#clock.setImmediate(expire), PING_TIMEOUT_MS).unref();
    this.#timer = timer;
    const onResponse = (error: Error | null): void => {
      if (this.#timer !== timer || error !== null) return;
      timer.close();
      this.#schedule();
    };
    // After a GOAWAY the remaining calls go on, but Node sends no more pings. A SETTINGS frame is acknowledged too.
    if (this.#session.closed) this.#session.settings({ enablePush: false }, onResponse);
    else this.#session.ping(onResponse);
  }
}
