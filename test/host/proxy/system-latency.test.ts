/** Large transfers through a delayed proxy. The cluster and the sockets are real; the proxy's clock is virtual. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { EtcdClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/connect.js';
import { proxiedChannel } from '../../../src/host/proxy/channel.js';
import { ProxyLink } from '../../../src/host/proxy/link.js';
import { Relay } from '../../../src/host/proxy/relay.js';
import { VirtualTime } from '../../../src/simulator/time.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { startSharedCluster } from '../intercept/support.js';

const DELAY_MS = 1_000;
const VALUE_BYTES = 500_000;
/** A range stream sends them in several messages. */
const KEY_COUNT = 20;
const RANGE = { prefix: 'large/' };

const cluster = await startSharedCluster();
for (let key = 0; key < KEY_COUNT; key += 1) await cluster.client().put(`large/${key}`, Buffer.alloc(VALUE_BYTES));

const CLIENTS: Record<string, (t: TestContext, link: ProxyLink) => Promise<EtcdClient>> = {
  'in process': async (_t, link) => new EtcdClient(proxiedChannel(cluster.client().channel, link)),
  'over a socket': async (t, link) => {
    const memberPort = Number(new URL(cluster.endpoints[0] as string).port);
    const server = createServer(socket => void new Relay(link, socket, memberPort)).listen(0, '127.0.0.1');
    t.after(() => void server.close());
    await once(server, 'listening');
    return connect({ endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  },
};

async function countItems(items: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of items) if (++count === KEY_COUNT) break;
  return count;
}

const TRANSFERS: Record<string, (client: EtcdClient) => Promise<number>> = {
  range: async client => (await client.getAll(RANGE)).kvs.length,
  'range stream': client => countItems(client.stream(RANGE)),
  "watch's history": client => countItems(client.watch(RANGE, { startRevision: 1 })),
};

for (const [transport, createClient] of Object.entries(CLIENTS)) {
  for (const [name, transfer] of Object.entries(TRANSFERS)) {
    test(`${transport}: a ${name} of 10 MB arrives after one delay`, async t => {
      const time = new VirtualTime(1);
      const link = new ProxyLink('worker', time.clock);
      const client = await createClient(t, link);
      t.after(() => client.close());
      await client.status();
      link.delay(DELAY_MS);
      const received = transfer(client);
      // The virtual clock does not advance, so no byte reaches the client and no HTTP/2 window is replenished.
      const countHeld = (): number => [...link.connections][0]?.toClient.heldBytes ?? 0;
      await eventually(countHeld, bytes => bytes >= KEY_COUNT * VALUE_BYTES);
      assert.equal(time.dueMs, time.nowMs + DELAY_MS);
      time.nowMs += DELAY_MS;
      time.next();
      assert.equal(countHeld(), 0);
      // The last few bytes may still be on their way from the member.
      link.heal();
      assert.equal(await withDeadline(received, 'the transfer'), KEY_COUNT);
    });
  }
}
