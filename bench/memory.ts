/**
 * Measures the memory of an idle watcher and of a lease, as the growth of the server's RSS.
 *
 * Every scenario uses a new cluster that has served a few puts. Both readings wait until the RSS is stable. No GC is
 * forced on either side, so garbage from the setup is included. For etcd, the three processes are summed. The RSS of a
 * garbage-collected process varies by about 20 MiB, so the result for 10,000 objects is only accurate to 2 KiB. Use the
 * results for 50,000 or 100,000.
 *
 * Each watcher has its own key. The watchers use 100 streams on 30 connections to all members, whose cost is included.
 */
import { grantLeases } from '../src/load/grants.js';
import { type ResidentMemory, readResidentMemory } from '../src/load/processes.js';
import { delay } from '../src/load/waiting.js';
import { openWatchers } from '../src/load/watchers.js';
import { putEach, type Running } from './scenarios.js';

export interface MemoryScenario {
  readonly name: string;
  readonly count: number;
  /** Creates the watchers or leases. Resolves to a function that releases them. */
  readonly create: (endpoints: readonly string[]) => Promise<() => void>;
}

export interface MemoryMeasurement {
  readonly beforeBytes: number;
  readonly afterBytes: number;
  /** RSS growth per watcher or lease. */
  readonly bytesEach: number;
  /** The part of `bytesEach` that is not backed by a mapped file. */
  readonly anonymousBytesEach: number;
}

const LEASE_TTL_SECONDS = 3_600;
const STREAMS = 100;
const CONNECTIONS = 30;
const WARM_PUTS = 1_000;
/** The RSS is stable once it has changed by at most `SETTLE_SHARE` during this many seconds. */
const SETTLE_SECONDS = 10;
const SETTLE_SHARE = 0.01;
const SETTLE_SECONDS_MAX = 60;

export const memoryScenarios: readonly MemoryScenario[] = [
  { name: 'watchers-10000', count: 10_000, create: endpoints => createWatchers(endpoints, 10_000) },
  { name: 'watchers-50000', count: 50_000, create: endpoints => createWatchers(endpoints, 50_000) },
  { name: 'leases-10000', count: 10_000, create: endpoints => createLeases(endpoints, 10_000) },
  { name: 'leases-100000', count: 100_000, create: endpoints => createLeases(endpoints, 100_000) },
];

/** Runs a scenario on a fresh cluster. */
export async function measureMemory(scenario: MemoryScenario, running: Running): Promise<MemoryMeasurement> {
  const { subject, endpoints, settings } = running;
  await putEach(endpoints, WARM_PUTS, settings.valueBytes);
  const before = await settled(subject.pids);
  const end = await scenario.create(endpoints);
  const after = await settled(subject.pids);
  end();
  return {
    beforeBytes: before.bytes,
    afterBytes: after.bytes,
    bytesEach: (after.bytes - before.bytes) / scenario.count,
    anonymousBytesEach: (after.anonymousBytes - before.anonymousBytes) / scenario.count,
  };
}

async function createWatchers(endpoints: readonly string[], watchers: number): Promise<() => void> {
  const raise = (error: Error) => {
    throw error;
  };
  const open = await openWatchers(
    endpoints,
    { keys: watchers, watchers, streams: STREAMS, connections: CONNECTIONS },
    () => {},
    raise,
  );
  return () => {
    for (const connection of open) connection.close();
  };
}

async function createLeases(endpoints: readonly string[], leases: number): Promise<() => void> {
  await grantLeases(endpoints, leases, LEASE_TTL_SECONDS);
  return () => {};
}

async function settled(pids: readonly number[]): Promise<ResidentMemory> {
  const readings: ResidentMemory[] = [];
  for (;;) {
    const reading = readResidentMemory(pids);
    if (reading === undefined) throw new Error('cannot read the RSS of a process on this system');
    readings.push(reading);
    const last = readings.slice(-SETTLE_SECONDS - 1).map(({ bytes }) => bytes);
    const moved = Math.max(...last) - Math.min(...last);
    if (readings.length > SETTLE_SECONDS_MAX) return reading;
    if (readings.length > SETTLE_SECONDS && moved <= SETTLE_SHARE * reading.bytes) return reading;
    await delay(1000);
  }
}
