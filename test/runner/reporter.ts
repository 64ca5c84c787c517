/** The node:test reporter of a test file's process. It passes the results to the runner. */
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { type Outcome, writeEvent } from './events.js';

/** The error with which node:test wraps the one that a test threw. */
type TestFailure = Error & { readonly failureType?: string };

type TestResult = Extract<TestEvent, { type: 'test:pass' | 'test:fail' }>['data'];

const CANCELLATIONS = ['cancelledByParent', 'testAborted', 'testTimeoutFailure'];
/** The runner adds up the counts of all files itself, because a file that hangs reports none. */
const CLOSING_COUNT = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

export default async function report(source: AsyncIterable<TestEvent>): Promise<void> {
  for await (const event of source) {
    if (event.type === 'test:diagnostic' && !CLOSING_COUNT.test(event.data.message))
      writeEvent({ type: 'diagnostic', text: event.data.message });
    if (event.type !== 'test:pass' && event.type !== 'test:fail') continue;
    const { name, nesting, skip, todo } = event.data;
    const failure = event.type === 'test:fail' ? (event.data.details.error as TestFailure) : undefined;
    if (skip !== undefined) writeEvent({ type: 'skip', name, reason: String(skip) });
    if (failure !== undefined && todo === undefined) {
      const error = failure.failureType === 'subtestsFailed' ? {} : { error: formatFailure(failure) };
      writeEvent({ type: 'failure', name, isTopLevel: nesting === 0, ...error });
    }
    writeEvent({ type: 'outcome', outcome: classify(event.data, failure) });
  }
}

function classify({ details, skip, todo }: TestResult, failure: TestFailure | undefined): Outcome {
  if (details.type === 'suite') return 'suites';
  if (skip !== undefined) return 'skipped';
  if (todo !== undefined) return 'todo';
  if (failure === undefined) return 'pass';
  return CANCELLATIONS.includes(failure.failureType ?? '') ? 'cancelled' : 'fail';
}

function formatFailure({ cause, message }: TestFailure): string {
  return cause instanceof Object ? inspect(cause, { depth: 4 }) : String(cause ?? message);
}
