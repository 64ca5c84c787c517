/**
 * Runs a Kubernetes-like load and checks every watch guarantee on everything delivered. The run against a real etcd
 * shows that the checks demand no more than etcd provides, and that they find its known bugs. The run against kvorum
 * kills or isolates one member after another.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startCluster } from 'kvorum';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { checkRun, type Recording } from './checker.js';
import { CALL_DEADLINE_MS, CLUSTER_OPTIONS, createFaultInjector } from './faults.js';
import { ETCD_FLAGS, type LoadOptions, runLoad } from './load.js';
import { ETCD, type Rules, STRICT } from './validators.js';

const DURATION_MS = 30_000;
/** Per server, of three. Slow readers and resumed watches are then overtaken sometimes, but not always. */
const COMPACT_ANYWHERE_EVERY_MS = 2_000;

/** Minimum counts for a run to be meaningful. */
const MIN_COUNTS: Readonly<Record<string, number>> = {
  acknowledged: 500,
  reads: 50,
  compactions: 2,
  watches: 150,
  events: 10_000,
  progress: 50,
};

async function runAndCheck(
  t: TestContext,
  rules: Rules,
  options: Omit<LoadOptions, 'seed' | 'durationMs'>,
): Promise<Recording> {
  const seed = singleSeed(t);
  const recording = await runLoad({
    seed,
    durationMs: DURATION_MS,
    acknowledgedMin: MIN_COUNTS.acknowledged!,
    ...options,
  });
  const report = checkRun(recording, rules);
  t.diagnostic(JSON.stringify(report.failures));
  assert.deepEqual(report.violations.slice(0, 20), []);
  requireEvents(t, MIN_COUNTS).countAll(Object.entries(report.counts));
  return recording;
}

test('a three-member etcd under a Kubernetes load shows only its known watch violations', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const cluster = await startEtcd({ members: 3, flags: ETCD_FLAGS });
  try {
    const recording = await runAndCheck(t, ETCD, { endpoints: cluster.endpoints });
    assert.deepEqual(checkRun(recording, ETCD).failures, {});
  } finally {
    await cluster.stop();
  }
});

test('kvorum keeps all watch guarantees under a Kubernetes load while members are killed or isolated', async t => {
  await using cluster = await startCluster({ ...CLUSTER_OPTIONS, logLevel: 'silent' });
  const endpoints = cluster.endpoints.map(url => url.replace('http://', ''));
  const counts = { kills: 0, isolations: 0 };
  const faults = createFaultInjector(cluster, counts);
  await runAndCheck(t, STRICT, {
    endpoints,
    faults,
    callDeadlineMs: CALL_DEADLINE_MS,
    compactAnywhereEveryMs: COMPACT_ANYWHERE_EVERY_MS,
  });
  t.diagnostic(JSON.stringify(counts));
  requireEvents(t, { faults: 2 }).count('faults', counts.kills + counts.isolations);
});
