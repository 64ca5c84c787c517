/** The faults that a scenario's requests trigger, the check that a series has met one, and `setup`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClient } from '../../src/index.js';
import { type SimulateOptions, type SimulationFailure, simulate, type World } from '../../src/simulator/index.js';

type Scenario = (world: World) => unknown;

const NO_FAULT = { code: 'KVORUM_SIMULATION_NO_FAULT' };
const APPLIED_TWICE = 'APPLIED_TWICE';
const ignore = (): void => {};

async function retry<Result>({ sleep }: World, call: () => Promise<Result>): Promise<Result> {
  for (; ; await sleep(100)) {
    const [result] = await Promise.allSettled([call()]);
    if (result.status === 'fulfilled') return result.value;
  }
}

/** Retries `write` until it has succeeded `times` times, and throws if it was applied more often. */
async function repeat(world: World, times: number, write: () => Promise<unknown>): Promise<void> {
  for (let done = 0; done < times; done += 1) await retry(world, write);
  await world.cluster.healAll();
  const version = (await world.cluster.client().get('k'))?.version;
  if (version !== times) throw Object.assign(new Error(`the version is ${version}`), { code: APPLIED_TWICE });
}

async function increment(client: EtcdClient): Promise<void> {
  const counter = await client.get('k');
  const { succeeded } = await client.txn({
    compare: [{ key: 'k', modRevision: counter?.modRevision ?? 0 }],
    success: [{ put: 'k', value: `${Number(counter?.value ?? 0) + 1}` }],
  });
  assert.ok(succeeded);
}

function failureOf(options: SimulateOptions, scenario: Scenario): Promise<SimulationFailure & { code?: string }> {
  return simulate(options, scenario).then(
    () => assert.fail('the simulation passed'),
    error => error,
  );
}

const bugs: Record<string, Scenario> = {
  'five retried increments': world => repeat(world, 5, () => increment(world.cluster.client())),
  'one retried put': world => repeat(world, 1, () => world.cluster.client().put('k', 'v')),
  'one retried put of a pinned client': world =>
    repeat(world, 1, () => world.cluster.client({ member: 'm1' }).put('k', 'v')),
};

for (const [name, scenario] of Object.entries(bugs)) {
  test(`100 seeds find the duplicate write in ${name}, and its seed alone reproduces the run`, async () => {
    for (const members of [1, 3, 5]) {
      const found = await failureOf({ seed: members * 1_000, runs: 100, members }, scenario);
      assert.equal(found.code, APPLIED_TWICE);
      const replayed = await failureOf({ seed: found.seed, members }, scenario);
      assert.deepEqual({ ...replayed }, { ...found });
    }
  });
}

test('the first request through a proxy meets a fault of that proxy, and of no other', async () => {
  await simulate({ seed: 1, runs: 20 }, async ({ cluster, sleep }) => {
    const used = await cluster.proxy('used');
    const unused = await cluster.proxy('unused');
    void used.client().get('k').catch(ignore);
    await sleep(3);
    assert.deepEqual(
      [used, unused].map(({ isCut, delayMs }) => isCut || delayMs > 0),
      [true, false],
    );
  });
});

const requests: Record<string, Scenario> = {
  'a read': ({ cluster }) => cluster.client().get('k').catch(ignore),
  'a serializable read': ({ cluster }) => cluster.client().get('k', { serializable: true }).catch(ignore),
  'a write': ({ cluster }) => cluster.client().put('k', 'v').catch(ignore),
  'a watch': ({ cluster }) => cluster.client().watch('k').created.catch(ignore),
  'a streamed range': ({ cluster }) =>
    cluster.client().stream({ prefix: '' })[Symbol.asyncIterator]().next().catch(ignore),
  'a read through a proxy': async ({ cluster }) => (await cluster.proxy('app')).client().get('k').catch(ignore),
};

for (const [name, scenario] of Object.entries(requests)) {
  test(`every single run whose only request is ${name} meets a fault`, async () => {
    for (const members of [1, 3]) {
      for (let seed = 1; seed <= 10; seed += 1) await simulate({ seed, members }, scenario);
    }
  });
}

test('the renewal of a lease triggers a fault', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const setup = ({ cluster }: World): unknown => cluster.client().lease({ ttlSeconds: 3 });
    const { simulatedMs, recentFaults } = await failureOf({ seed, setup }, async ({ cluster, sleep }) => {
      await cluster.inject({ method: 'LeaseKeepAlive', delayMs: 1 }).triggered;
      await sleep(3);
      throw new Error('report the faults');
    });
    const last = recentFaults.at(-1)!;
    assert.match(last, /lost power|paused|partitioned|lossy/);
    assert.ok(simulatedMs - Number.parseFloat(last) * 1_000 < 4, last);
  }
});

