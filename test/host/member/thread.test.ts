import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemberThreads } from '../../../src/host/member/thread.js';
import { holdProcess, releaseProcess } from '../../../src/runtime/hold-process.js';
import { measureLiveMemory } from '../../support/live-memory.js';

test('a member thread retains no result of a control call, and rejects the calls that it cannot answer', async t => {
  holdProcess();
  t.after(releaseProcess);
  const thread = new MemberThreads({}).take(0);
  const query = async (): Promise<WeakRef<object>> => new WeakRef(await thread.query(control => control.watchers(1)));
  const results = [await query(), await query(), await query()];
  await measureLiveMemory();
  assert.equal(results.filter(result => result.deref() !== undefined).length, 0);

  const unanswered = (): Promise<never> => thread.query(() => new Promise<never>(() => {}));
  await Promise.all([assert.rejects(unanswered()), thread.abandon()]);
  await assert.rejects(unanswered());
});
