/**
 * The tail of the members' Raft logs. Entries with the same index and term are identical (the Log Matching Property),
 * so each is reported once, with the members that have it. Two entries at one index mean that the logs diverge.
 *
 *     log summaries in shared memory ──> which entries exist on which members, including members that are down
 *     running members                ──> the contents of the entries
 */
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { Cell, type LogEntry } from '../transport/control.js';
import { type LogSummaryView, readLogSummary } from '../transport/log-summary.js';
import { Scalar } from '../transport/metric-cells.js';
import { describeEntry } from './entry-text.js';
import { PageBudget } from './page-budget.js';
import type { LogEntryInfo, LogPage } from './responses.js';
import { queryMember } from './state.js';

interface Log {
  readonly member: MemberSupervisor;
  readonly summary: LogSummaryView;
  readonly commitIndex: number;
}

/** Returns the last `limit` indexes below `before`, or as many as fit in a page. */
export async function readLog(members: readonly MemberSupervisor[], limit: number, before: number): Promise<LogPage> {
  const logs = members.map(member => ({
    member,
    summary: readLogSummary(member.handle.cells, Cell.logSummary),
    commitIndex: member.handle.metrics.get(Scalar.proposalsCommitted),
  }));
  const end = Math.min(before, 1 + Math.max(0, ...logs.map(({ summary }) => summary.lastIndex)));
  const from = Math.max(1, end - limit);
  const contents = await fetchEntries(logs, from, end);
  const entries: LogEntryInfo[] = [];
  const budget = new PageBudget();
  for (let index = end - 1; index >= from; index -= 1) {
    const atIndex: LogEntryInfo[] = [];
    const terms = new Set(logs.flatMap(({ summary }) => [termAt(summary, index), ...replacedAt(summary, index)]));
    for (const term of [...terms].filter(each => each !== undefined).sort((a, b) => b - a)) {
      const holders = logs.filter(({ summary }) => termAt(summary, index) === term);
      const entry = contents.get(`${index} ${term}`);
      atIndex.push({
        index,
        term,
        ...(entry === undefined ? { type: 'unknown', text: '' } : describeEntry(entry)),
        members: namesOf(holders),
        committed: namesOf(holders.filter(({ commitIndex }) => index <= commitIndex)),
        discarded: namesOf(logs.filter(({ summary }) => replacedAt(summary, index).includes(term))),
      });
    }
    // The entries of one index stay on one page.
    if (!budget.take(atIndex)) return { entries, next: index + 1 };
    entries.push(...atIndex);
  }
  const hasOlder = from > 1 && logs.some(({ summary }) => termAt(summary, from - 1) !== undefined);
  return hasOlder ? { entries, next: from } : { entries };
}

/** Fetches the entries [from, end), keyed by index and term. Skips members that have no entry still missing. */
async function fetchEntries(logs: readonly Log[], from: number, end: number): Promise<Map<string, LogEntry>> {
  const contents = new Map<string, LogEntry>();
  for (const { member, summary } of logs) {
    let isNew = false;
    for (let index = from; index < end && !isNew; index += 1) {
      const term = termAt(summary, index);
      isNew = term !== undefined && !contents.has(`${index} ${term}`);
    }
    if (!isNew) continue;
    const entries = await queryMember(member, control => control.entries(from, end));
    for (const entry of entries ?? []) contents.set(`${entry.index} ${entry.term}`, entry);
  }
  return contents;
}

/** Returns the term at `index`, or undefined if the index is past the end of the log or older than the summary. */
function termAt({ runs, lastIndex }: LogSummaryView, index: number): number | undefined {
  return index > lastIndex ? undefined : runs.findLast(({ firstIndex }) => firstIndex <= index)?.term;
}

function replacedAt({ replaced }: LogSummaryView, index: number): number[] {
  return replaced.filter(run => run.firstIndex <= index && index <= run.lastIndex).map(({ term }) => term);
}

function namesOf(logs: readonly Log[]): string[] {
  return logs.map(({ member }) => member.name);
}
