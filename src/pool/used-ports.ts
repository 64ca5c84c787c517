/**
 * Keeps the ports of earlier tests reserved. A leaked client reconnects to its port for as long as its process runs, so
 * no cluster may choose that port again, in this process or in the pool of another test package.
 */

import { openFilesMax } from '../host/config/connection-limits.js';
import { type PortReservation, reservePort } from '../runtime/port-reservation.js';
import { portOf } from '../testing/core/options.js';

/** Enough for 1,000 tests with three members. Each reservation takes a file descriptor, and one of 22,000 ports. */
const RESERVATIONS_MAX = 3_000;

export class UsedPorts {
  /** Leaves seven eighths of the file descriptors to the clusters. */
  readonly #max = Math.min(RESERVATIONS_MAX, openFilesMax() / 8);
  /** Oldest first. */
  readonly #reservations = new Map<number, Promise<PortReservation | undefined>>();

  /** Reserves the ports of `urls`, and releases the oldest ones beyond the limit. */
  add(urls: readonly string[]): void {
    for (const port of urls.map(portOf)) {
      if (!this.#reservations.has(port)) this.#reservations.set(port, reservePort(port));
    }
    for (const [port, reserved] of this.#reservations) {
      if (this.#reservations.size <= this.#max) break;
      this.#reservations.delete(port);
      void reserved.then(reservation => reservation?.release());
    }
  }
}
