/** The growth of a pool, with imitated clusters and tests in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { Prng } from '../../src/base/prng.js';
import { Clusters, type PoolLimits, type ReusableCluster } from '../../src/pool/clusters.js';
import type { Resources } from '../../src/pool/resources.js';
import { sleep } from '../../src/runtime/clock.js';
import { VirtualTime } from '../../src/simulator/time.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';

const START_MS = 400;
const RESET_MS = 10;

interface Imitation extends ReusableCluster {
  readonly key: string;
  isLent: boolean;
}

class World {
  starts = 0;
  alive = 0;
  aliveMax = 0;
  /** Decides whether a reset succeeds, and whether a start does. */
  succeeds = (): boolean => true;
  readonly time = new VirtualTime(1);
  #running = 0;
  readonly #clusters: Clusters<Imitation>;

  constructor(
    limits: Partial<PoolLimits> = {},
    fitting = Number.POSITIVE_INFINITY,
    lacking: keyof Resources = 'hasFiles',
  ) {
    const all = { clustersMax: undefined, timeoutMs: 120_000, ...limits };
    const fits = (starting: number): boolean => this.#running + starting < fitting;
    this.#clusters = new Clusters(all, this.time.clock, {
      hasFiles: () => true,
      hasMemory: () => true,
      [lacking]: fits,
    });
  }

  sleep(durationMs: number): Promise<undefined> {
    return sleep(this.time.clock, durationMs);
  }

  /** Runs `body` while it has a cluster. */
  async use(key: string, body: () => Promise<unknown>, signal = new AbortController().signal): Promise<void> {
    const cluster = await this.#clusters.acquire(key, () => this.#start(key), signal);
    assert.deepEqual([cluster.key, cluster.isLent], [key, false]);
    cluster.isLent = true;
    await body().finally(() => {
      cluster.isLent = false;
      this.#clusters.release(cluster);
    });
  }

  /** Runs `count` tests of the same duration, `parallel` at a time. */
  runTests(count: number, parallel: number, durationMs: number): Promise<unknown> {
    let left = count;
    const work = async (): Promise<void> => {
      while (left-- > 0) await this.use('a', () => this.sleep(durationMs));
    };
    return Promise.all(Array.from({ length: parallel }, work));
  }

  /** Advances the time until `work` has settled, and returns how long that took. */
  async finish(work: Promise<unknown>): Promise<number> {
    const beganMs = this.time.nowMs;
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    for (await nextRound(); !isSettled; await nextRound()) {
      assert.ok(this.time.dueMs < beganMs + 3_600_000, 'the callers are deadlocked');
      this.time.nowMs = this.time.dueMs;
      this.time.next();
    }
    await work;
    return this.time.nowMs - beganMs;
  }

  async #start(key: string): Promise<Imitation> {
    this.starts += 1;
    this.aliveMax = Math.max(this.aliveMax, ++this.alive);
    await this.sleep(START_MS);
    this.#running += 1;
    const close = async (): Promise<void> => {
      await this.sleep(RESET_MS);
      this.alive -= 1;
      this.#running -= 1;
    };
    if (this.succeeds()) return { key, isLent: false, reset: () => this.sleep(RESET_MS).then(this.succeeds), close };
    await close();
    throw Object.assign(new Error('imitated failure'), { code: 'start' });
  }
}

test('small tests share one cluster at any parallelism, also next to a suite that keeps its own', async () => {
  for (const parallel of [2, 32]) {
    const world = new World();
    await world.finish(world.runTests(100, parallel, 30));
    assert.equal(world.starts, 1);
    await world.finish(world.use('a', () => world.runTests(100, parallel, 30)));
    assert.equal(world.starts, 2);
  }
});

test('slow tests get a cluster each, and take little longer than with clusters that are ready', async () => {
  const world = new World();
  const tookMs = await world.finish(world.runTests(64, 16, 5_000));
  assert.equal(world.starts, 16);
  assert.ok(tookMs < 4 * 5_000 + 8 * START_MS, `${tookMs}`);
});

test('tests that each wait for the next one get more than 16 clusters, of which 16 stay', async () => {
  const world = new World();
  const nest = async (depth: number): Promise<unknown> => depth > 0 && (await world.use('a', () => nest(depth - 1)));
  await world.finish(nest(40).then(() => world.sleep(RESET_MS)));
  assert.deepEqual([world.aliveMax, world.alive], [40, 16]);
});

test('a caller is rejected at its deadline if the limit or ulimit -n allows no further cluster', async () => {
  for (const world of [new World({ clustersMax: 1, timeoutMs: 5_000 }), new World({ timeoutMs: 5_000 }, 0)]) {
    const nested = world.use('a', () => world.use('a', async () => {}));
    assert.equal(await world.finish(assert.rejects(nested, { status: 503, code: 'busy' })), START_MS + 5_000);
  }
});

test('a caller waits while memory seems to be lacking, and gets a cluster at its deadline', async () => {
  const world = new World({ timeoutMs: 5_000 }, 0, 'hasMemory');
  const nested = world.use('a', () => world.use('a', async () => {}));
  assert.deepEqual([await world.finish(nested), world.aliveMax], [START_MS + 5_000 + START_MS, 2]);
});

test('all callers are served within the limit, although starts and resets fail and other callers give up', async t => {
  const events = requireEvents(t, ['served', 'start', 'gave up', 'limit reached']);
  for (const seed of seeds(10, 100)) {
    const prng = new Prng(seed);
    const limit = 1 + prng.nextBelow(5);
    const timeoutMs = 3_000_000;
    const world =
      seed % 2 === 0
        ? new World({ clustersMax: limit, timeoutMs })
        : new World({ timeoutMs }, limit, seed % 4 === 1 ? 'hasMemory' : 'hasFiles');
    world.succeeds = () => prng.nextBelow(8) > 0;
    const call = async (): Promise<void> => {
      await world.sleep(prng.nextBelow(3_000));
      const gaveUp = new AbortController();
      if (prng.nextBelow(5) === 0) world.time.after(prng.nextBelow(500), () => gaveUp.abort({ code: 'gave up' }));
      const durationMs = prng.nextBelow(2) === 0 ? 5 : prng.nextBelow(600);
      await world
        .use(`key ${prng.nextBelow(3)}`, () => world.sleep(durationMs), gaveUp.signal)
        .then(
          () => events.count('served'),
          error => (['start', 'gave up'].includes(error.code) ? events.count(error.code) : Promise.reject(error)),
        );
    };
    await world.finish(Promise.all(Array.from({ length: 30 }, call)));
    assert.ok(world.aliveMax <= limit, `SEEDS=${seed}: ${world.aliveMax} clusters`);
    if (world.aliveMax === limit) events.count('limit reached');
  }
});
