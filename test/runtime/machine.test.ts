/** The machine's resources and the pool's use of them, with imitated cgroups. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import { type TestContext, test } from 'node:test';
import { MACHINE_RESOURCES } from '../../src/pool/resources.js';
import { countUsableCpus, readCpuQuota, readMemory } from '../../src/runtime/machine.js';
import { withStubs } from '../support/built-in-stub.js';
import { imitatePlatform } from '../support/platform.js';

const MIB = 2 ** 20;

interface Machine {
  /** The text of /proc/self/cgroup. */
  readonly cgroup?: string;
  /** The files below /sys/fs/cgroup. */
  readonly files?: Readonly<Record<string, string | number>>;
  /** The results of Node's calls, in MiB. */
  readonly free?: number;
  readonly constrained?: number;
  readonly available?: number;
}

function runOn<Result>(t: TestContext, machine: Machine, action: () => Result): Result {
  const { cgroup = '0::/', files = {}, free = 8_000, constrained = 0, available = free } = machine;
  imitatePlatform(t, { reportsAvailableMemory: true });
  t.mock.method(process, 'constrainedMemory', () => constrained * MIB);
  t.mock.method(process, 'availableMemory', () => available * MIB);
  t.mock.method(process.memoryUsage, 'rss', () => 100 * MIB);
  const readFileSync = (path: string) =>
    `${path === '/proc/self/cgroup' ? cgroup : (files[path.replace('/sys/fs/cgroup/', '')] ?? assert.fail(path))}\n`;
  const system = { totalmem: () => 16_000 * MIB, freemem: () => free * MIB, availableParallelism: () => 8 };
  return withStubs(fs, { readFileSync }, () => withStubs(os, system, action));
}

const STAT = 'nr_periods 40\nnr_throttled 30';
const V1_CPU = { 'cpu/cpu.cfs_period_us': 100_000, 'cpu/cpu.stat': STAT };
const V1_CGROUP = '5:cpuset:/\n4:cpu,cpuacct:/docker/a\n3:memory:/docker/a\n0::/';

for (const [name, machine, cpus, usable] of [
  ['no cgroups', { cgroup: '' }, undefined, 8],
  ['v2 without a limit', { files: { 'cpu.max': 'max 100000' } }, undefined, 8],
  ['v1 without a limit', { cgroup: V1_CGROUP, files: { ...V1_CPU, 'cpu/cpu.cfs_quota_us': -1 } }, undefined, 8],
  ['v2', { files: { 'cpu.max': '50000 100000', 'cpu.stat': STAT } }, 0.5, 0.5],
  ['v1', { cgroup: V1_CGROUP, files: { ...V1_CPU, 'cpu/cpu.cfs_quota_us': 150_000 } }, 1.5, 1.5],
  ['a limit above the CPUs', { files: { 'cpu.max': '20 1', 'cpu.stat': STAT } }, 20, 8],
  [
    'a stricter parent',
    { cgroup: '0::/a/b', files: { 'a/b/cpu.max': '4 1', 'a/cpu.max': '2 1', 'a/cpu.stat': STAT } },
    2,
    2,
  ],
] as const) {
  test(`the CPU quota with ${name} is ${cpus}`, t => {
    const found = runOn(t, machine, () => [readCpuQuota(), countUsableCpus(readCpuQuota())]);
    assert.deepEqual(found, [cpus && { cpus, periods: 40, throttledPeriods: 30 }, usable]);
  });
}

for (const [name, machine, available, fits] of [
  ['a large machine with little free memory', { free: 600 }, 600, true],
  ['a large machine that is nearly full', { free: 300 }, 300, false],
  ['a container that other processes have filled', { constrained: 512, available: 12 }, 12, false],
  ['a container that is too small', { constrained: 256, available: 250 }, 250, false],
  ['an empty container on a full machine', { constrained: 4_000, available: 3_900, free: 200 }, 200, false],
] as const) {
  test(`${name} has ${available} MiB available, and a pool ${fits ? 'grows' : 'waits'}`, t => {
    const found = runOn(t, machine, () => [readMemory().availableBytes / MIB, MACHINE_RESOURCES.hasMemory(0, 1)]);
    assert.deepEqual(found, [available, fits]);
  });
}
