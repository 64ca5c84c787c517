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
import { listDefaultJobs, listIntegrationJobs } from './runner/suites.js';

const { values, positionals } = parseArgs({
  options: {
    integration: { type: 'boolean', default: false },
    record: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});

const isWithin = (name: string, path: string): boolean => name === path || name.startsWith(`${path}/`);
const suite = values.integration ? listIntegrationJobs(process.env.SEEDS) : listDefaultJobs();
const paths = positionals.map(path => path.replaceAll('\\', '/').replace(/^test\/|\/$|\.test\.ts$/g, ''));
for (const path of paths) {
  if (suite.some(({ name }) => isWithin(name, path))) continue;
  console.error(`the suite has no test file in ${path}; files named long* need --integration`);
  process.exit(2);
}

const report = new Report();
const selected = suite.filter(({ name }) => paths.length === 0 || paths.some(path => isWithin(name, path)));
await runJobs(selected, report);
if (values.record) recordDurations(report.results, [...listDefaultJobs(), ...listIntegrationJobs()]);
process.exitCode = report.finish() ? 0 : 1;
