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

/** Whether `port` is known not to be reserved. */
export async function isPortFree(port: number): Promise<boolean> {
  const reservation = await reservePort(port);
  reservation?.release();
  return reservation?.isBound === true;
}

/** Reserves a random port. Resolves with undefined where UDP is forbidden. */
export async function reserveAnyPort(): Promise<PortReservation | undefined> {
  for (let attempt = 0; attempt < RESERVE_ATTEMPTS_MAX; attempt += 1) {
    const reservation = await reservePort(randomInt(CHOSEN_PORTS.from, CHOSEN_PORTS.to));
    if (reservation?.isBound === true) return reservation;
    if (reservation !== undefined) return void reservation.release();
  }
  return undefined;
}

/**
 * Reserves a random port and calls `listen` with it. Resolves with the reservation, or with undefined if the port was
 * reserved already or `listen` rejected.
 */
export async function tryRandomPort(listen: (port: number) => Promise<void>): Promise<PortReservation | undefined> {
  const reservation = await reservePort(randomInt(CHOSEN_PORTS.from, CHOSEN_PORTS.to));
  if (reservation === undefined) return undefined;
  try {
    await listen(reservation.port);
    return reservation;
  } catch {
    reservation.release();
    return undefined;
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
    const reservation = await tryRandomPort(listenAndClose);
    if (reservation !== undefined) return reservation;
  }
}

async function listenAndClose(port: number): Promise<void> {
  await checkWildcardPort('127.0.0.1', port);
  const server = createServer().listen(toListenOptions('127.0.0.1', port));
  await once(server, 'listening');
  await once(server.close(), 'close');
}
