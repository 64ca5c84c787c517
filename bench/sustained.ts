/**
 * Measures the latency of 10,000 puts/s over a long time, with ever more keys and with auto-compaction.
 *
 *   node dist/bench/sustained.js [flags of kvorum bench, such as --seconds, --rate or --sequential-keys]
 *
 * Nearly every put creates a key. A compaction runs every minute, and reads every record. After the warm-up of
 * `kvorum bench`, this prints the latencies, the seconds with slow writes, and each member's long turns and fsyncs.
 * Ten minutes take 9 GB of disk space.
 */
import { parseArguments } from '../src/cli/args/parse.js';
import { benchOptions } from '../src/cli/bench/flags.js';
import { measure } from '../src/cli/bench/measure.js';
import { countErrors } from '../src/cli/bench/method.js';
import { count, milliseconds } from '../src/cli/bench/numbers.js';
import { createProgram } from '../src/cli/bench/programs.js';
import { countSamplesAbove, subtractMetrics } from '../src/cli/bench/resources.js';
import { type Target, withTargets } from '../src/cli/bench/target.js';

const SLOW_MS = 100;
const LONG_SECONDS = 0.03;
const HISTOGRAMS = { turns: 'kvorum_turn_duration_seconds', fsyncs: 'etcd_disk_wal_fsync_duration_seconds' };

const { values } = parseArguments(process.argv.slice(2), benchOptions);
const load = { seconds: values.seconds ?? 600, 'key-size': 24, 'key-space-size': 1e9 };
const { warmUps = [], cells } = createProgram({ ...values, ...load }, []);

await withTargets(['embedded'], ([target]) => run(target!), { flags: ['--auto-compaction-retention', '1m'] });

async function run(target: Target): Promise<void> {
  for (const cell of warmUps) await measure(cell, target, () => {});
  const before = await target.scrape();
  const outcome = await measure(cells[0]!, target, () => {});
  const after = await target.scrape();

  const { perSecond, latencyMs, timeline, resources } = outcome;
  const compacted = after[0]?.get('etcd_debugging_mvcc_compact_revision') ?? 0;
  console.log(`${count(perSecond)} puts/s, ${countErrors(outcome)} failed, compacted to revision ${count(compacted)}`);
  console.log(
    (['p50', 'p99', 'p999', 'max'] as const).map(name => `${name} ${milliseconds(latencyMs[name])}`).join(', '),
  );
  console.log(resources);
  const slow = timeline.p99Ms.flatMap((p99, at) =>
    p99 > SLOW_MS ? Math.floor((at * timeline.intervalMs) / 1_000) : [],
  );
  console.log(`seconds with writes above ${SLOW_MS} ms: ${[...new Set(slow)].join(' ') || 'none'}`);
  for (const [at, metrics] of after.entries()) {
    for (const [label, histogram] of Object.entries(HISTOGRAMS)) {
      const counts = countSamplesAbove(subtractMetrics(metrics, before[at]!), histogram)
        .filter(([bound, samples]) => bound >= LONG_SECONDS && samples > 0)
        .map(([bound, samples]) => `${count(samples)} above ${count(bound * 1_000)} ms`);
      console.log(`${target.endpoints[at]} ${label}: ${counts.join(', ') || 'no long ones'}`);
    }
  }
}
