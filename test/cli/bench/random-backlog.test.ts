/** Whether `kvorum bench` counts a rate as sustained, on simulated servers that respond in batches. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { isBacklogSteady } from '../../../src/cli/bench/backlog.js';
import { isSustained } from '../../../src/cli/bench/method.js';
import { Recorder } from '../../../src/load/recorder.js';
import { Schedule } from '../../../src/load/schedule.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

interface Server {
  readonly rate: number;
  readonly seconds: number;
  /** The shortest latency. */
  readonly delayMs: number;
  /** The mean time between two batches of responses. */
  readonly batchMs: number;
  /** Returns the fraction of the rate that the server can complete at a point of the phase, from 0 to 1. */
  readonly capacity: (progress: number) => number;
}

function simulate({ rate, seconds, delayMs, batchMs, capacity }: Server, prng: Prng) {
  const schedule = new Schedule(0, { rate, seconds });
  const recorder = new Recorder(0, rate);
  let nowMs = delayMs;
  let credit = 0;
  while (schedule.pending(Infinity) > 0) {
    const stepMs = batchMs * (0.5 + prng.nextBelow(100) / 100);
    nowMs += stepMs;
    credit += (capacity(Math.min(1, (nowMs - delayMs) / seconds / 1_000)) * rate * stepMs) / 1_000;
    for (; credit >= 1 && schedule.pending(nowMs - delayMs) > 0; credit--)
      recorder.succeed(schedule.start(nowMs), nowMs);
    credit %= 1;
  }
  const requests = recorder.succeeded;
  const { timeline } = recorder.finish(nowMs);
  const steady = isBacklogSteady(rate, { timeline, seconds: nowMs / 1_000, requests, started: requests, unsent: 0 });
  return { perSecond: (1_000 * requests) / nowMs, isBacklogSteady: steady };
}

function generateServer(prng: Prng, capacity: Server['capacity']): Server {
  const pick = (values: readonly number[]): number => values[prng.nextBelow(values.length)]!;
  const seconds = pick([4, 10, 30]);
  return {
    rate: pick([50, 100, 500]),
    seconds,
    delayMs: pick([0, 20, 300, 250 * seconds]),
    batchMs: pick([5, 20, 100]),
    capacity,
  };
}

test('a server that has capacity to spare sustains the rate at any constant latency', t => {
  const events = requireEvents(t, ['low throughput', 'full throughput']);
  for (const seed of seeds(50, 500)) {
    const prng = new Prng(seed);
    const server = generateServer(prng, () => 3);
    const result = simulate(server, prng);
    assert.ok(isSustained(server.rate, result), `SEEDS=${seed}: ${JSON.stringify(server)}`);
    events.count(result.perSecond < 0.99 * server.rate ? 'low throughput' : 'full throughput');
  }
});

const OVERLOADS: Readonly<Record<string, Server['capacity']>> = {
  'is 10% too slow': () => 0.9,
  'is far too slow': () => 0.2,
  'becomes too slow in the middle': progress => (progress < 0.5 ? 3 : 0.7),
  'nearly stops in the last fifth': progress => (progress < 0.8 ? 3 : 0.1),
};

for (const [name, capacity] of Object.entries(OVERLOADS)) {
  test(`a server that ${name} does not sustain the rate`, () => {
    for (const seed of seeds(20, 200)) {
      const prng = new Prng(seed);
      const server = generateServer(prng, capacity);
      assert.ok(!isSustained(server.rate, simulate(server, prng)), `SEEDS=${seed}: ${JSON.stringify(server)}`);
    }
  });
}

test('a server that responds evenly sustains 99.5% of the rate, and not 98%', () => {
  const server = { rate: 1_000, seconds: 10, delayMs: 500, batchMs: 1 };
  const sustains = (fraction: number) =>
    isSustained(1_000, simulate({ ...server, capacity: () => fraction }, new Prng(1)));
  assert.deepEqual([sustains(0.995), sustains(0.98)], [true, false]);
});

test('a backlog is not steady if 2% of the requests were never sent, or if the phase is too short to tell', () => {
  const isSteady = (succeeded: number[], unsent = 0) => {
    const requests = succeeded.reduce((sum, each) => sum + each);
    const timeline = { intervalMs: 100, succeeded, failed: [], p50Ms: [], p99Ms: [] };
    return isBacklogSteady(1_000, { timeline, seconds: succeeded.length / 10, requests, started: requests, unsent });
  };
  const level = [0, ...Array<number>(10).fill(100)];
  assert.deepEqual([isSteady(level), isSteady(level, 20), isSteady([0, 100, 100, 100])], [true, false, false]);
});
