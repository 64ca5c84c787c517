/** Formatting of recorded actions as code. ../long-recording.test.ts runs the generated tests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatActionLine } from '../../../src/console/format/recording.js';

test('formatActionLine formats an action in shell, TypeScript and Python', () => {
  const body = { from: 'm1', to: 'm2', ms: 200, oneWay: true };
  assert.equal(formatActionLine('Shell', 'delay', body), 'kvorum lab delay m1 m2 200ms --one-way');
  assert.match(formatActionLine('TypeScript', 'delay', body), /^cluster\.setLinkFaults\(m1, m2, \{.*200.*\}\);$/);
  assert.equal(formatActionLine('TypeScript', 'kill', { member: 'new' }), 'await member_new.kill();');
  assert.equal(formatActionLine('TypeScript', 'kill', { member: 'etcd-0' }), 'await etcd_0.kill();');
  assert.equal(
    formatActionLine('Python', 'delay', body),
    'lab("delay", {"from": "m1", "to": "m2", "ms": 200, "oneWay": True})',
  );
});
