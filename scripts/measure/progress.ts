/**
 * Runs the steps of a measurement, and saves each result, so that an interrupted run can resume.
 *
 * Invariant: all results in a file have the setup that the file names.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { formatResults, type Results, type Setup } from './results.js';
import type { Step } from './steps.js';

interface RunOptions {
  /** The file with the results so far. */
  readonly path: string;
  /** Is called before and after each step, because another terminal can rebuild the package at any time. */
  readonly readSetup: () => Setup;
  readonly log: (line: string) => void;
}

/** Runs the steps without a result. Rejects at once if the setup differs, and at the end if a step has failed. */
export async function runSteps(steps: readonly Step[], { path, readSetup, log }: RunOptions): Promise<Results> {
  let results: Results = existsSync(path)
    ? JSON.parse(readFileSync(path, 'utf8'))
    : { setup: readSetup(), date: new Date().toISOString().slice(0, 10), steps: {} };
  const checkSetup = (): void => assertSameSetup(results.setup, readSetup(), path);
  checkSetup();
  const failed: string[] = [];
  for (const [at, { name, run }] of steps.entries()) {
    const isDone = name in results.steps;
    log(`step ${at + 1} of ${steps.length}: ${name}${isDone ? ', measured earlier' : ''}`);
    if (isDone) continue;
    const startedMs = performance.now();
    const result = await run().catch((error: Error) => void log(`  failed: ${error.message}`));
    const seconds = Math.round((performance.now() - startedMs) / 1_000);
    checkSetup();
    if (result === undefined) failed.push(name);
    else {
      results = { ...results, steps: { ...results.steps, [name]: { seconds, ...result } } };
      save(path, results);
    }
  }
  if (failed.length > 0)
    throw new Error(`steps have failed: ${failed.join(', ')}; run the command again to repeat them`);
  return results;
}

function assertSameSetup(saved: Setup, current: Setup, path: string): void {
  const names = (Object.keys(current) as (keyof Setup)[]).filter(name => saved[name] !== current[name]);
  if (names.length === 0) return;
  const changes = names.map(name => `${name} was ${saved[name]}, and is ${current[name]}`).join('; ');
  throw new Error(`cannot mix versions or machines: ${changes}. To measure everything again, delete ${path}`);
}

function save(path: string, results: Results): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.new`, formatResults(results));
  renameSync(`${path}.new`, path);
}
