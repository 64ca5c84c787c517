/** The directions of a proxy's connection, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { Direction, ProxyLink } from '../../../src/host/proxy/link.js';
import { VirtualTime } from '../../../src/simulator/time.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

function createConnection() {
  const time = new VirtualTime(1);
  const link = new ProxyLink('worker', time.clock);
  const connection = { toServer: new Direction(link, 'server'), toClient: new Direction(link, 'client'), reset() {} };
  link.connections.add(connection);
  const pass = (durationMs: number): void => {
    const untilMs = time.nowMs + durationMs;
    while (time.dueMs <= untilMs) {
      time.nowMs = time.dueMs;
      time.next();
    }
    time.nowMs = untilMs;
  };
  return { time, link, pass, ...connection };
}

test('under any faults, a direction delivers each item once, in order, and exactly when the faults allow it', t => {
  const events = requireEvents(t, ['items held by a cut', 'items held by a delay']);
  for (const seed of seeds(50, 1_000)) {
    const prng = new Prng(seed);
    const { time, link, pass, toClient } = createConnection();
    const sentMs: number[] = [];
    let delivered = 0;
    const isDue = (item: number): boolean => !link.isCut && time.nowMs >= (sentMs[item] as number) + link.delayMs;
    const send = (): void => {
      const item = sentMs.push(time.nowMs) - 1;
      toClient.send(() => assert.deepEqual([item, isDue(item)], [delivered++, true], `SEEDS=${seed}`));
    };
    const steps = [
      send,
      send,
      () => pass(prng.nextBelow(60)),
      () => link.cut(),
      () => link.heal(),
      () => link.delay(prng.nextBelow(100)),
    ];
    for (let step = 0; step < 200; step += 1) {
      steps[prng.nextBelow(steps.length)]?.();
      assert.ok(delivered === sentMs.length || !isDue(delivered), `SEEDS=${seed}: item ${delivered} is overdue`);
      if (delivered < sentMs.length) events.count(link.isCut ? 'items held by a cut' : 'items held by a delay');
    }
    link.heal();
    assert.equal(delivered, sentMs.length);
  }
});

test('a delay does not hold what the client sends', () => {
  const { link, toServer } = createConnection();
  link.delay(100);
  assert.equal(
    toServer.send(() => undefined),
    undefined,
  );
});

test('a delay holds 64 MiB for all connections together, and a cut holds 1 MiB for each', () => {
  const { link, pass, toClient } = createConnection();
  const other = { toServer: new Direction(link, 'server'), toClient: new Direction(link, 'client'), reset() {} };
  link.connections.add(other);
  const fill = (direction: Direction): number => {
    let mebibytes = 0;
    for (; !direction.isFull && mebibytes < 1_000; mebibytes += 1) direction.send(() => undefined, 2 ** 20);
    return mebibytes;
  };
  link.delay(100);
  assert.deepEqual([fill(toClient), fill(other.toClient)], [64, 1]);
  pass(100);
  link.connections.add({ ...other, toClient: new Direction(link, 'client'), unreadBytes: 60 * 2 ** 20 });
  assert.equal(fill(toClient), 4);
  pass(100);
  link.cut();
  assert.deepEqual([fill(toClient), fill(other.toClient)], [1, 1]);
});

test('many small items fill a direction, and a heal empties it', () => {
  const { link, toServer } = createConnection();
  link.cut();
  for (let item = 0; item < 10_000; item += 1) toServer.send(() => undefined, 1);
  assert.equal(toServer.isFull, true);
  link.heal();
  assert.equal(toServer.isFull, false);
});
