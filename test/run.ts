/**
 * Runs a suite of the last build:
 *
 *     node dist/test/run.js [--integration] [--record] [PATH...]
 *
 *   --integration   runs the files that CI adds, instead of those of `npm test`
 *   --record        updates test/runner/durations.json, by which slow files start first
 *   PATH            runs only the suite's files in this folder, or this file: `client`, `test/client/lock.test.ts`
 *
 * A failed test is never retried.
 */
import { parseArgs } from 'node:util';
import { Report } from './runner/report.js';
import { recordDurations, runJobs } from './runner/schedule.js';
import { selectJobs } from './runner/select.js';
import { listDefaultJobs, listIntegrationJobs } from './runner/suites.js';

const { values, positionals } = parseArgs({
  options: {
    integration: { type: 'boolean', default: false },
    record: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});

const suite = values.integration ? listIntegrationJobs(process.env.SEEDS) : listDefaultJobs();
const selected = selectJobs(suite, positionals, 'files named long* need --integration');
const report = new Report();
await runJobs(selected, report);
if (values.record) recordDurations(report.results, [...listDefaultJobs(), ...listIntegrationJobs()]);
process.exitCode = report.finish() ? 0 : 1;
