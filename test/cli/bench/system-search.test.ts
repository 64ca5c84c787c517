/** `kvorum bench --rate max` as a user runs it. A busy machine lowers a maximum, so the tests assert only upper bounds. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { bench } from './support.js';

async function search(t: TestContext, flags: readonly string[], options: ClusterOptions = {}) {
  const { endpoints } = await startTestCluster(t, { members: 1, ...options });
  const result = await bench(t, ['--rate', 'max', '--endpoints', endpoints.join(), '--warmup', '0', ...flags]);
  return { ...result, report: result.report as BenchReport };
}

function saveScript(t: TestContext, source: string): string {
  const path = join(temporaryDirectory(t), 'script.mjs');
  writeFileSync(path, source);
  return path;
}

test('--rate max sets a script up once, and stays below the capacity at which the script rejects work', async t => {
  // An iteration holds a lock for 50 ms, and at most three may hold or await it.
  const script = saveScript(
    t,
    `import { setTimeout } from 'node:timers/promises';
    let lock;
    let waiting = 0;
    export const setup = () => console.log('setup has run');
    export default async function ({ client }) {
      if (waiting === 3) throw new Error('overloaded');
      waiting++;
      await (lock = Promise.all([lock, client.put('key', 'value')]).then(() => setTimeout(50)));
      waiting--;
    }`,
  );
  const { code, report, stdout, stderr } = await search(t, ['--script', script, '--seconds=0.3', '--max-p99=60000']);
  const best = report.trials![0]!.findLast(({ rate }) => rate === report.maxRate)!;
  assert.deepEqual([code, best.shortfalls, report.outcomes[0]!.fromMs], [0, [], best.fromMs]);
  assert.ok(best.rate! <= 40 && best.script !== undefined, stdout);
  assert.equal(`${stdout}${stderr}`.match(/setup has run/g)?.length, 1);
});

test('--rate max finds no maximum for a script that also fails with one iteration in flight', async t => {
  const script = saveScript(t, "export default ({ client }) => client.put('key', 'value', { lease: 1n });");
  const { code, report, stdout } = await search(t, ['--script', script, '--seconds', '0.2']);
  assert.deepEqual([code, report.maxRate, report.trials![0]!.map(({ rate }) => rate)], [1, null, [10, undefined]]);
  assert.match(stdout, /requested lease not found/);
});

test('put --rate max names the quota instead of a maximum if the store has no room for the search', async t => {
  const flags = ['put', '--val-size', '100000', '--seconds', '1', '--max-p99', '60000'];
  const { code, report } = await search(t, flags, { quotaBackendBytes: 2 ** 20 });
  assert.deepEqual([code, report.maxRate, report.verdicts![0]!.causes[0]!.kind], [1, null, 'quota']);
});
