/** The end of the warm-up of `kvorum bench`, on given samples. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { parseArguments } from '../../../src/cli/args/parse.js';
import { benchOptions } from '../../../src/cli/bench/flags.js';
import { createProgram } from '../../../src/cli/bench/programs.js';
import { type CostSample, createWarmCondition, isCostLevel } from '../../../src/cli/bench/warm-up.js';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Returns the samples of seconds with these CPU times per request, in which only `part` uses the CPU. */
function toSamples(costs: readonly number[], part: 'server' | 'generator', requests = 100): CostSample[] {
  return Array.from({ length: costs.length + 1 }, (_, seconds) => {
    const micros = requests * sum(costs.slice(0, seconds));
    return {
      requests: requests * seconds,
      generatorMicros: part === 'generator' ? micros : 0,
      serverMicros: part === 'server' ? micros : undefined,
    };
  });
}

for (const [name, costs, isLevel] of [
  ['six equal seconds', [100, 100, 100, 100, 100, 100], true],
  ['five equal seconds', [100, 100, 100, 100, 100], false],
  ['a fall of 4%', [300, 100, 100, 100, 96, 96, 96], true],
  ['a fall of 6%', [100, 100, 100, 94, 94, 94], false],
  ['three similar seconds of a steady decline', [130, 125, 120, 115, 110, 105], false],
  ['a disturbance', [100, 100, 100, 100, 100, 170], false],
] as const) {
  test(`the CPU time per request is ${isLevel ? '' : 'not '}level after ${name}`, () => {
    assert.equal(isCostLevel(toSamples(costs, 'server')), isLevel);
    assert.equal(isCostLevel(toSamples(costs, 'generator')), isLevel);
  });
}

test('the CPU time per request is not level if no request succeeds', () => {
  assert.equal(isCostLevel(toSamples([1, 1, 1, 1, 1, 1], 'server', 0)), false);
});

test('a warm-up with a level cost ends when 200,000 requests are served, or those of 20 s at a lower rate', async t => {
  t.mock.method(process, 'cpuUsage', () => ({ user: 0, system: 0 }));
  const countSeconds = async (rate: number, servedRequests: number): Promise<number> => {
    const succeeded: number[] = [];
    const scrape = async () => [new Map([['process_cpu_seconds_total', succeeded.length]])];
    const isWarm = createWarmCondition({ scrape, servedRequests }, rate);
    const timeline = { intervalMs: 1_000, succeeded, failed: [], p50Ms: [], p99Ms: [] };
    for (; succeeded.length < 60; succeeded.push(rate)) {
      isWarm(timeline);
      await nextRound();
      if (isWarm(timeline)) break;
    }
    return succeeded.length;
  };
  assert.equal(await countSeconds(10_000, 100_000), 10);
  assert.equal(await countSeconds(10_000, 20_000), 18);
  assert.equal(await countSeconds(50_000, 100_000), 6);
  assert.equal(await countSeconds(100, 500), 15);
});

test('the automatic warm-up has a closed loop and the rate of the goal, and --warmup replaces both', () => {
  const describe = (...args: string[]) =>
    createProgram(parseArguments(args, benchOptions).values, []).warmUps?.map(({ clients, plan, endsWhenWarm }) => [
      clients,
      plan.ratePerSecond,
      plan.seconds,
      endsWhenWarm,
    ]);
  const automatic = [
    [1_000, undefined, 7, undefined],
    [4_000, 10_000, 11, true],
  ];
  assert.deepEqual([describe(), describe('--target', '/usr/bin/etcd')], [automatic, automatic]);
  assert.deepEqual([describe('--warmup', '15'), describe('--warmup', '0')], [[[100, undefined, 15, undefined]], []]);
});
