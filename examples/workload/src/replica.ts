/** One replica of the HTTP API: `GET /flags/NAME`, `PUT /flags/NAME` with the body `on` or `off`, and `GET /metrics`. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { type ConnectOptions, connect } from 'kvorum/client';
import { Histogram, register } from 'prom-client';
import { Flags, parseFlagState } from '@/flags';

export interface ReplicaOptions extends ConnectOptions {
  /** The prefix of all keys of the service. */
  readonly prefix: string;
}

export interface Replica {
  readonly port: number;
  close(): Promise<void>;
}

type Reply = readonly [status: number, body?: string, type?: string];

const durations = new Histogram({
  name: 'flags_request_duration_seconds',
  help: 'Duration of HTTP requests.',
  labelNames: ['method', 'status'],
  buckets: [0.0001, 0.001, 0.005, 0.025, 0.1, 0.5, 2.5],
});

export async function startReplica({ prefix, ...connection }: ReplicaOptions, port = 0): Promise<Replica> {
  const client = connect({ name: 'flags', ...connection }).namespace(prefix);
  try {
    const flags = await Flags.open(client);
    const server = createServer(async (request, response) => {
      const observe = durations.startTimer({ method: request.method });
      const [status, body, type] = await route(flags, request).catch((error): Reply => [503, String(error)]);
      response.writeHead(status, { 'content-type': type ?? 'text/plain' }).end(body);
      observe({ status });
    });
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return {
      port: (server.address() as AddressInfo).port,
      async close() {
        server.close().closeAllConnections();
        client.close();
        await once(server, 'close');
      },
    };
  } catch (error) {
    client.close();
    throw error;
  }
}

async function route(flags: Flags, request: IncomingMessage): Promise<Reply> {
  if (request.url === '/metrics') return [200, await register.metrics(), register.contentType];
  const name = /^\/flags\/([\w.-]+)$/.exec(request.url ?? '')?.[1];
  if (name === undefined) return [404, 'not found'];
  if (request.method === 'GET') return [200, flags.get(name)];
  if (request.method !== 'PUT') return [405, 'the method must be GET or PUT'];
  const state = parseFlagState(await text(request));
  if (state === undefined) return [400, 'the body must be on or off'];
  await flags.set(name, state);
  return [204];
}
