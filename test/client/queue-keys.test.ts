/** The end of the cleanup after a lock's request had an unknown outcome. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { QueueKeys } from '../../src/client/recipes/queue-keys.js';
import { encode } from '../../src/wire/schema.js';
import { ScriptedChannel } from './scripted-channel.js';
import { createVirtualClock } from './virtual-clock.js';

test('a key is read once and then forgotten if its request can no longer arrive', async () => {
  const { clock, advance } = createVirtualClock();
  const unary = mock.fn(async () => encode('etcdserverpb.RangeResponse', { header: { revision: 1 } }));
  const channel = Object.assign(new ScriptedChannel(), { clock, unary });
  const keys = new QueueKeys(channel);
  const tracked = keys.open(Uint8Array.of(1));
  tracked.noteUnknownOutcome();
  await advance(15 * 60_000);
  await tracked.close(undefined);
  await advance(10);
  assert.deepEqual([unary.mock.callCount(), channel.streams.length], [1, 0]);
  assert.notEqual(keys.open(Uint8Array.of(1)), tracked);
});
