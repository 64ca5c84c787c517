/**
 * The end of the members' logs. Two entries with the same index and term are the same entry (Raft's log matching property),
 * so each is told once, with the members that have it; two entries of one index are a divergence.
 *
 *     outlines in shared memory ──> which entries there are, and who has them, also of members that are down
 *     members that are up       ──> what is in them
 */
import type { Supervised } from '../host/cluster/supervised.js';
import { Cell, type LogEntry } from '../transport/control.js';
import { type LogSummaryView, readLogSummary } from '../transport/log-summary.js';
import { Scalar } from '../transport/metric-cells.js';
import { describeEntry } from './entry-text.js';
import { PageBudget } from './page-budget.js';
import { answerOf } from './state.js';

export interface ToldEntry {
  readonly index: number;
  readonly term: number;
  /** The request in it, as etcd names it; `unknown`: no member that is up has it. */
  readonly type: string;
  readonly text: string;
  readonly members: readonly string[];
  readonly committed: readonly string[];
  /** Who had it until a new leader replaced it. */
  readonly discarded: readonly string[];
}

interface Log {
  readonly seat: Supervised;
  readonly outline: LogSummaryView;
  readonly commitIndex: number;
}

interface LogPage {
  readonly entries: readonly ToldEntry[];
  /** The `before` of the next page. */
  readonly next?: number;
}

/** Returns the last `limit` indexes below `before`, or as many as fit in a page. */
export async function readLog(seats: readonly Supervised[], limit: number, before: number): Promise<LogPage> {
  const logs = seats.map(seat => ({
    seat,
    outline: readLogSummary(seat.handle.cells, Cell.logSummary),
    commitIndex: seat.handle.metrics.get(Scalar.proposalsCommitted),
  }));
  const end = Math.min(before, 1 + Math.max(0, ...logs.map(({ outline }) => outline.lastIndex)));
  const from = Math.max(1, end - limit);
  const contents = await contentsOf(logs, from, end);
  const entries: ToldEntry[] = [];
  const budget = new PageBudget();
  for (let index = end - 1; index >= from; index -= 1) {
    const told: ToldEntry[] = [];
    const terms = new Set(logs.flatMap(({ outline }) => [termAt(outline, index), ...replacedAt(outline, index)]));
    for (const term of [...terms].filter(each => each !== undefined).sort((a, b) => b - a)) {
      const holders = logs.filter(({ outline }) => termAt(outline, index) === term);
      const entry = contents.get(`${index} ${term}`);
      told.push({
        index,
        term,
        ...(entry === undefined ? { type: 'unknown', text: '' } : describeEntry(entry)),
        members: namesOf(holders),
        committed: namesOf(holders.filter(({ commitIndex }) => index <= commitIndex)),
        discarded: namesOf(logs.filter(({ outline }) => replacedAt(outline, index).includes(term))),
      });
    }
    // The entries of one index stay on one page.
    if (!budget.take(told)) return { entries, next: index + 1 };
    entries.push(...told);
  }
  const hasOlder = from > 1 && logs.some(({ outline }) => termAt(outline, from - 1) !== undefined);
  return hasOlder ? { entries, next: from } : { entries };
}

/** What is in the entries [from, end), by index and term. Members are asked until all are known. */
async function contentsOf(logs: readonly Log[], from: number, end: number): Promise<Map<string, LogEntry>> {
  const contents = new Map<string, LogEntry>();
  for (const { seat, outline } of logs) {
    let isNew = false;
    for (let index = from; index < end && !isNew; index += 1) {
      const term = termAt(outline, index);
      isNew = term !== undefined && !contents.has(`${index} ${term}`);
    }
    if (!isNew) continue;
    const entries = await answerOf(seat, control => control.entries(from, end));
    for (const entry of entries ?? []) contents.set(`${entry.index} ${entry.term}`, entry);
  }
  return contents;
}

/** Undefined: it is not there, or so far back that nobody knows. */
function termAt({ runs, lastIndex }: LogSummaryView, index: number): number | undefined {
  return index > lastIndex ? undefined : runs.findLast(({ firstIndex }) => firstIndex <= index)?.term;
}

function replacedAt({ replaced }: LogSummaryView, index: number): number[] {
  return replaced.filter(run => run.firstIndex <= index && index <= run.lastIndex).map(({ term }) => term);
}

function namesOf(logs: readonly Log[]): string[] {
  return logs.map(({ seat }) => seat.name);
}
