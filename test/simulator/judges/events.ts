/**
 * The one true history, from what all watchers of everything have heard, and what every watcher is promised (W1 to W12,
 * docs/architecture.md).
 */

import type { ModelChange } from '../../support/kv-model.js';
import type { Message } from '../../support/messages.js';
import { Broken, type History, isSame, kvOf, latin, revisionOf, textOf, type Watched } from '../history.js';

export interface Truth {
  /** Ascending by revision and place in it. */
  readonly changes: readonly ModelChange[];
  /** False: a compaction overtook every watcher somewhere. */
  readonly isWhole: boolean;
}

/**
 * Returns the changes up to `until`, by default up to the last one received. `inherited` are the changes of earlier
 * epochs that were not undone. Throws Broken when watchers disagree.
 */
export function truthOf({ watched }: History, until: bigint | undefined, inherited: readonly ModelChange[]): Truth {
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
        const both = `${known.from}: ${textOf(known.changes)}, ${watcher.member}: ${textOf(changes)}`;
        throw new Broken('events', `members tell revision ${main} differently: ${both}`);
      }
    }
  }
  const last = until ?? [...revisions.keys()].reduce((max, main) => (main > max ? main : max), 1n);
  let isWhole = true;
  for (let main = 2n; main <= last; main += 1n) isWhole &&= revisions.has(main);
  const sorted = [...revisions.keys()].filter(main => main <= last).sort((a, b) => Number(a - b));
  return { changes: sorted.flatMap(main => revisions.get(main)!.changes), isWhole };
}

function byRevision({ heard }: Watched): Map<bigint, ModelChange[]> {
  const found = new Map<bigint, ModelChange[]>();
  for (const { response } of heard) {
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

/** What each watcher heard, against the truth. */
export function judgeWatches({ watched }: History, { changes }: Truth): void {
  for (const watcher of watched) judgeWatch(watcher, changes);
}

function judgeWatch(watcher: Watched, truth: readonly ModelChange[]): void {
  const { from, key, end, previous, heard, member } = watcher;
  const broken = (law: string, what: unknown): never => {
    throw new Broken('watches', `${law}, a watcher of ${member} from revision ${from}: ${textOf(what)}`);
  };
  const fits = (change: ModelChange): boolean =>
    end === '' ? change.key === key : change.key >= key && (end === '\0' || change.key < end);
  let [last, progress] = [from - 1n, 0n];
  let isOver = false;
  const seen: ModelChange[] = [];
  for (const [at, { response }] of heard.entries()) {
    if (isOver) broken('W10: something after its end', response);
    if ((response.created === true) !== (at === 0)) broken('W10: created comes first', response);
    const events = response.events as Message[];
    const first = (events[0]?.kv as Message | undefined)?.mod_revision as bigint | undefined;
    if (first !== undefined && first <= last) broken('W1, W3: a revision in parts or in disorder', response);
    for (const event of events) {
      const kv = event.kv as Message;
      const main = kv.mod_revision as bigint;
      if (main < last) broken('W1: events go back', response);
      if (main <= progress) broken('W6: an event behind its progress', response);
      last = main;
      const change = { main, sub: 0n, key: latin(kv.key), kv: event.type === 1 ? undefined : kvOf(kv) };
      seen.push(change);
      if (previous) judgePrevious(event, truth, broken);
    }
    if (events.length === 0 && response.created !== true && response.canceled !== true) {
      const revision = revisionOf(response);
      if (revision < last || revision < progress) broken('W6: progress goes back', response);
      progress = revision;
    }
    isOver = response.canceled === true;
  }
  // Leases go on ending behind the last revision that counts.
  const known = truth.at(-1)?.main ?? 0n;
  const heardUntil = last > progress ? last : progress;
  const until = heardUntil < known ? heardUntil : known;
  const wanted = truth.filter(change => change.main >= from && change.main <= until && fits(change));
  const line = ({ main, key: name, kv }: ModelChange): string => `${main} ${name} ${kv === undefined ? '-' : kv.value}`;
  const [heardLines, wantedLines] = [seen.filter(({ main }) => main <= known).map(line), wanted.map(line)];
  const difference = wantedLines.findIndex((wantedLine, at) => wantedLine !== heardLines[at]);
  if (difference >= 0) broken('W4, W5: missing', wantedLines[difference]);
  if (heardLines.length > wantedLines.length) broken('W2, W4: too much', heardLines[wantedLines.length]);
}

/** W8: what was there one revision before; a compaction may have taken it. */
function judgePrevious(
  event: Message,
  truth: readonly ModelChange[],
  broken: (law: string, what: unknown) => never,
): void {
  const given = event.prev_kv as Message | undefined;
  if (given === undefined) return;
  const kv = event.kv as Message;
  const name = latin(kv.key);
  const before = truth.findLast(change => change.key === name && change.main < (kv.mod_revision as bigint));
  if (before !== undefined && !isSame(before.kv, kvOf(given))) broken('W8: the previous value', event);
}
