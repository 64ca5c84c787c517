/** An HTTP/2 server whose handling of each stream is given by the test. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { frameMessage } from '../../src/client/grpc/framing.js';

export type Handler = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

/** Returns the port of a server that handles the n-th stream with the n-th handler, and later ones with `succeed`. */
export async function serve(t: TestContext, ...handlers: Handler[]): Promise<number> {
  const server = createServer().on('stream', (stream, headers) => {
    stream.on('error', () => {}).resume();
    (handlers.shift() ?? succeed)(stream, headers);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Returns a handler that sends `messages` and the status OK. */
export function respondWith(...messages: Uint8Array[]): Handler {
  return stream => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(Buffer.concat(messages.map(frameMessage)));
  };
}

export const succeed = respondWith(new Uint8Array(0));
