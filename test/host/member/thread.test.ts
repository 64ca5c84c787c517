import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { MemberThreads } from '../../../src/host/member/thread.js';
import { holdProcess, releaseProcess } from '../../../src/runtime/hold-process.js';
import { measureLiveMemory } from '../../support/live-memory.js';

test('a member thread retains no result of a control call, and rejects the calls that it cannot answer', async t => {
  holdProcess();
  t.after(releaseProcess);
  const thread = new MemberThreads({}).take(0);
  const query = async (): Promise<WeakRef<object>> => new WeakRef(await thread.query(control => control.entries(1, 2)));
  const results = [await query(), await query(), await query()];
  await measureLiveMemory();
  assert.equal(results.filter(result => result.deref() !== undefined).length, 0);

  const unanswered = (): Promise<never> => thread.query(() => new Promise<never>(() => {}));
  await Promise.all([assert.rejects(unanswered()), thread.abandon()]);
  await assert.rejects(unanswered());
});

test('a member thread returns a response before it reports an exit that arrived together with it', async t => {
  holdProcess();
  t.after(releaseProcess);
  // Node emits the events in this way if the worker exits while the main thread is busy.
  const deliveries: (() => void)[] = [];
  t.mock.method(Worker.prototype, 'emit', function (this: Worker, event: string, value: unknown) {
    if (event === 'exit') for (const deliver of deliveries) deliver();
    if (event !== 'message') return EventEmitter.prototype.emit.call(this, event, value);
    for (const listener of this.listeners(event)) deliveries.push(() => listener(value));
    return true;
  });
  const thread = new MemberThreads({}).take(0);
  const events: string[] = [];
  await Promise.all([
    thread.query(control => control.entries(1, 2)).then(() => events.push('response')),
    thread.abandon().then(() => events.push('exit')),
  ]);
  assert.deepEqual(events, ['response', 'exit']);
});
