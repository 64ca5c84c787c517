/** `GET /lab/state` reads shared memory, which the members change during the read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listMembers } from '../../src/lab/state.js';
import { sharedClockMs } from '../../src/transport/clock.js';
import { Scalar } from '../../src/transport/metric-cells.js';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';

test('a member is blocked if its last tick is overdue, but not if its first tick occurs during the read', async t => {
  const { cluster, readState } = await startTestLab(t, { members: 1 });
  const { metrics } = listMembers(cluster)[0]?.handle ?? assert.fail('the cluster has no member');
  const get = metrics.get.bind(metrics);
  let readTickedMs = () => 0;
  t.mock.method(metrics, 'get', (cell: number) => (cell === Scalar.tickedMs ? readTickedMs() : get(cell)));
  const isBlocked = async () => (await readState()).members[0]?.isBlocked;
  assert.equal(await isBlocked(), false);

  readTickedMs = () => {
    readTickedMs = sharedClockMs;
    return 0;
  };
  assert.equal(await isBlocked(), false);
  assert.equal(readTickedMs, sharedClockMs);

  // The shared clock is the uptime of the process, so this tick is soon overdue.
  readTickedMs = () => 1;
  await eventually(isBlocked);
});
