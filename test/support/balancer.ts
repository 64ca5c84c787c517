/** A proxy that chooses the server for each gRPC call, as nginx and Envoy do. */
import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants, createServer, type Http2Session } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';

/** Starts a balancer for one test, and returns its URL. `choose` returns the URL of the server for a method's path. */
export async function startBalancer(t: TestContext, choose: (path: string) => string): Promise<string> {
  const sessions: Http2Session[] = [];
  const track = (session: Http2Session): void => void sessions.push(session.on('error', () => {}));
  const upstreams = new Map<string, ClientHttp2Session>();
  const server = createServer().on('session', track);
  server.on('stream', (down, headers) => {
    const url = choose(headers[':path'] as string);
    const session = upstreams.get(url) ?? connect(url);
    if (!upstreams.has(url)) track(session);
    upstreams.set(url, session);
    const up = session.request(headers);
    let trailers = {};
    for (const stream of [up, down]) stream.on('error', () => {});
    up.on('trailers', received => {
      trailers = received;
    });
    up.on('response', (received, flags) => {
      if (down.destroyed) return;
      if (flags & constants.NGHTTP2_FLAG_END_STREAM) return down.respond(received, { endStream: true });
      down.on('wantTrailers', () => down.sendTrailers(trailers)).respond(received, { waitForTrailers: true });
      up.pipe(down);
    });
    down.on('close', () => up.destroy()).pipe(up);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    for (const session of sessions) session.destroy();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
