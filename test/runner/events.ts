/**
 * The events that a test file's process reports to the runner, as lines of JSON in a file. Writes are synchronous, so
 * the runner also learns what a process did before it blocked or was killed.
 */
import fs from 'node:fs';

/** node:test's closing counts, except `tests`. */
export type Outcome = 'pass' | 'fail' | 'cancelled' | 'skipped' | 'todo' | 'suites';

export type FileEvent =
  | { readonly type: 'start' | 'end'; readonly name: string }
  | { readonly type: 'outcome'; readonly outcome: Outcome }
  | { readonly type: 'failure'; readonly name: string; readonly isTopLevel: boolean; readonly error?: string }
  | { readonly type: 'skip'; readonly name: string; readonly reason: string }
  | { readonly type: 'diagnostic' | 'hang'; readonly text: string }
  | { readonly type: 'exit'; readonly cpuMs: number };

// Tests replace functions of node:fs.
const { openSync, writeSync } = fs;
let descriptor: number | undefined;

/** Makes this process write its events to `path`. */
export function openEventLog(path: string): void {
  descriptor = openSync(path, 'a');
}

export function writeEvent(event: FileEvent): void {
  writeSync(descriptor as number, `${JSON.stringify(event)}\n`);
}

/** Reads the complete lines of an event log. */
export function readEvents(path: string): FileEvent[] {
  const lines = fs.readFileSync(path, { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1);
  return lines.map(line => JSON.parse(line) as FileEvent);
}
