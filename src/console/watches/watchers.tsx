/** The open watches, with their range, start revision and lag. */

import { useSignal } from '@preact/signals';
import { formatList, plural } from '../../base/prose.js';
import { describeWatcherClient } from '../../lab/client-faults.js';
import type { ClusterState, WatcherPage } from '../../lab/responses.js';
import { MoreRows, PAGE_ITEMS, WideTable } from '../components/table.js';
import { formatCount } from '../format/numbers.js';
import { formatRange } from '../format/ranges.js';
import { usePoll } from '../lab/poll.js';

const POLL_INTERVAL_MS = 1000;
/** Minimum lag that fills the bar, so that a lag of a few events does not look alarming. */
const LAG_SCALE_MIN = 50;

export function Watchers({ revision, members }: ClusterState) {
  const limit = useSignal(PAGE_ITEMS);
  const { data, error } = usePoll<WatcherPage>(`/lab/watchers?limit=${limit.value}`, POLL_INTERVAL_MS).value;
  if (data === null) return error === null ? null : <p role="alert">Watches: {error.message}</p>;
  const { watchers, count = watchers.length } = data;
  const lagScale = Math.max(LAG_SCALE_MIN, ...watchers.map(({ behind }) => behind));
  const silent = members.filter(({ state, isBlocked }) => state === 'paused' || isBlocked).map(({ name }) => name);
  return (
    <section aria-label="Watches">
      <h2>{count > 0 ? plural(count, 'watch', 'watches') : silent.length > 0 ? 'Watches' : 'No watches'}</h2>
      {error !== null && <p role="alert">This list is out of date: {error.message}</p>}
      {silent.length > 0 && (
        <p class="details">The watches on {formatList(silent)} are unknown for lack of a response.</p>
      )}
      {watchers.length === 0 ? (
        <p class="empty">
          Run <code>kvorum watch --prefix users/</code> in a terminal to see a watch and its lag here.
        </p>
      ) : (
        <WideTable label="List of watches">
          <table>
            <thead>
              <tr>
                <th scope="col">Range</th>
                <th scope="col">Client</th>
                <th scope="col">Member</th>
                <th scope="col" class="number">
                  Start revision
                </th>
                <th scope="col">Lag</th>
              </tr>
            </thead>
            <tbody>
              {watchers.map((watcher, at) => (
                <tr key={`${watcher.client} ${formatRange(watcher)} ${at}`}>
                  <td class="names">
                    <code>{formatRange(watcher)}</code>
                  </td>
                  <td>{describeWatcherClient(watcher)}</td>
                  <td>{watcher.member}</td>
                  <td class="number">{formatStart(watcher.startRevision, revision)}</td>
                  <td class="meter">
                    {watcher.behind === 0 ? (
                      'none'
                    ) : (
                      <>
                        <i
                          class="run divergent"
                          style={{ width: `${Math.max(6, (watcher.behind / lagScale) * 80)}px` }}
                        />
                        {watcher.isUpperBound && 'up to '}
                        {plural(watcher.behind, 'revision')}
                      </>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </WideTable>
      )}
      <MoreRows shown={watchers.length} count={count} limit={limit.value} onLimit={value => (limit.value = value)} />
    </section>
  );
}

function formatStart(startRevision: number, revision: number): string {
  if (startRevision === 0) return 'at creation';
  return `${formatCount(startRevision)}${startRevision > revision ? ', not reached yet' : ''}`;
}
