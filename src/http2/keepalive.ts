/**
 * Keepalive pings in both directions: we ping idle connections, and we detect clients that ping too often.
 *
 *     ours:    idle for keepaliveIntervalMs -> ping -> nothing received for keepaliveTimeoutMs -> dead
 *     theirs:  a ping sooner than pingIntervalMsMin after the last one is a strike; more than two strikes are too many
 *
 * As in gRPC's servers, sending DATA or HEADERS clears the client's strikes, because clients ping right after receiving
 * data to estimate bandwidth.
 */
import type { Http2Limits } from './limits.js';

const STRIKES_MAX = 2;
/** Minimum ping interval for a client without active calls (gRPC's default). */
const IDLE_PING_INTERVAL_MS = 2 * 60 * 60 * 1_000;

export class Keepalive {
  /** The payload of our pings. */
  static readonly data = Uint8Array.of(0x6b, 0x76, 0x6f, 0x72, 0x75, 0x6d, 0x00, 0x02);

  readonly #limits: Http2Limits;
  #idleSinceMs: number;
  #pingedMs = -1;
  #strikes = 0;
  #lastPingMs = -1;
  #lastFramesSent = 0;

  /** Whether any bytes arrived since the last tick. */
  sawInput = false;

  constructor(limits: Http2Limits, nowMs: number) {
    this.#limits = limits;
    this.#idleSinceMs = nowMs;
  }

  /** Returns the action that is due on the connection, if any. */
  tick(nowMs: number): 'ping' | 'dead' | undefined {
    if (this.sawInput) {
      this.sawInput = false;
      this.#idleSinceMs = nowMs;
      this.#pingedMs = -1;
      return undefined;
    }
    const { keepaliveIntervalMs, keepaliveTimeoutMs } = this.#limits;
    if (keepaliveIntervalMs === 0) return undefined;
    if (this.#pingedMs !== -1) return nowMs - this.#pingedMs >= keepaliveTimeoutMs ? 'dead' : undefined;
    if (nowMs - this.#idleSinceMs < keepaliveIntervalMs) return undefined;
    this.#pingedMs = nowMs;
    return 'ping';
  }

  /** Records a client ping and returns whether it is allowed. `framesSent` counts our HEADERS and DATA frames. */
  mayPing(nowMs: number, hasStreams: boolean, framesSent: number): boolean {
    if (framesSent !== this.#lastFramesSent) {
      this.#lastFramesSent = framesSent;
      this.#strikes = 0;
      this.#lastPingMs = nowMs;
      return true;
    }
    const intervalMs = hasStreams ? this.#limits.pingIntervalMsMin : IDLE_PING_INTERVAL_MS;
    if (this.#lastPingMs !== -1 && nowMs - this.#lastPingMs < intervalMs) this.#strikes += 1;
    this.#lastPingMs = nowMs;
    return this.#strikes <= STRIKES_MAX;
  }
}
