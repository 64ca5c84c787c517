/** Steps for what clients see on the network. These depend most on the runtime's sockets, TLS and HTTP. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect as connectSocket, createServer, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../../../support/wait.js';
import { CONNECT_TIMEOUT_MS, post, withCluster } from '../kvorum.js';

export const PROTOCOL_STEPS = {
  /** macOS and Windows would allow a second listener on 127.0.0.1. */
  async 'wildcard-port'() {
    const { startCluster } = await import('kvorum');
    const holder = createServer().listen(0, '0.0.0.0').unref();
    await once(holder, 'listening');
    const ports = [(holder.address() as AddressInfo).port];
    await assert.rejects(startCluster({ members: 1, ports }), { code: 'KVORUM_ADDRESS_IN_USE' });
    holder.close();
  },

  async grpc() {
    const { connect } = await import('kvorum');
    await withCluster({}, async ({ endpoints }) => {
      const client = connect({ endpoints, connectTimeoutMs: CONNECT_TIMEOUT_MS });
      const first = await client.put('first', '1');
      for (let round = 0; round < 20; round += 1) {
        await Promise.all(Array.from({ length: 50 }, (_, at) => client.put(`key/${round}/${at}`, 'x'.repeat(4_000))));
      }
      await client.put('large', 'y'.repeat(1_000_000));
      assert.equal((await client.get('large'))?.value.length, 1_000_000);
      await client.put('\ufeffé\ufffd', Uint8Array.of(0x1f, 0x8b));
      const binary = await client.get('\ufeffé\ufffd');
      assert.equal(structuredClone(binary)?.key, '\ufeffé\ufffd');
      assert.throws(() => binary?.value, { code: 'KVORUM_INVALID_UTF8' });
      for await (const _ of client.watch('first', { startRevision: first.revision })) break;
      client.close();

      const hashes = new Set<number>();
      for (const endpoint of endpoints) {
        // A linearizable read waits until the member has applied every write.
        await post(endpoint, '/v3/kv/range', { key: btoa('first') });
        hashes.add((await post<{ hash: number }>(endpoint, '/v3/maintenance/hashkv')).hash);
      }
      assert.equal(hashes.size, 1);
    });
  },

  /** Clients of the JSON API, such as Python's etcd3gw, parse each HTTP/1.1 chunk as one message. */
  async 'watch-chunks'() {
    await withCluster({}, async ({ endpoints }, client) => {
      const watch = { create_request: { key: btoa('k'), range_end: btoa('l'), start_revision: 2 } };
      const socket = postOnSocket(endpoints[0]!, '/v3/watch', watch);
      let received = '';
      socket.on('data', (text: string) => {
        received += text;
      });
      for (let round = 0; round < 10; round += 1) {
        await Promise.all(Array.from({ length: 20 }, (_, at) => delay(at).then(() => client.put(`k${at}`, 'v'))));
      }
      await client.put('k', 'last');
      await eventually(
        () => received,
        text => text.includes(btoa('last')),
      );
      socket.destroy();
      assert.ok(!received.includes('}\n{'), 'two messages share a chunk');
    });
  },

  /** Java's HttpClient and `curl --http2` offer this upgrade. */
  async 'h2c-upgrade'() {
    await withCluster({ members: 1 }, async ({ endpoints }) => {
      const headers = ['Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c', 'HTTP2-Settings: AAMAAABkAAQAAP__'];
      const socket = postOnSocket(endpoints[0]!, '/v3/kv/put', { key: btoa('a'), value: btoa('1') }, headers);
      const [response] = (await once(socket, 'data')) as [string];
      socket.destroy();
      assert.match(response, /^HTTP\/1\.1 200 /);
    });
  },

  async 'tls-users'() {
    const { connect } = await import('kvorum');
    await withCluster({ tls: true }, async ({ endpoints, tls }, { auth, user }) => {
      await user.add('root', 'secret');
      await user.grantRole('root', 'root');
      await auth.enable();
      const credentials = { tls: tls!, username: 'root', password: 'secret' };
      const client = connect({ endpoints, connectTimeoutMs: CONNECT_TIMEOUT_MS, ...credentials });
      await client.put('greeting', 'hello');
      client.close();
    });
  },

  async metrics() {
    await withCluster({}, async ({ endpoints }) => {
      const response = await fetch(`${endpoints[0]}/metrics`);
      assert.match(await response.text(), /^etcd_server_has_leader [01]$/m);
    });
  },
};

/** Sends an HTTP/1.1 request on a new socket, so that the caller sees the raw response. */
function postOnSocket(endpoint: string, path: string, message: object, headers: readonly string[] = []): Socket {
  const body = JSON.stringify(message);
  const head = [`POST ${path} HTTP/1.1`, 'Host: localhost', `Content-Length: ${body.length}`, ...headers];
  const socket = connectSocket(Number(new URL(endpoint).port), '127.0.0.1').setEncoding('utf8');
  socket.write(`${head.join('\r\n')}\r\n\r\n${body}`);
  return socket;
}
