/** Reads the outcome of each test from the file `report.json` that a runner has written. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** A test in a runner's report. */
export type Result = readonly [title: string, outcome: string, error: string];

/** The source of a reporter for node:test that yields a list of {@link Result}. */
export const NODE_REPORTER = `export default async function* (events) {
  const results = [];
  for await (const { type, data: { name, skip, details } } of events) {
    if (!/^test:(pass|fail)$/.test(type) || details.type === 'suite') continue;
    results.push([name, type === 'test:fail' ? 'failed' : skip ? 'skipped' : 'passed', String(details.error?.cause)]);
  }
  yield JSON.stringify(results);
}`;

/** The source of a reporter for Playwright that writes a list of {@link Result}. */
export const PLAYWRIGHT_REPORTER = `import { writeFileSync } from 'node:fs';
  const results = [];
  export default class {
    onTestEnd({ title }, { status, errors }) { results.push([title, status, errors.map(each => each.message).join()]); }
    onEnd() { writeFileSync('report.json', JSON.stringify(results)); }
  }`;

export const readReport = async (directory: string) =>
  JSON.parse(await readFile(join(directory, 'report.json'), 'utf8'));

/** Reads the report of jest or vitest, file by file. */
export async function readJestResults(directory: string): Promise<Result[][]> {
  type File = { name: string; assertionResults: { title: string; status: string; failureMessages: string[] }[] };
  const files: File[] = (await readReport(directory)).testResults;
  return files
    .sort((left, right) => left.name.localeCompare(right.name))
    .map(file => file.assertionResults.map(each => [each.title, each.status, each.failureMessages.join()]));
}

export async function readMochaResults(directory: string): Promise<Result[]> {
  const { passes, pending, failures } = await readReport(directory);
  const list = (tests: { title: string; err: { message?: string } }[], outcome: string): Result[] =>
    tests.map(({ title, err }) => [title, outcome, err.message ?? '']);
  return [...list(passes, 'passed'), ...list(pending, 'skipped'), ...list(failures, 'failed')];
}
