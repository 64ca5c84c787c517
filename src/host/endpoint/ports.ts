/**
 * Chooses free ports, so that a server that is down for a while finds its port free when it returns.
 *
 * Two things could take the port meanwhile. Outgoing connections cannot, because ports are chosen below their range.
 * Other clusters, such as those of parallel tests, skip ports that are reserved.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { toListenOptions } from '../../runtime/listen-options.js';
import { type PortReservation, reservePort } from '../../runtime/port-reservation.js';
import { checkWildcardPort } from './wildcard-ports.js';

const CHOSEN_PORTS = { from: 10_240, to: 32_768 } as const;
/** Windows reports a ban on UDP like an excluded port. */
const RESERVE_ATTEMPTS_MAX = 100;

/** Reserves a random port. Resolves with undefined where UDP is forbidden. */
export async function reserveAnyPort(): Promise<PortReservation | undefined> {
  for (let attempt = 0; attempt < RESERVE_ATTEMPTS_MAX; attempt += 1) {
    const reservation = await reservePort(randomPort());
    if (reservation?.isBound === true) return reservation;
    if (reservation !== undefined) return void reservation.release();
  }
  return undefined;
}

/** Returns a port that outgoing connections do not use. It may be reserved or in use. */
export function randomPort(): number {
  return randomInt(CHOSEN_PORTS.from, CHOSEN_PORTS.to);
}

/**
 * Reserves `port`, calls `listen`, and resolves with the reservation. Rejects with the error of `listen`, or with the
 * code EADDRINUSE if the port is reserved already.
 */
export async function listenUnlessReserved(port: number, listen: () => Promise<void>): Promise<PortReservation> {
  const reservation = await reservePort(port);
  if (reservation === undefined) throw Object.assign(new Error(`port ${port} is reserved`), { code: 'EADDRINUSE' });
  try {
    await listen();
    return reservation;
  } catch (error) {
    reservation.release();
    throw error;
  }
}

/** Free ports of 127.0.0.1, for servers that must be told where to listen. They stay reserved until the process ends. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add((await reserveFreePort()).port);
  return [...ports];
}

/** Reserves a random port of 127.0.0.1 on which no server listens. */
export async function reserveFreePort(): Promise<PortReservation> {
  for (;;) {
    const port = randomPort();
    const reservation = await listenUnlessReserved(port, () => listenAndClose(port)).catch(() => undefined);
    if (reservation !== undefined) return reservation;
  }
}

async function listenAndClose(port: number): Promise<void> {
  await checkWildcardPort('127.0.0.1', port);
  const server = createServer().listen(toListenOptions('127.0.0.1', port));
  await once(server, 'listening');
  await once(server.close(), 'close');
}
