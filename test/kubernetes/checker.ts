/**
 * Checks a run: all recordings against the reference history, and the history against itself and against the responses
 * that writers and readers received.
 */
import type { ApiServer } from './api-server.js';
import { History } from './history.js';
import type { Ledger } from './ledger.js';
import { splitWatches, type Violation, type WatchEvent } from './records.js';
import type { Reflector } from './reflector.js';
import { type Rules, validateWatch } from './validators.js';
import type { WatchClient } from './watch-client.js';

export interface Recording {
  readonly ledger: Ledger;
  readonly reflectors: readonly Reflector[];
  readonly clients: readonly WatchClient[];
  readonly servers: readonly ApiServer[];
  /** The events of the whole-keyspace watches. */
  readonly sources: readonly (readonly WatchEvent[])[];
  readonly lastRevision: number;
  /** Descriptions of everything that had not caught up when the run timed out. */
  readonly lagging: readonly string[];
}

interface Report {
  readonly violations: readonly Violation[];
  /** How much was checked. A run with low counts proves little. */
  readonly counts: Readonly<Record<string, number>>;
  /** Number of stream and call failures by reason. */
  readonly failures: Readonly<Record<string, number>>;
}

/** Checks the recordings of a run. It can be called again with different rules. */
export function checkRun(recording: Recording, rules: Rules): Report {
  const { ledger, reflectors, clients, sources, lastRevision } = recording;
  const history = new History(sources);
  const violations: Violation[] = recording.lagging.map(text => ({ rule: 'liveness', where: 'end', text }));
  violations.push(...history.validate());
  if (history.lastRevision !== lastRevision) {
    const text = `the history ends with ${history.lastRevision}, the last write was ${lastRevision}`;
    violations.push({ rule: 'history', where: 'end', text });
  }
  violations.push(...ledger.check(history));
  for (const reflector of reflectors) violations.push(...reflector.check(history, lastRevision));
  const counts = { watches: 0, events: 0, progress: 0, compactionCancels: 0 };
  for (const stream of clients.flatMap(({ records }) => records)) {
    const { watches, violations: streamViolations } = splitWatches(stream);
    violations.push(...streamViolations);
    for (const watch of watches) {
      violations.push(...validateWatch(watch, history, rules));
      counts.watches += 1;
      for (const { events, canceled, created, compactRevision } of watch.responses) {
        counts.events += events.length;
        if (canceled && compactRevision > 0) counts.compactionCancels += 1;
        if (events.length === 0 && !canceled && !created) counts.progress += 1;
      }
    }
  }
  return {
    violations,
    counts: {
      revisions: history.lastRevision,
      acknowledged: ledger.count('acknowledged'),
      rejected: ledger.count('rejected'),
      unknown: ledger.count('unknown'),
      reads: ledger.reads.length,
      compactions: ledger.compactions,
      streams: sum(clients.map(({ records }) => records.length)),
      ...counts,
      longestWritePauseMs: Math.round(ledger.longestPauseMs),
      lists: sum(reflectors.map(({ cycles }) => cycles.length)),
    },
    failures: mergeCounts([
      ...clients.map(({ endReasons }) => endReasons),
      ...recording.servers.map(({ failures }) => failures),
    ]),
  };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}

function mergeCounts(maps: readonly ReadonlyMap<string, number>[]): Record<string, number> {
  const all: Record<string, number> = {};
  for (const [text, count] of maps.flatMap(map => [...map])) all[text] = (all[text] ?? 0) + count;
  return all;
}
