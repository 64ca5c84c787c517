/** The mutants match the compiled code, and shrinking minimizes a failing plan. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../support/package-root.js';
import { CLIENT_MUTANTS } from './client/mutants.js';
import { MUTANTS } from './mutants.js';
import { generatePlan, type Plan } from './plan.js';
import { shrink } from './shrink.js';

test('every mutant matches its compiled file exactly once', () => {
  for (const [name, { file, from }] of Object.entries({ ...MUTANTS, ...CLIENT_MUTANTS })) {
    const text = readFileSync(join(packageRoot, 'dist', 'src', 'member', `${file}.js`), 'utf8');
    assert.equal(text.split(from).length, 2, name);
  }
  assert.ok(Object.keys(MUTANTS).length >= 40);
});

test('shrink removes everything from a plan that the failure does not need', () => {
  const plan = generatePlan(7, 2_000);
  const needed = plan.faults[3]!;
  const failureOf = ({ faults, calls, limits }: Plan): string | undefined =>
    faults.includes(needed) && calls > needed.after && limits.walFileBytes !== undefined ? 'invariant' : undefined;
  const walFileBytes = 16 << 10;
  const shortest = shrink({ ...plan, limits: { ...plan.limits, walFileBytes } }, failureOf);
  const { seed, keys, thinkTimeMs } = shortest;
  const rest = {
    seed,
    keys,
    thinkTimeMs,
    logins: false,
    finalChecks: [],
    syncMs: [],
    hasRemotePeers: false,
    memberIdStep: 1,
    members: 3,
    clients: 1,
    settings: {},
    limits: { walFileBytes },
  };
  assert.deepEqual(shortest, { ...rest, calls: needed.after + 1, faults: [needed] });
});
