/** The client against the limits, timeouts and error responses of nginx, without TLS. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test } from 'node:test';
import { connect, type EtcdClient, GrpcCode } from 'kvorum';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { requireNginx, startNginx } from '../support/nginx.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { startTarget, type Target, take } from './targets.js';

interface Case {
  readonly directives: readonly string[];
  /** `client` connects through nginx, whose address is `endpoint`. The target's clients connect directly. */
  run(client: EtcdClient, target: Target, endpoint: string): Promise<void>;
}

const CREATE_WATCH = encode('etcdserverpb.WatchRequest', { create_request: { key: Buffer.from('unused') } });

function times<Value>(count: number, create: (index: number) => Value): Value[] {
  return Array.from({ length: count }, (_, index) => create(index));
}

const CASES: Readonly<Record<string, Case>> = {
  'every write of a burst is applied once, although nginx closes the connection after every 20 calls': {
    directives: ['keepalive_requests 20', 'http2_max_concurrent_streams 16'],
    async run(client) {
      const watch = client.watch('burst');
      await watch.created;
      const puts = times(400, () => client.put('burst', 'v'));
      // A stream that starts behind the burst is refused as often as the last write.
      const [chunk] = await take(client.snapshot(), 1);
      assert.ok(chunk!.bytes.length > 0);
      await Promise.all(puts);
      assert.equal((await client.get('burst'))?.version, 400);
      const events = await take(watch[Symbol.asyncIterator](), 400);
      assert.deepEqual(
        events.map(({ kv }) => kv.version),
        times(400, index => index + 1),
      );
    },
  },

  'a GOAWAY repeats only the writes that were sent, however many wait for a stream': {
    directives: ['keepalive_requests 100', 'http2_max_concurrent_streams 16'],
    async run(client) {
      let retries = 0;
      const count = () => retries++;
      subscribe('kvorum:client:retry', count);
      await Promise.all(times(3_000, () => client.put('linear', 'v')));
      unsubscribe('kvorum:client:retry', count);
      assert.equal((await client.get('linear'))?.version, 3_000);
      assert.ok(retries <= 30 * 16, `${retries} retries`);
    },
  },

  '120 watches and 100 concurrent writes fit into a limit of 4 streams': {
    directives: ['http2_max_concurrent_streams 4'],
    async run(client) {
      const watches = times(120, () => client.watch('many'));
      await Promise.all(watches.map(watch => watch.created));
      await Promise.all(times(100, () => client.put('many', 'v')));
      for (const watch of watches) assert.equal((await take(watch[Symbol.asyncIterator](), 100))[99]?.kv.version, 100);
    },
  },

  'a write that times out while it waits for a stream is never sent': {
    directives: ['http2_max_concurrent_streams 1'],
    async run(client) {
      await client.get('queued');
      const blocker = client.channel.stream(Method.Watch, { message() {}, end() {} });
      blocker.send(CREATE_WATCH);
      await assert.rejects(client.put('queued', 'late', { timeoutMs: 50 }), {
        code: GrpcCode.DeadlineExceeded,
        outcome: 'not-sent',
      });
      blocker.cancel();
      await client.put('queued', 'next');
      assert.equal((await client.get('queued'))?.version, 1);
    },
  },

  'a watch resumes each time that nginx resets its idle stream': {
    directives: ['grpc_read_timeout 1s'],
    async run(client, target) {
      const watch = client.watch('idle');
      await watch.created;
      for (const value of ['1', '2']) {
        // A stream that becomes idle later is reset later.
        await new Promise(end => client.channel.stream(Method.Watch, { message() {}, end }).send(CREATE_WATCH));
        await target.client().put('idle', value);
        assert.equal((await take(watch[Symbol.asyncIterator](), 1))[0]?.kv.value, value);
      }
    },
  },

  "a value above nginx's size limit fails with HTTP status 413, and the connection stays usable": {
    directives: ['client_max_body_size 100k'],
    async run(client) {
      const expected = { code: GrpcCode.Unknown, message: /HTTP status code 413/ };
      await assert.rejects(client.put('large', 'v'.repeat(1_000_000)), expected);
      assert.equal(await client.get('large'), undefined);
    },
  },

  'megabytes pass in both directions': {
    directives: ['client_max_body_size 0'],
    async run(client) {
      const values = times(20, index => Buffer.alloc(1_000_000, index));
      await Promise.all(values.map((value, index) => client.put(`large/${10 + index}`, value)));
      const { kvs } = await client.getAll({ prefix: 'large/' });
      assert.ok(values.every((value, index) => value.equals(kvs[index]!.valueBytes)));
    },
  },

  'while the server is down, a write fails with Unavailable, and a read and a watch wait for its restart': {
    directives: [],
    async run(client, target) {
      const watch = client.watch('outage');
      await watch.created;
      await target.down();
      await assert.rejects(client.put('outage', 'lost'), { code: GrpcCode.Unavailable, message: /502/ });
      const read = client.get('outage');
      await target.up();
      assert.equal(await read, undefined);
      await target.client().put('outage', 'back');
      assert.equal((await take(watch[Symbol.asyncIterator](), 1))[0]?.kv.value, 'back');
    },
  },

  'after HTTP status 503, a read and later writes go to the next endpoint': {
    directives: ['return 503'],
    async run(_client, target, endpoint) {
      using client = connect({ endpoints: [endpoint, target.endpoint], connectTimeoutMs: HANG_TIMEOUT_MS });
      assert.equal(await client.get('next'), undefined);
      await client.put('next', 'v');
    },
  },
};

for (const server of ['etcd 3.7', 'kvorum'] as const) {
  test(`${server} behind nginx`, async t => {
    const program = requireNginx(t);
    const target = program && (await startTarget(t, { server }));
    if (!program || !target) return;
    t.after(target.close);
    for (const [title, { directives, run }] of Object.entries(CASES)) {
      await t.test(title, async () => {
        await using nginx = await startNginx(program, { upstream: target.endpoint, directives });
        using client = connect({ endpoints: nginx.endpoint, connectTimeoutMs: HANG_TIMEOUT_MS });
        await run(client, target, nginx.endpoint);
      });
    }
  });
}
