/** Runs `kvorum bench --script` as a command, on a cluster in a new folder. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { startTestCluster } from '../../support/cluster.js';
import { runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';

export const PUT = "export default ({ client, iteration }) => client.put('key/' + iteration, 'value');";
export const SHORT_GOAL = ['--rate', '50', '--seconds', '0.4', '--warmup', '0', '--max-p99', '60000'];

export async function bench(cwd: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const result = await runKvorum(['bench', ...args, '--json', '-'], { cwd, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  return {
    ...result,
    get report(): BenchReport {
      assert.notEqual(result.stdout, '', result.stderr);
      return JSON.parse(result.stdout) as BenchReport;
    },
  };
}

/** Starts a cluster in a new folder. `run` saves a script there as s.mjs, and measures it on that cluster. */
export async function startInFolder(t: TestContext, options: ClusterOptions = {}) {
  const cwd = temporaryDirectory(t);
  const dataDir = join(cwd, 'kvorum.data');
  const cluster = await startTestCluster(t, { dataDir, members: 1, logLevel: 'silent', ...options });
  const save = (source: string | Buffer): string[] => {
    writeFileSync(join(cwd, 's.mjs'), source);
    return ['--script', 's.mjs', '--running'];
  };
  const run = (source: string | Buffer, ...flags: string[]) => bench(cwd, [...save(source), ...flags]);
  return { cwd, cluster, client: cluster.client(), save, run };
}

/** Returns the calls, errors and failed comparisons of each method in the first measurement. */
export function countCalls({ outcomes }: BenchReport) {
  const rows = outcomes[0]!.script!.methods.map(each => [
    each.method,
    [each.calls, each.errors, each.failedComparisons],
  ]);
  return Object.fromEntries(rows);
}
