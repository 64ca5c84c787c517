import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { WorkQueue } from '../../../src/kubernetes/controllers/work-queue.js';
import type { Timer } from '../../../src/runtime/clock.js';
import { createDeferred } from '../../../src/runtime/deferred.js';
import { realClock } from '../../../src/runtime/real-clock.js';

/** A queue whose tasks and timers the test completes. Each object has `tasksPerObject` tasks. */
function createQueue(tasksPerObject = 1) {
  const tasks: (ReturnType<typeof createDeferred<void>> & { uid: string })[] = [];
  const timers = new Map<() => void, number>();
  const setTimeout = (callback: () => void, delayMs: number): Timer => {
    timers.set(callback, delayMs);
    const timer: Timer = {
      ref: () => timer,
      unref: () => timer,
      refresh: () => timer,
      close: () => timers.delete(callback),
    };
    return timer;
  };
  const start = (uid: string): Promise<void> => {
    const task = { ...createDeferred<void>(), uid };
    tasks.push(task);
    return task.promise;
  };
  const queue = new WorkQueue({
    clock: { ...realClock, setTimeout },
    plan: uid => Array.from({ length: tasksPerObject }, () => () => start(uid)),
    onError: () => {},
  });
  return { queue, tasks, timers };
}

test('WorkQueue processes an object once more if it changes while it is in progress', async () => {
  const { queue, tasks } = createQueue();
  for (const uid of ['a', 'a', 'b', 'a']) queue.add([uid]);
  assert.deepEqual(
    tasks.map(({ uid }) => uid),
    ['a', 'b'],
  );
  for (let at = 0; at < tasks.length; at += 1) await nextRound(tasks[at]?.resolve());
  assert.deepEqual(
    tasks.map(({ uid }) => uid),
    ['a', 'b', 'a'],
  );
  assert.ok(queue.isIdle);
});

test('WorkQueue retries with a growing, limited delay until it is stopped', async () => {
  const { queue, tasks, timers } = createQueue();
  queue.add(['a']);
  const delays: number[] = [];
  while (delays.length < 10) {
    await nextRound(tasks.at(-1)?.reject(new Error('failed')));
    for (const [callback, delayMs] of [...timers]) {
      delays.push(delayMs);
      callback();
    }
  }
  assert.deepEqual(delays, [10, 20, 40, 80, 160, 320, 640, 1280, 2000, 2000]);
  await nextRound(tasks.at(-1)?.reject(new Error('failed')));
  queue.stop();
  assert.equal(timers.size, 0);
});

test('WorkQueue starts no task while it is paused, and plans an interrupted object again', async () => {
  const { queue, tasks } = createQueue(20);
  queue.add(['a']);
  const started = tasks.length;
  queue.pause();
  queue.add(['b']);
  assert.ok(!queue.isIdle);
  for (const task of tasks) task.resolve();
  await nextRound();
  assert.deepEqual([queue.isIdle, tasks.length], [true, started]);
  queue.resume();
  assert.deepEqual(new Set(tasks.slice(started).map(({ uid }) => uid)), new Set(['a', 'b']));
});
