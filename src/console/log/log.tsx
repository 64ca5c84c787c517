/**
 * The Log view: the latest entries, decoded, each with the members that have it. Where the logs diverge, an index has
 * two entries.
 */
import { useSignal } from '@preact/signals';
import { formatList, plural } from '../../base/prose.js';
import type { ClusterState, LogEntryInfo, LogPage } from '../../lab/responses.js';
import { splitLog } from '../cluster/segments.js';
import { WideTable } from '../components/table.js';
import { formatCount } from '../format/numbers.js';
import { describeReplication } from '../format/summary.js';
import { usePoll } from '../lab/poll.js';
import { settledIndex } from '../lab/store.js';

const PAGE_SIZE = 40;
/** Number of entries that the filter searches. */
const SEARCH_SIZE = 400;
const POLL_INTERVAL_MS = 500;
/** Number of entries that are shown from the first divergent one on. */
const DIVERGENCE_ENTRIES = 8;

export function Log(state: ClusterState) {
  const isPaused = useSignal(false);
  /** Show the entries before this index. Null follows the tail. */
  const before = useSignal<number | null>(null);
  const filter = useSignal('');
  const search = filter.value.trim().toLowerCase();
  const limit = search === '' ? PAGE_SIZE : SEARCH_SIZE;
  const path = `/lab/log?limit=${limit}${before.value === null ? '' : `&before=${before.value}`}`;
  const polled = usePoll<LogPage>(isPaused.value ? null : path, POLL_INTERVAL_MS).value;
  const { data, error } = polled;
  /** The value of `before` that belongs to the rows. */
  const shownBefore = /before=(\d+)/.exec(polled.path ?? '')?.[1];
  const showBefore = (index: number | null): void => {
    before.value = index;
    isPaused.value = false;
  };
  const entries = data?.entries ?? [];
  const names = state.members.map(({ name }) => name);
  /** Entries that have the same index as the row above. */
  const duplicates = new Set(entries.filter(({ index }, at) => entries[at - 1]?.index === index));
  const primary = entries.filter(entry => !duplicates.has(entry));
  /** The first entry of each term. */
  const termStarts = new Set(
    primary.filter(({ term }, at) => primary[at + 1] !== undefined && primary[at + 1]?.term !== term),
  );
  const divergence = findDivergence(state);
  const found = entries.filter(({ type, text }) => `${type} ${text}`.toLowerCase().includes(search));
  return (
    <>
      <div class="title">
        <h1>Log</h1>
        <div class="row">
          <input
            type="search"
            aria-label="Filter"
            placeholder="Request or content"
            spellcheck={false}
            autocomplete="off"
            value={filter.value}
            onInput={event => (filter.value = event.currentTarget.value)}
          />
          {divergence !== undefined && (
            <button type="button" class="primary" onClick={() => showBefore(divergence + DIVERGENCE_ENTRIES)}>
              Show the divergence
            </button>
          )}
          <button type="button" disabled={data?.next === undefined} onClick={() => showBefore(data?.next ?? null)}>
            Older entries
          </button>
          {before.value === null ? (
            <button type="button" aria-pressed={isPaused.value} onClick={() => (isPaused.value = !isPaused.value)}>
              {isPaused.value ? 'Follow' : 'Pause'}
            </button>
          ) : (
            <button type="button" onClick={() => showBefore(null)}>
              Latest entries
            </button>
          )}
        </div>
      </div>
      <p class="details">
        {shownBefore !== undefined && `Entries before ${formatCount(Number(shownBefore))}. `}
        {data === null ? (error?.message ?? '') : describeLogs(state)}
        {search !== '' && ` ${formatCount(found.length)} of ${plural(entries.length, 'entry', 'entries')} match.`}
      </p>
      {data !== null && error !== null && <p role="alert">This list is out of date: {error.message}</p>}
      <WideTable label="Log entries">
        <table class="log">
          <thead>
            <tr>
              <th scope="col" class="number">
                Index
              </th>
              <th scope="col" class="number">
                Term
              </th>
              {names.map(name => (
                <th key={name} scope="col" class="mark">
                  {name}
                </th>
              ))}
              <th scope="col" class="type">
                Request
              </th>
              <th scope="col">
                <span class="visually-hidden">Content</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {found.map(entry => (
              <EntryRow
                key={`${entry.index} ${entry.term}`}
                entry={entry}
                isDuplicate={duplicates.has(entry)}
                isTermStart={termStarts.has(entry)}
                names={names}
              />
            ))}
          </tbody>
        </table>
      </WideTable>
      {data !== null && data.next === undefined && <p class="empty">{describeEnd(entries)}</p>}
    </>
  );
}

/** Returns the first index at which a member's log differs from the leader's. */
function findDivergence({ members, leader }: ClusterState): number | undefined {
  const leaderState = members.find(({ name }) => name === leader);
  const segments = members.flatMap(member => splitLog(member, leaderState, 0));
  const starts = segments.filter(({ kind }) => kind === 'divergent').map(({ from }) => from);
  return starts.length === 0 ? undefined : Math.min(...starts);
}

/** Returns why there is no page after the one with these entries. */
function describeEnd(entries: readonly LogEntryInfo[]): string {
  if (entries.at(-1)?.index === 1) return 'The log begins here.';
  return 'Older entries cannot be shown: the members have compacted their logs, or have had many terms since.';
}

function describeLogs(state: ClusterState): string {
  if (findDivergence(state) !== undefined) {
    return (
      'The logs have diverged. Where an index appears twice, only the entry on a majority is kept; ' +
      'the other is discarded when its member reconnects.'
    );
  }
  return describeReplication(state, settledIndex.value);
}

interface EntryRowProps {
  readonly entry: LogEntryInfo;
  /** The row above has the same index. */
  readonly isDuplicate: boolean;
  readonly isTermStart: boolean;
  readonly names: readonly string[];
}

function EntryRow({ entry, isDuplicate, isTermStart, names }: EntryRowProps) {
  const { index, term, type, text, members, committed, discarded } = entry;
  const isDiscarded = members.length === 0;
  const isDivergent = committed.length === 0 && (isDiscarded || isDuplicate);
  const describeCell = (name: string): readonly [kind: string, label: string] => {
    if (committed.includes(name)) return ['committed', 'has committed this entry'];
    if (members.includes(name)) return [isDivergent ? 'divergent' : 'pending', 'has this entry, uncommitted'];
    if (discarded.includes(name)) return ['dropped', 'has discarded this entry'];
    return [isDivergent ? '' : 'missing', 'does not have this entry'];
  };
  return (
    <tr
      class={[isDivergent && 'divergent', isDiscarded && 'gone', isTermStart && 'term-start'].filter(Boolean).join(' ')}
    >
      <td class="number">{isDuplicate ? '' : formatCount(index)}</td>
      <td class="number">{term}</td>
      {names.map(name => {
        const [kind, label] = describeCell(name);
        return (
          <td key={name} class="mark">
            <i class={`run ${kind}`} role="img" aria-label={`${name} ${label}`} />
          </td>
        );
      })}
      <td class="type">{type}</td>
      <td class="text">
        <code>{text}</code>
        {type === 'unknown' && !isDiscarded && <em>no running member has its content</em>}
        {isDiscarded && <em> discarded by {formatList(discarded)}</em>}
      </td>
    </tr>
  );
}
