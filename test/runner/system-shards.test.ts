/** `--shard K/N` of the test runner, and the shards of the GitHub workflow. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { runCommand } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { TIERS } from '../support/tier.js';
import { recordedSecondsOf } from './durations.js';
import { listJobs } from './jobs.js';
import type { Job } from './run-file.js';
import { estimateCoreSeconds } from './schedule.js';
import { divideIntoShards, selectShard } from './shards.js';

/** The durations are recorded on a machine with two cores. */
const CORES = 2;
const SHARD_SECONDS_MAX = 15 * 60;

const workflow = parse(readFileSync(join(packageRoot, '.github', 'workflows', 'test.yml'), 'utf8')) as {
  jobs: { integration: { container: { options: string }; strategy: { matrix: { part: string[] } } } };
};
const { container, strategy } = workflow.jobs.integration;
const workflowShards = strategy.matrix.part.flatMap(part => /^integration (.*)/.exec(part)?.[1] ?? []);
const integrationJobs = listJobs(['integration']);

const listNames = (jobs: readonly Job[]): string[] => jobs.map(job => JSON.stringify(job)).sort();
const sumCoreSeconds = (jobs: readonly Job[]): number => jobs.reduce((sum, job) => sum + estimateCoreSeconds(job), 0);
const runTests = (...args: string[]) =>
  runCommand(process.execPath, [join(packageRoot, 'dist', 'test', 'run.js'), ...args]);

test('any number of shards has every job once, and their durations differ by at most one job', () => {
  const jobs = listJobs(TIERS);
  const longestJob = Math.max(...jobs.map(estimateCoreSeconds));
  for (const count of [1, 2, 3, 7, 50, jobs.length]) {
    const shards = divideIntoShards(jobs, count);
    assert.deepEqual(listNames(shards.flat()), listNames(jobs));
    const seconds = shards.map(sumCoreSeconds);
    assert.ok(Math.min(...seconds) > 0 && Math.max(...seconds) - Math.min(...seconds) <= longestJob, `${seconds}`);
  }
});

test("the workflow's shards run every job of the integration tier once, next to the other checks", () => {
  const jobs = workflowShards.flatMap(shard => selectShard(integrationJobs, shard));
  assert.deepEqual(listNames(jobs), listNames(integrationJobs));
  assert.ok(strategy.matrix.part.includes('checks'));
});

test("each of the workflow's shards takes at most 15 minutes by the recorded durations", () => {
  for (const shard of workflowShards) {
    const jobs = selectShard(integrationJobs, shard);
    // At worst, the slowest file ends alone.
    const seconds = sumCoreSeconds(jobs) / CORES + Math.max(...jobs.map(recordedSecondsOf));
    assert.ok(seconds <= SHARD_SECONDS_MAX, `shard ${shard} takes ${seconds} s; add a shard to the workflow`);
  }
});

test("the workflow's container may mount the disks that integration tests need", () => {
  assert.ok(container.options.split(' ').includes('--privileged'));
});

test('separate runs of the runner with --shard run each selected file once', async () => {
  const files = ['runner/watchdog', 'support/required-events', 'support/wait'];
  const ran: string[][] = [];
  for (const shard of ['1/2', '2/2']) {
    const { code, stdout } = await runTests('--shard', shard, ...files);
    assert.equal(code, 0, stdout);
    ran.push(files.filter(name => stdout.includes(name)));
  }
  assert.deepEqual(ran.flat().sort(), files);
  assert.deepEqual(ran.map(names => names.length).sort(), [1, 2]);
});

test('the runner rejects a shard that does not exist or is empty, and --record with --shard', async () => {
  for (const text of ['', '1', '0/2', '3/2', '1/0', '1.5/2', '1/2/3', `1/${integrationJobs.length + 1}`]) {
    assert.throws(() => selectShard(integrationJobs, text), RangeError, text);
  }
  const { code, stdout, stderr } = await runTests('--record', '--shard', '1/1', 'support/wait');
  assert.deepEqual([code, stdout], [1, '']);
  assert.match(stderr, /--record with --shard/);
});
