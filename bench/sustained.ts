/**
 * Measures the latency of 10,000 puts/s over a long time, with ever more keys and with auto-compaction.
 *
 *   node dist/bench/sustained.js [--auto-compaction-retention 0] [flags of kvorum bench, such as --key-space-size]
 *
 * By default, nearly every put creates a key, and a compaction runs every minute. After the warm-up of `kvorum bench`,
 * this prints the latencies, the seconds with slow writes, and each member's long turns, fsyncs and compactions.
 * Ten minutes take up to 9 GiB of disk space. The program fails if other processes have disturbed the measurement.
 */
import { parseArguments } from '../src/cli/args/parse.js';
import { BUSY_CPU_FRACTION } from '../src/cli/bench/busy.js';
import { benchOptions } from '../src/cli/bench/flags.js';
import { measure } from '../src/cli/bench/measure.js';
import { countErrors } from '../src/cli/bench/method.js';
import { count, milliseconds, percent } from '../src/cli/bench/numbers.js';
import { createProgram } from '../src/cli/bench/programs.js';
import { countSamplesAbove, subtractMetrics } from '../src/cli/bench/resources.js';
import { type Target, withTargets } from '../src/cli/bench/target.js';
import { printTable } from './samples.js';

const SLOW_MS = 100;
const LONG_SECONDS = 0.03;
const HISTOGRAMS = { turns: 'kvorum_turn_duration_seconds', fsyncs: 'etcd_disk_wal_fsync_duration_seconds' };
const SLICES = 'etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds';
const COMPACTIONS = 'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds';

const { values: given } = parseArguments(process.argv.slice(2), {
  ...benchOptions,
  'key-space-size': { ...benchOptions['key-space-size'], default: 1e9 },
  'auto-compaction-retention': { kind: 'text', default: '1m' },
});
const { 'auto-compaction-retention': retention, ...values } = given;
const load = { seconds: values.seconds ?? 600, 'key-size': 24 };
const { warmUps = [], cells } = createProgram({ ...values, ...load }, []);

await withTargets(['embedded'], ([target]) => run(target!), { flags: ['--auto-compaction-retention', retention] });

async function run(target: Target): Promise<void> {
  for (const cell of warmUps) await measure(cell, target, () => {});
  const before = await target.scrape();
  const outcome = await measure(cells[0]!, target, () => {});
  const after = await target.scrape();

  const { perSecond, latencyMs, timeline, resources } = outcome;
  const compacted = after[0]?.get('etcd_debugging_mvcc_compact_revision') ?? 0;
  const { otherLoad = 0, ownLoad = Number.NaN } = resources ?? {};
  if (otherLoad >= BUSY_CPU_FRACTION) throw new Error(`other processes used ${percent(otherLoad)} of the CPUs`);
  const latencies = (['p50', 'p99', 'p999', 'max'] as const).map(name => milliseconds(latencyMs[name]));
  printTable(
    ['rate', 'failed puts', 'p50', 'p99', 'p99.9', 'maximum', 'CPUs in use'],
    [[`${count(perSecond)}/s`, count(countErrors(outcome)), ...latencies, percent(ownLoad)]],
  );
  console.log(`compacted to revision ${count(compacted)}`);
  console.log(resources);
  const slow = timeline.p99Ms.flatMap((p99, at) =>
    p99 > SLOW_MS ? Math.floor((at * timeline.intervalMs) / 1_000) : [],
  );
  console.log(`seconds with writes above ${SLOW_MS} ms: ${[...new Set(slow)].join(' ') || 'none'}`);
  for (const [at, metrics] of after.entries()) {
    const added = subtractMetrics(metrics, before[at]!);
    for (const [label, histogram] of Object.entries(HISTOGRAMS)) {
      const counts = countSamplesAbove(added, histogram)
        .filter(([bound, samples]) => bound >= LONG_SECONDS && samples > 0)
        .map(([bound, samples]) => `${count(samples)} above ${count(bound * 1_000)} ms`);
      console.log(`${target.endpoints[at]} ${label}: ${counts.join(', ') || 'no long ones'}`);
    }
    const read = (name: string): string => count(added.get(name) ?? 0);
    const slices = `${read(`${SLICES}_count`)} slices in ${read(`${SLICES}_sum`)} ms`;
    console.log(`${target.endpoints[at]} compactions: ${read(`${COMPACTIONS}_count`)} finished, ${slices}`);
  }
}
