/**
 * Numbers for an endpoint's HTTP/2 connections, by which members share their time for reads (transport/envelope.ts).
 *
 *     connection opens ──> take ──> its reads carry the number ──> connection closes ──> release
 *     the client stops reading ──> pause(source, true) ──> it reads again or disconnects ──> pause(source, false)
 *
 * If no number is free, connections share hashed numbers. Those are never paused, because that would pause other
 * connections too; HTTP/2's other limits still apply. HTTP/1 and websockets have separate limits.
 *
 * Invariants: no two open connections have the same number, except for hashes. A free number is not paused.
 */
import { SOURCES_HASHED, SOURCES_MAX } from '../../transport/envelope.js';
import type { ConnectionSources } from '../grpc/server.js';

export class Sources implements ConnectionSources {
  /** The number that has been free for longest comes first. */
  readonly #free = Array.from({ length: SOURCES_MAX - SOURCES_HASHED }, (_, at) => SOURCES_HASHED + at);
  readonly #paused = new Set<number>();
  readonly #pause: (source: number, isPaused: boolean) => void;

  /** `pause` tells the member to pause a source or to resume it. */
  constructor(pause: (source: number, isPaused: boolean) => void) {
    this.#pause = pause;
  }

  take(): number | undefined {
    return this.#free.shift();
  }

  release(source: number): void {
    this.setBackpressure(source, false);
    this.#free.push(source);
  }

  setBackpressure(source: number, isBackpressured: boolean): void {
    if (this.#paused.has(source) === isBackpressured) return;
    if (isBackpressured) this.#paused.add(source);
    else this.#paused.delete(source);
    this.#pause(source, isBackpressured);
  }
}
