/**
 * Searches for failures that CI's fixed seeds and single run cannot find:
 *
 *     npm run soak -- [--minutes 60] [--releases 20,22,24,26]
 *
 * The files that CI leaves out run first, without a time limit, so that even the shortest soak runs each of them.
 *
 * The memory soak then takes a tenth of the time. For the rest, all test files run in random order and with new seeds,
 * again and again: the integration tests on this release of Node.js, and the others on every release. Other releases
 * come from conda-forge. The files that are running when the time is over still finish.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { fetchNodeRelease } from './platform/node-release.js';
import { runForExitCode } from './platform/tools.js';
import { listJobs, listSoakOnlyJobs } from './runner/jobs.js';
import { Report } from './runner/report.js';
import type { Job } from './runner/run-file.js';
import { runJobs } from './runner/schedule.js';
import { packageRoot } from './support/package-root.js';
import { NPM_ONLY_TIERS, tierOf } from './support/tier.js';

/** Number of jobs that are scheduled together. It is small, so that a short soak runs files of both kinds. */
const BATCH_SIZE = 24;
const MEMORY_SOAK_SHARE = 0.1;

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, releases: { type: 'string', default: '20,22,24,26' } },
});
const minutes = Number(values.minutes);
if (!(minutes > 0)) exitWithError(`--minutes must be a positive number, got ${values.minutes}`);
if (!/^\d+(,\d+)*$/.test(values.releases))
  exitWithError(`--releases must be major versions of Node.js, such as 20,26, got ${values.releases}`);

const nodes = values.releases.split(',').map(Number).map(findNode);
const report = new Report();
console.log('The files that only the soak runs:\n');
await runJobs(listSoakOnlyJobs(), report);
const endMs = performance.now() + minutes * 60_000;
const isMemoryStable = runMemorySoak();
const isTimeOver = (): boolean => performance.now() >= endMs;
for (let pass = 1; !isTimeOver(); pass++) {
  const jobs = shuffle(listSoakJobs());
  console.log(`\nPass ${pass}, with ${jobs.length} files:\n`);
  while (jobs.length > 0 && !isTimeOver()) await runJobs(jobs.splice(0, BATCH_SIZE), report, isTimeOver);
}
const havePassed = report.finish();
if (!isMemoryStable) console.log('\nThe memory soak has failed; its output precedes pass 1.');
process.exitCode = havePassed && isMemoryStable ? 0 : 1;

function exitWithError(message: string): never {
  console.error(message);
  process.exit(2);
}

/** Returns the job property that selects a release of Node.js. */
function findNode(major: number): Pick<Job, 'node'> {
  if (major === Number.parseInt(process.versions.node, 10)) return {};
  try {
    return { node: join(fetchNodeRelease(major), 'node') };
  } catch (error) {
    return exitWithError(`cannot install Node.js ${major}: ${(error as Error).message}; omit it from --releases`);
  }
}

function runMemorySoak(): boolean {
  if (process.platform !== 'linux') {
    console.log('The memory soak is skipped, because it needs Linux.');
    return true;
  }
  const program = join(packageRoot, 'dist', 'bench', 'soak.js');
  return runForExitCode([process.execPath, program, `--minutes=${minutes * MEMORY_SOAK_SHARE}`]) === 0;
}

function listSoakJobs(): Job[] {
  const withNewSeeds = (seeds = `${randomInt(2 ** 30)}-`) => [
    ...listJobs(['integration'], seeds),
    ...listSoakOnlyJobs(seeds),
  ];
  const isLong = ({ name }: Job): boolean => tierOf(name) === 'integration';
  const onEveryRelease = nodes.flatMap(node =>
    [...listJobs(NPM_ONLY_TIERS), ...withNewSeeds().filter(job => !isLong(job))].map(job => ({ ...job, ...node })),
  );
  return [...onEveryRelease, ...withNewSeeds().filter(isLong)];
}

function shuffle<Element>(elements: readonly Element[]): Element[] {
  const keyed = elements.map(element => ({ element, key: Math.random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ element }) => element);
}
