/** Formats the faults of a chaos run and the requests around them, for a command that has failed. */
import { formatSeconds, formatTraceRecord, isFailure, type TraceRecord } from '../../../base/trace-record.js';

/** The beginning or the end of a fault. */
export interface Note {
  /** Milliseconds since 1970. */
  readonly atMs: number;
  readonly text: string;
}

/** Number of requests that are shown before and after each note and each failed or slow request. */
const CONTEXT_REQUESTS = 2;
const SLOW_MS = 500;
const LINES_MAX = 300;

interface Entry {
  readonly atMs: number;
  readonly line: string;
  readonly isNotable: boolean;
}

/**
 * Returns the lines of the timeline. Requests appear when they complete. Of the successful ones, only those near a
 * fault, a failed or slow request, or the end are listed.
 */
export function formatTimeline(notes: readonly Note[], records: readonly TraceRecord[], originMs: number): string[] {
  const entries: Entry[] = [
    ...notes.map(({ atMs, text }) => ({
      atMs,
      line: `${formatSeconds(atMs - originMs)} *** ${text}`,
      isNotable: true,
    })),
    ...records.map(record => {
      const atMs = record.startMs + Math.floor(record.durationMs);
      // The proxy and the rules are kvorum's own; the notes describe their effects.
      const line = formatTraceRecord({ ...record, startMs: atMs, proxy: undefined, rule: undefined }, originMs);
      return { atMs, line, isNotable: isFailure(record.method, record.code) || record.durationMs >= SLOW_MS };
    }),
  ].sort((a, b) => a.atMs - b.atMs);
  const isShown = (at: number): boolean =>
    at >= entries.length - CONTEXT_REQUESTS ||
    entries.slice(Math.max(0, at - CONTEXT_REQUESTS), at + CONTEXT_REQUESTS + 1).some(entry => entry.isNotable);
  const lines: string[] = [];
  let omitted = 0;
  for (const [at, { line }] of entries.entries()) {
    if (!isShown(at)) {
      omitted += 1;
      continue;
    }
    if (omitted > 0) lines.push(`(${omitted} successful request${omitted === 1 ? '' : 's'})`);
    omitted = 0;
    lines.push(line);
  }
  if (lines.length <= LINES_MAX) return lines;
  return [`(${lines.length - LINES_MAX} earlier lines)`, ...lines.slice(-LINES_MAX)];
}
