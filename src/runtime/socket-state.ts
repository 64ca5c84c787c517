/** Tells which side has closed a socket. */
import type { Socket } from 'node:net';

/** Returns whether this process has destroyed a socket. The peer's FIN would end the reading, and its RST is an error. */
export function isDestroyedHere(socket: Socket): boolean {
  return socket.destroyed && !socket.readableEnded && socket.errored === null;
}
