/**
 * Reconstructs the event log from the watchers of all keys, and checks the watch guarantees (W1 to W12 in
 * docs/invariants.md).
 */

import type { ModelChange } from '../../support/kv-model.js';
import type { Message } from '../../support/messages.js';
import { formatValue, type History, isSame, kvOf, latin, revisionOf, Violation, type WatchRecord } from '../history.js';

export interface EventLog {
  /** Sorted by revision and sub-revision. */
  readonly changes: readonly ModelChange[];
  /** False if a compaction removed a revision before any watcher received it. */
  readonly isComplete: boolean;
}

/**
 * Returns the changes up to `until`, by default up to the last one received. `inherited` are the changes of earlier
 * epochs that were not undone. Throws Violation when watchers disagree.
 */
export function buildEventLog(
  { watched }: History,
  until: bigint | undefined,
  inherited: readonly ModelChange[],
): EventLog {
  const revisions = new Map<bigint, { changes: ModelChange[]; from: string }>();
  for (const change of inherited) {
    const changes = [...(revisions.get(change.main)?.changes ?? []), change];
    revisions.set(change.main, { changes, from: 'before the restore' });
  }
  for (const watcher of watched) {
    if (watcher.end !== '\0') continue;
    for (const [main, changes] of byRevision(watcher)) {
      const known = revisions.get(main);
      if (known === undefined) revisions.set(main, { changes, from: watcher.member });
      else if (!isSame(known.changes, changes)) {
        const both = `${known.from}: ${formatValue(known.changes)}, ${watcher.member}: ${formatValue(changes)}`;
        throw new Violation('events', `members disagree on revision ${main}: ${both}`);
      }
    }
  }
  const last = until ?? [...revisions.keys()].reduce((max, main) => (main > max ? main : max), 1n);
  let isComplete = true;
  for (let main = 2n; main <= last; main += 1n) isComplete &&= revisions.has(main);
  const sorted = [...revisions.keys()].filter(main => main <= last).sort((a, b) => Number(a - b));
  return { changes: sorted.flatMap(main => revisions.get(main)!.changes), isComplete };
}

function byRevision({ messages }: WatchRecord): Map<bigint, ModelChange[]> {
  const found = new Map<bigint, ModelChange[]>();
  for (const { response } of messages) {
    for (const event of response.events as Message[]) {
      const kv = event.kv as Message;
      const main = kv.mod_revision as bigint;
      const changes = found.get(main) ?? [];
      found.set(main, changes);
      changes.push({
        main,
        sub: BigInt(changes.length),
        key: latin(kv.key),
        kv: event.type === 1 ? undefined : kvOf(kv),
      });
    }
  }
  return found;
}

/** Checks the responses of each watcher against the event log. */
export function checkWatches({ watched }: History, { changes }: EventLog): void {
  for (const watcher of watched) checkWatch(watcher, changes);
}

function checkWatch(watcher: WatchRecord, eventLog: readonly ModelChange[]): void {
  const { from, key, end, previous, messages, member } = watcher;
  const fail = (invariant: string, what: unknown): never => {
    throw new Violation('watches', `${invariant}, a watcher of ${member} from revision ${from}: ${formatValue(what)}`);
  };
  const isInRange = (change: ModelChange): boolean =>
    end === '' ? change.key === key : change.key >= key && (end === '\0' || change.key < end);
  let [last, progress] = [from - 1n, 0n];
  let isOver = false;
  const seen: ModelChange[] = [];
  for (const [at, { response }] of messages.entries()) {
    if (isOver) fail('W10: a response after cancellation', response);
    if ((response.created === true) !== (at === 0)) fail('W10: created comes first', response);
    const events = response.events as Message[];
    const first = (events[0]?.kv as Message | undefined)?.mod_revision as bigint | undefined;
    if (first !== undefined && first <= last) fail('W1, W3: a revision is split or out of order', response);
    for (const event of events) {
      const kv = event.kv as Message;
      const main = kv.mod_revision as bigint;
      if (main < last) fail('W1: events go back', response);
      if (main <= progress) fail('W6: an event at or below a reported progress revision', response);
      last = main;
      const change = { main, sub: 0n, key: latin(kv.key), kv: event.type === 1 ? undefined : kvOf(kv) };
      seen.push(change);
      if (previous) checkPrevious(event, eventLog, fail);
    }
    if (events.length === 0 && response.created !== true && response.canceled !== true) {
      const revision = revisionOf(response);
      if (revision < last || revision < progress) fail('W6: progress goes back', response);
      progress = revision;
    }
    isOver = response.canceled === true;
  }
  // Leases still expire after the last checked revision.
  const known = eventLog.at(-1)?.main ?? 0n;
  const receivedUntil = last > progress ? last : progress;
  const until = receivedUntil < known ? receivedUntil : known;
  const expected = eventLog.filter(change => change.main >= from && change.main <= until && isInRange(change));
  const line = ({ main, key: name, kv }: ModelChange): string => `${main} ${name} ${kv === undefined ? '-' : kv.value}`;
  const [actualLines, expectedLines] = [seen.filter(({ main }) => main <= known).map(line), expected.map(line)];
  const difference = expectedLines.findIndex((expectedLine, at) => expectedLine !== actualLines[at]);
  if (difference >= 0) fail('W4, W5: missing event', expectedLines[difference]);
  if (actualLines.length > expectedLines.length) fail('W2, W4: unexpected event', actualLines[expectedLines.length]);
}

/** Checks W8: `prev_kv` is the key's state one revision earlier. It may be absent after a compaction. */
function checkPrevious(
  event: Message,
  eventLog: readonly ModelChange[],
  fail: (invariant: string, what: unknown) => never,
): void {
  const given = event.prev_kv as Message | undefined;
  if (given === undefined) return;
  const kv = event.kv as Message;
  // A restore may have canceled the watchers of all keys before they received the previous change.
  if ((kv.mod_revision as bigint) - 1n > (eventLog.at(-1)?.main ?? 1n)) return;
  const name = latin(kv.key);
  const before = eventLog.findLast(change => change.key === name && change.main < (kv.mod_revision as bigint));
  if (before !== undefined && !isSame(before.kv, kvOf(given))) fail('W8: wrong previous value', event);
}
