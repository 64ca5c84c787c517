/** What was done in the console, as lines of a test. ../long-recording.test.ts runs them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lineOf } from '../../../src/console/words/recording.js';

test('a line says the same in each language', () => {
  const body = { from: 'm1', to: 'm2', ms: 200, oneWay: true };
  assert.equal(lineOf('Shell', 'delay', body), 'kvorum lab delay m1 m2 200ms --one-way');
  assert.match(lineOf('TypeScript', 'delay', body), /^cluster\.setLinkFaults\(m1, m2, \{.*200.*\}\);$/);
  assert.equal(lineOf('TypeScript', 'kill', { member: 'new' }), 'await member_new.kill();');
  assert.equal(lineOf('TypeScript', 'kill', { member: 'etcd-0' }), 'await etcd_0.kill();');
  assert.equal(lineOf('Python', 'delay', body), 'lab("delay", {"from": "m1", "to": "m2", "ms": 200, "oneWay": True})');
});
