/**
 * Runs tests of the last build:
 *
 *     node dist/test/run.js [--quick] [--system] [--integration] [--soak-only] [--shard K/N | --record] [PATH...]
 *
 *   --quick         runs the tier of `npm test`
 *   --system        runs the files named system-*
 *   --integration   runs the files named long-*, and more seeds of the randomized files
 *   --soak-only     runs the files that are in no tier, with which every soak begins
 *   --shard K/N     divides the selected files into N shards of about equal duration, and runs the Kth
 *   --record        updates test/runner/durations.json, by which slow files start first and shards are balanced
 *   PATH            runs only the files in this folder, or this file: `client`, `test/client/system-lock.test.ts`
 *
 * The default is `--quick --system`. A failed test is never retried.
 */
import { parseArgs } from 'node:util';
import { recordDurations } from './runner/durations.js';
import { listJobs, listSoakOnlyJobs } from './runner/jobs.js';
import { Report } from './runner/report.js';
import { runJobs } from './runner/schedule.js';
import { selectJobs } from './runner/select.js';
import { selectShard } from './runner/shards.js';
import { NPM_ONLY_TIERS, TIERS } from './support/tier.js';

const { values, positionals } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    system: { type: 'boolean', default: false },
    integration: { type: 'boolean', default: false },
    'soak-only': { type: 'boolean', default: false },
    shard: { type: 'string' },
    record: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});

if (values.record && values.shard !== undefined) {
  throw new Error('cannot use --record with --shard: new durations would change the other shards; record a whole run');
}

const tiers = TIERS.filter(tier => values[tier]);
const jobs = [
  ...listJobs(tiers, process.env.SEEDS),
  ...(values['soak-only'] ? listSoakOnlyJobs(process.env.SEEDS) : []),
];
const remedy = 'files named system-* need --system, and long-* need --integration or --soak-only';
const selected = selectJobs(jobs.length > 0 ? jobs : listJobs(NPM_ONLY_TIERS), positionals, remedy);
const report = new Report();
await runJobs(values.shard === undefined ? selected : selectShard(selected, values.shard), report);
if (values.record) recordDurations(report.results, [...listJobs(TIERS), ...listSoakOnlyJobs()]);
process.exitCode = report.finish() ? 0 : 1;
