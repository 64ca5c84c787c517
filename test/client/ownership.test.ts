/** The ownership of a lock or leadership, on a scripted channel. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Namespace } from '../../src/client/kv/namespace.js';
import { type Acquisition, Ownership } from '../../src/client/recipes/ownership.js';
import { ScriptedChannel } from './scripted-channel.js';

test('an ownership is lost from the start if its lease is lost just after the acquisition', () => {
  const reason = new Error('the lease is lost');
  const acquisition = {
    context: { channel: new ScriptedChannel(), namespace: Namespace.ROOT },
    session: { lost: AbortSignal.abort(reason), noteLost() {} },
    entry: { key: Buffer.from('job/1'), revision: 2, header: { revision: 2n } },
  };
  assert.equal(new Ownership(acquisition as unknown as Acquisition).lost.reason, reason);
});
