/** A TCP relay on loopback, with which a test decides what server is behind an endpoint and when it is reachable. */
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';

interface Relay {
  readonly endpoint: string;
  /** The number of connections that were passed on. */
  readonly connections: number;
  /** Closes all connections. New ones go to `endpoint`, or are closed if it is undefined. */
  switchTo(endpoint: string | undefined): void;
  /** Leaves the open connections where they are, as a load balancer does. */
  sendNewConnectionsTo(endpoint: string): void;
  /** Discards what the server sends on the open connections. */
  dropResponses(): void;
}

/** Starts a relay to `endpoint`, which is closed when the test ends. It listens on `port`, or on a free one. */
export async function startRelay(t: TestContext, endpoint: string, port = 0): Promise<Relay> {
  let target: string | undefined = endpoint;
  let connections = 0;
  const pairs = new Map<Socket, Socket>();
  const server = createServer({ noDelay: true }, client => {
    if (target === undefined) return void client.destroy();
    connections += 1;
    const onward = createConnection({ host: '127.0.0.1', port: Number(target.split(':').at(-1)), noDelay: true });
    pairs.set(client, onward);
    const close = (): void => {
      pairs.delete(client);
      client.destroy();
      onward.destroy();
    };
    for (const socket of [client, onward]) socket.on('error', close).on('close', close);
    client.pipe(onward).pipe(client);
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const switchTo = (next: string | undefined): void => {
    target = next;
    for (const client of pairs.keys()) client.destroy();
  };
  t.after(() => {
    switchTo(undefined);
    server.close();
  });
  return {
    endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    get connections() {
      return connections;
    },
    switchTo,
    sendNewConnectionsTo: next => {
      target = next;
    },
    dropResponses: () => {
      for (const [client, onward] of pairs) onward.unpipe(client).resume();
    },
  };
}
