import { once } from 'node:events';
import { createTest } from 'kvorum/testing/vitest';
import { afterEach, describe, expect, vi } from 'vitest';
import { CLAIM_TTL_SECONDS, POLL_INTERVAL_MS, Worker } from '../src/worker';
import seed from './seed';
import { CLIENTS, closeStores, startBlockedJob, upperCase } from './support';

const test = createTest({ setup: seed });

afterEach(() => {
  closeStores();
  vi.useRealTimers();
});

describe.each(CLIENTS)('Worker with $name', ({ open }) => {
  test('replaces a job with its result', async ({ client, endpoints }) => {
    expect(await new Worker(open(endpoints), upperCase).runOnce()).toBe('done');

    const { kvs } = await client.getAll({ prefix: '' });
    expect(kvs).toMatchObject([{ key: 'results/1', value: 'HELLO' }]);
  });

  test('takes over the job of a crashed worker when its claim expires', async ({ cluster, endpoints }) => {
    const crashing = open(endpoints);
    await startBlockedJob(crashing);
    const worker = new Worker(open(endpoints), upperCase);

    crashing.close();
    expect(await worker.runOnce()).toBe('idle');

    const { expired } = await cluster.advance({ seconds: CLAIM_TTL_SECONDS + 1 });
    expect(expired).toHaveLength(1);
    expect(await worker.runOnce()).toBe('done');
  });

  test('discards its result if a partition outlasted its claim', async ({ cluster }) => {
    const isolated = await cluster.waitForLeader();
    const job = await startBlockedJob(open([isolated.endpoint]));

    cluster.partition([isolated]);
    const leader = await cluster.waitForLeader({ not: isolated });
    await cluster.advance({ seconds: 2 * CLAIM_TTL_SECONDS }); // a new leader extends all leases
    expect(await new Worker(open([leader.endpoint]), upperCase).runOnce()).toBe('done');

    cluster.heal();
    const rejoined = cluster.client({ member: isolated });
    await rejoined.get('results/1'); // a linearizable read waits until the member has caught up
    expect(await job.finish('stale')).toBe('lost');
    expect((await rejoined.get('results/1'))?.value).toBe('HELLO');
  });

  test('retries a failed job after the poll interval', async ({ client, endpoints }) => {
    // etcd3 needs the real setImmediate and nextTick. kvorum and its client work with all timers faked.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const handler = vi.fn(upperCase).mockImplementationOnce(() => {
      throw new Error('temporary failure');
    });
    const worker = new Worker(open(endpoints), handler);

    worker.start();
    await once(worker, 'failed');
    expect(await client.get('results/1')).toBeUndefined();

    vi.advanceTimersByTime(POLL_INTERVAL_MS);
    await once(worker, 'done');
    worker.stop();
    expect((await client.get('results/1'))?.value).toBe('HELLO');
  });
});
