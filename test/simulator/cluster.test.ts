/** The simulated cluster distinguishes a disk failure, which may stop a member, from a bug. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AssertionError } from '../../src/base/assert.js';
import { SimulatedCluster } from '../../src/simulator/cluster.js';

const BUGS = [new AssertionError('I9'), Object.assign(new RangeError('offset'), { code: 'ERR_OUT_OF_RANGE' })];

for (const bug of BUGS) {
  test(`a member that throws ${bug.code} fails the run instead of being restarted`, t => {
    const cluster = new SimulatedCluster({ seed: 1, members: 1 });
    cluster.bootstrap();
    t.mock.method(cluster.members[0]!.running!, 'turn', () => {
      throw bug;
    });
    assert.throws(() => cluster.run(2_000, () => false), { name: 'MemberFailure', cause: bug });
  });
}
