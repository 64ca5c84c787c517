/** The timeout of a start, with a member that applies one entry every ten seconds and never becomes ready. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startMembers } from '../../../src/host/cluster/start-members.js';
import { realClock } from '../../../src/runtime/real-clock.js';

test('a start times out 30 s after the replay of the log, although later entries are applied', async t => {
  let applied = 0;
  t.mock.method(realClock, 'nowMs', () => applied * 10_000);
  const never = new Promise(() => {});
  const ignore = () => {};
  const member = {
    boot: async () => ({ lastIndex: 6 }),
    deferDamageLog: () => ignore,
    whenRemoved: never,
    handle: { ready: never, metrics: { get: () => applied++ }, campaign: ignore, deferElections: () => ignore },
  };
  const damage = { describeDeaths: ignore };
  const membership = { members: [member], voterIds: [1n] };
  const host = { damage, membership, controls: { topology: {} }, resources: { options: { deferredMembers: [] } } };
  const start = startMembers(host as never);
  await assert.rejects(start, { code: 'KVORUM_NO_LEADER' });
  assert.equal(applied - 1, 6 + 3);
});
