/**
 * Validates the crash harness: it must accept a server that is known to be correct, and detect disks and servers that
 * are known to lose data. Otherwise the other crash tests prove nothing.
 */
import { type TestContext, test } from 'node:test';
import { requireEtcd } from '../support/etcd.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { type CycleOptions, runCycles, runUntilCaught } from './cycles.js';
import { requireFaultyDisk } from './faulty-disk.js';
import { COMPACT_OFTEN, planEtcd, planKvorum } from './server-run.js';

function optionsFor(t: TestContext, program: string, flags: readonly string[] = []): CycleOptions {
  const seed = singleSeed(t);
  return {
    plan: root => planEtcd(root, program, flags),
    // etcd may never become ready again if the power is cut while it creates its directory.
    moments: 'load',
    crash: 'power-cut',
    cycles: 8,
    cyclesPerDirectory: 8,
    seed,
  };
}

test('the crash harness accepts etcd under power cuts', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined || !(await requireFaultyDisk(t))) return;
  const totals = await runCycles(optionsFor(t, etcd.server));
  const events = requireEvents(t, ['acknowledged writes', 'unsynced changes']);
  events.count('acknowledged writes', totals.acknowledged);
  events.count('unsynced changes', totals.pending + totals.namesLost);
});

test('the crash harness detects etcd on a disk that ignores fsync', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined || !(await requireFaultyDisk(t))) return;
  t.diagnostic(await runUntilCaught({ ...optionsFor(t, etcd.server), lying: true, cycles: 25 }));
});

test('the crash harness detects etcd with --unsafe-no-fsync', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined || !(await requireFaultyDisk(t))) return;
  t.diagnostic(await runUntilCaught({ ...optionsFor(t, etcd.server, ['--unsafe-no-fsync']), cycles: 25 }));
});

test('the crash harness detects kvorum on a disk that ignores fsync', async t => {
  if (!(await requireFaultyDisk(t))) return;
  const plan = (root: string) => planKvorum(root, 3, COMPACT_OFTEN);
  t.diagnostic(
    await runUntilCaught({
      plan,
      crash: 'power-cut',
      cycles: 25,
      cyclesPerDirectory: 25,
      seed: singleSeed(t),
      moments: 'load',
      lying: true,
    }),
  );
});
