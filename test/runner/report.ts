/** The output of a test run: a line for each file, and at the end the slowest files, the failures and the counts. */
import { relative } from 'node:path';
import { platform } from '../../src/runtime/platform.js';
import type { FileEvent, Outcome } from './events.js';
import type { Job, JobResult } from './run-file.js';

const SLOW_FILES = 10;
/** Number of characters of a failed file's output that are shown. */
const OUTPUT_LENGTH_MAX = 8_000;
/** In the order of node:test. */
const OUTCOMES: readonly Outcome[] = ['suites', 'pass', 'fail', 'cancelled', 'skipped', 'todo'];
/** cmd.exe has no single quotes. */
const QUOTE = platform.hasPosixShell ? "'" : '"';

export class Report {
  readonly results: JobResult[] = [];
  readonly #print: (text: string) => void;
  readonly #startMs = performance.now();

  constructor(print: (text: string) => void = console.log) {
    this.#print = print;
  }

  /** Prints the line of a file. A failure is printed at once as well, in case the run is interrupted. */
  add(result: JobResult): void {
    this.results.push(result);
    this.#print(formatLine(result));
    for (const { name, reason } of select(result, 'skip')) this.#print(`    skipped: ${name} (${reason})`);
    if (hasFailed(result)) this.#print(formatFailure(result));
  }

  /** Prints the summary, and returns whether the run has passed. A run in which no test passes fails. */
  finish(): boolean {
    const slowest = this.results.toSorted((a, b) => b.wallMs - a.wallMs).slice(0, SLOW_FILES);
    this.#print(`\nSlowest files:\n\n${slowest.map(formatLine).join('\n')}`);
    const failed = this.results.filter(hasFailed);
    if (failed.length > 0) this.#print('\nFailed files:\n');
    for (const result of failed) this.#print(`${formatLine(result)}\n${formatFailure(result)}`);
    const outcomes = this.results.flatMap(listOutcomes);
    if (!outcomes.includes('pass')) this.#print('\nNo test has passed.');
    const cpuMs = this.results.reduce((sum, result) => sum + cpuMsOf(result), 0);
    this.#print(`\n${this.results.length} files, ${failed.length} failed, ${formatSeconds(cpuMs)} of CPU time\n`);
    this.#print(`ℹ tests ${outcomes.filter(outcome => outcome !== 'suites').length}`);
    for (const name of OUTCOMES) this.#print(`ℹ ${name} ${outcomes.filter(outcome => outcome === name).length}`);
    this.#print(`ℹ duration_ms ${Math.round(performance.now() - this.#startMs)}`);
    return failed.length === 0 && outcomes.includes('pass');
  }
}

/** Returns the CPU time of a file, or 0 if its process was killed. */
function cpuMsOf(result: JobResult): number {
  return select(result, 'exit')[0]?.cpuMs ?? 0;
}

function select<Type extends FileEvent['type']>({ events }: JobResult, type: Type) {
  return events.filter(event => event.type === type) as (FileEvent & { type: Type })[];
}

/** A process that exits in the middle of a test has failed, whatever its exit code. */
function hasFailed(result: JobResult): boolean {
  return result.status !== 0 || select(result, 'failure').length > 0 || listRunningTests(result).length > 0;
}

/** As in node:test, a file that fails outside its tests counts as one failed test. */
function listOutcomes(result: JobResult): Outcome[] {
  const outcomes = select(result, 'outcome').map(({ outcome }) => outcome);
  const isCounted = outcomes.includes('fail') || outcomes.includes('cancelled');
  return hasFailed(result) && !isCounted ? [...outcomes, 'fail'] : outcomes;
}

/** Returns the tests that have started and not ended, each parent before its subtests. */
function listRunningTests({ events }: JobResult): string[] {
  const running: string[] = [];
  for (const event of events) {
    if (event.type === 'start') running.push(event.name);
    if (event.type === 'end') running.splice(running.lastIndexOf(event.name), 1);
  }
  return running;
}

function formatLine(result: JobResult): string {
  const { job, wallMs } = result;
  const tests = listOutcomes(result).filter(outcome => outcome !== 'suites').length;
  const figures = `${formatSeconds(wallMs).padStart(7)} ${formatSeconds(cpuMsOf(result)).padStart(7)} CPU`;
  const count = `${String(tests).padStart(4)} ${tests === 1 ? 'test ' : 'tests'}`;
  return [hasFailed(result) ? '✖' : '✔', figures, count, job.name, ...formatVariables(job)].join('  ');
}

function formatFailure(result: JobResult): string {
  const failures = select(result, 'failure');
  const hang = select(result, 'hang').map(({ text }) => text);
  const running = listRunningTests(result);
  const parts = failures.flatMap(({ name, error }) => (error === undefined ? [] : [`✖ ${name}\n${indent(error)}`]));
  const isAborted = hang.length > 0 || running.length > 0 || failures.length === 0;
  if (isAborted) {
    const what = hang.length > 0 ? 'The file timed out' : `The process exited with ${result.status}`;
    parts.push(`${what} ${running.length > 0 ? `in the test: ${running.join(' > ')}` : 'outside any test'}`, ...hang);
  }
  const diagnostics = select(result, 'diagnostic').map(({ text }) => `ℹ ${text}\n`);
  parts.push(`${diagnostics.join('')}${result.output}`.slice(-OUTPUT_LENGTH_MAX).trimEnd());
  const names = isAborted ? [undefined] : failures.filter(({ isTopLevel }) => isTopLevel).map(({ name }) => name);
  parts.push(['To rerun:', ...names.map(name => formatCommand(result.job, name))].join('\n'));
  return `\n${indent(parts.filter(part => part !== '').join('\n\n'))}\n`;
}

/** Returns the shell command that reruns a file, or one test in it. */
function formatCommand(job: Job, testName?: string): string {
  const pattern = testName === undefined ? [] : [`--test-name-pattern=${QUOTE}^${escapePattern(testName)}$${QUOTE}`];
  const node = job.node === undefined ? 'node' : relative('.', job.node);
  return [...formatVariables(job), node, '--test', ...pattern, relative('.', job.file)].join(' ');
}

function formatVariables({ variables }: Job): string[] {
  return Object.entries(variables).map(([name, value]) => `${name}=${value}`);
}

function escapePattern(name: string): string {
  return name.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&').replace(/['"]/g, '.');
}

function formatSeconds(durationMs: number): string {
  return `${(durationMs / 1_000).toFixed(1)} s`;
}

function indent(text: string): string {
  return text.replace(/^(?=.)/gm, '    ');
}
