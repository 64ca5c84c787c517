/**
 * Carries a stream of server-sent events over a WebSocket. A browser opens at most six HTTP connections to a server for
 * all of its windows, so streams over HTTP would leave none for requests. WebSockets do not count.
 *
 * A page cannot read the response to a failed handshake, so an error in the request is sent as the event `refused`.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex, Writable } from 'node:stream';
import { createWebSocketStream, WebSocketServer } from 'ws';
import { toLabError } from './error.js';
import { formatEvent } from './event-stream.js';

/** The client sends no messages. */
const MESSAGE_BYTES_MAX = 128;

const server = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: MESSAGE_BYTES_MAX });

/** Completes the handshake, and calls `serve` with a signal that aborts when the client disconnects. */
export function serveWebSocket(
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  serve: (output: Writable, disconnected: AbortSignal) => Promise<void>,
): void {
  server.handleUpgrade(request, socket, head, connection => {
    const disconnected = new AbortController();
    connection.once('close', () => disconnected.abort());
    const output = createWebSocketStream(connection, { decodeStrings: false }).resume();
    output.on('error', () => undefined); // 'close' follows
    serve(output, disconnected.signal).catch((error: unknown) => {
      const { status, code, message } = toLabError(error);
      output.end(formatEvent('refused', { status, code, message }));
    });
  });
}
