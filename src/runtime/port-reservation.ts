/**
 * Reserves a TCP port while nothing listens on it. Clusters that choose a free port, in any process, skip reserved ones.
 *
 * A reservation is a UDP socket of 127.0.0.1 with the same number: every process sees it, it ends with its process, and
 * TCP clients are still refused.
 */
import { createSocket } from 'node:dgram';
import { platform } from './platform.js';

/** Does not keep the process alive. */
export interface PortReservation {
  readonly port: number;
  /** False where UDP is forbidden. Other processes then do not see the reservation. */
  readonly isBound: boolean;
  release(): void;
}

/** Whether an error of `bind` means that the system withholds the port, as Windows does with Hyper-V's ranges. */
export function isExcludedPort(error: unknown): boolean {
  return platform.excludesPortRanges && (error as NodeJS.ErrnoException).code === 'EACCES';
}

/** Reserves `port`. Resolves with undefined if it is reserved already or excluded; never rejects. */
export function reservePort(port: number): Promise<PortReservation | undefined> {
  return new Promise(resolve => {
    const socket = createSocket('udp4').unref();
    const reservation = { port, isBound: true, release: () => void socket.close() };
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // Where UDP is forbidden, ports are chosen without reservations.
      if (error.code !== 'EADDRINUSE' && !isExcludedPort(error)) return resolve({ ...reservation, isBound: false });
      reservation.release();
      resolve(undefined);
    });
    socket.bind({ address: '127.0.0.1', port, exclusive: true }, () => resolve(reservation));
  });
}

/** Whether `port` is known not to be reserved. */
export async function isPortFree(port: number): Promise<boolean> {
  const reservation = await reservePort(port);
  reservation?.release();
  return reservation?.isBound === true;
}
