/**
 * The readiness gate of a member, which decides whether its clients are served.
 *
 *     closed ──the member knows a leader, or has run for a while without one──> open ──its thread exits──> closed
 *
 * While the gate is closed, calls wait, and the endpoint listens so that no other process takes its port. etcd does not
 * serve before it is ready either. An early error would be final for etcd's clients: "no leader" ends a watch, and so
 * does a failed login when a watch reconnects.
 */
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';

export class ReadinessGate {
  #opened: Promise<void> | undefined;
  #open: () => void = () => undefined;
  #timer: Timer | undefined;

  constructor() {
    this.close();
  }

  /** Resolves when the gate opens; undefined if it is open. */
  get opened(): Promise<void> | undefined {
    return this.#opened;
  }

  /** Closes the gate. Calls that are already waiting continue to wait. */
  close(): void {
    this.#timer?.close();
    this.#opened ??= new Promise(resolve => {
      this.#open = resolve;
    });
  }

  open(): void {
    this.#timer?.close();
    this.#opened = undefined;
    this.#open();
  }

  /** Opens the gate after `delayMs`, unless it is opened or closed earlier. */
  openLater(delayMs: number): void {
    if (this.#opened !== undefined) this.#timer = realClock.setTimeout(() => this.open(), delayMs).unref();
  }
}
