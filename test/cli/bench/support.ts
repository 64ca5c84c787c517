/** Runs `kvorum bench` in a test. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { MatrixReport } from '../../../src/cli/bench/report/report.js';
import { KVORUM, readOutput, runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';

/** Flags that scale every group down. */
export const SMALL = [
  '--pairs',
  '1',
  '--seconds',
  '0.1',
  '--warmup',
  '0',
  '--key-space-size',
  '200',
  '--leases',
  '100',
];

export async function bench(t: TestContext, args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
  const json = join(temporaryDirectory(t), 'report.json');
  const output = await runKvorum(['bench', ...args, '--json', json], {
    env: variables,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  assert.notEqual(output.stdout, '', output.stderr);
  return { ...output, report: JSON.parse(readFileSync(json, 'utf8')) as MatrixReport };
}

export function countFigures({ groups = [] }: MatrixReport): Record<string, number> {
  return Object.fromEntries(groups.map(({ name, figures }) => [name, figures.length]));
}

/** Runs `kvorum bench`, which must succeed, and resolves with its output. */
export const runBench = (...args: string[]) =>
  readOutput(process.execPath, [KVORUM, 'bench', ...args], { timeoutMs: SLOW_STEP_TIMEOUT_MS });