const untested: Record<string, Scenario> = {
  'sleeps through faults without a request': ({ sleep }) => sleep(20_000),
  'does not await its request': ({ cluster }) => void cluster.client().put('k', 'v'),
  'sends its request after healAll': async ({ cluster, sleep }) => {
    await sleep(10_000);
    await cluster.healAll();
    await cluster.client().put('k', 'v');
  },
  'has only a rule that never fires': async ({ cluster }) => {
    await cluster.healAll();
    cluster.inject({ key: 'misspelled', error: 'timeout' });
    await cluster.client().put('k', 'v');
  },
  'injects its own fault after its request and watch have ended': async ({ cluster, sleep }) => {
    await cluster.healAll();
    const watch = cluster.client().watch('k');
    await cluster.client().put('k', 'v');
    watch.cancel();
    await sleep(100);
    await cluster.member('m1').kill();
    await sleep(100);
  },
};

for (const [name, scenario] of Object.entries(untested)) {
  test(`a series that ${name} fails, unless it has faults: false`, async () => {
    for (const runs of [1, 3]) await assert.rejects(simulate({ seed: 1, runs }, scenario), NO_FAULT);
    await simulate({ seed: 1, faults: false }, scenario);
  });
}

test('a series passes if only one of its runs meets a fault', async () => {
  let run = 0;
  await simulate({ seed: 1, runs: 3 }, ({ cluster }) => ++run === 2 && cluster.client().get('k').catch(ignore));
  assert.equal(run, 3);
});

const ownFaults: Record<string, Scenario> = {
  kill: ({ cluster }) => cluster.member('m1').kill(),
  pause: ({ cluster }) => cluster.member('m1').pause(),
  partition: ({ cluster }) => cluster.partition('m1'),
  'proxy delay': ({ cluster }) => cluster.proxies[0]?.delay(10),
  rule: ({ cluster }) => cluster.inject({ method: 'Range', error: 'timeout' }),
};

for (const [name, inject] of Object.entries(ownFaults)) {
  test(`the scenario's own ${name} during a request counts as a fault`, async () => {
    await simulate({ seed: 1 }, async world => {
      await world.cluster.healAll();
      const client = (await world.cluster.proxy('app')).client();
      await inject(world);
      await client.get('k').catch(ignore);
    });
  });
}

test('a fault that begins and ends while a watch is open counts', async () => {
  await simulate({ seed: 1 }, async ({ cluster, sleep }) => {
    await cluster.healAll();
    await cluster.client().watch('k').created;
    cluster.partition('m1');
    await sleep(10);
    cluster.heal();
  });
});

test('setup meets no fault, and the first request of the scenario still meets one', async () => {
  const setup = async ({ cluster, sleep }: World): Promise<void> => {
    const client = (await cluster.proxy('app')).client();
    for (let put = 0; put < 20; put += 1) {
      await client.put('k', 'v', { timeoutMs: 100 });
      await sleep(500);
    }
  };
  for (let seed = 1; seed <= 10; seed += 1) {
    await simulate({ seed, setup }, async world => {
      const kv = await retry(world, () => world.cluster.client().get('k'));
      assert.equal(kv?.version, 20);
    });
  }
});

test('a fault during a request of setup does not count', async () => {
  const setup = async ({ cluster }: World): Promise<void> => {
    cluster.inject({ method: 'Put', delayMs: 10 });
    await cluster.client().put('k', 'v');
  };
  await assert.rejects(simulate({ seed: 1, setup }, ignore), NO_FAULT);
});

test('an error in setup fails the run before the scenario starts', async () => {
  const setup = ({ cluster }: World): unknown => cluster.member('m9');
  const { code, seed } = await failureOf({ seed: 7, setup }, () => assert.fail('the scenario has started'));
  assert.deepEqual([code, seed], ['KVORUM_UNKNOWN_MEMBER', 7]);
});

test('healAll in setup ends the random faults of the run', async () => {
  const setup = ({ cluster }: World): unknown => cluster.healAll();
  await assert.rejects(
    simulate({ seed: 1, setup }, ({ cluster }) => cluster.client().put('k', 'v')),
    NO_FAULT,
  );
});
