/** The open watches, with their range, start revision and lag. */

import { useSignal } from '@preact/signals';
import { formatList, plural } from '../../base/prose.js';
import type { ClusterState, Watcher, WatcherPage } from '../../lab/responses.js';
import { MoreRows, PAGE_ITEMS, WideTable } from '../components/table.js';
import { formatField, formatKey } from '../format/names.js';
import { formatCount } from '../format/numbers.js';
import { usePoll } from '../lab/poll.js';

const POLL_INTERVAL_MS = 1000;
/** Minimum lag that fills the bar, so that a lag of a few events does not look alarming. */
const LAG_SCALE_MIN = 50;

export function Watchers({ revision, members }: ClusterState) {
  const limit = useSignal(PAGE_ITEMS);
  const { data } = usePoll<WatcherPage>(`/lab/watchers?limit=${limit.value}`, POLL_INTERVAL_MS).value;
  if (data === null) return null;
  const { watchers, count = watchers.length } = data;
  const lagScale = Math.max(LAG_SCALE_MIN, ...watchers.map(({ behind }) => behind));
  const silent = members.filter(({ state, isBlocked }) => state === 'paused' || isBlocked).map(({ name }) => name);
  return (
    <section aria-label="Watches">
      <h2>{count > 0 ? plural(count, 'watch', 'watches') : silent.length > 0 ? 'Watches' : 'No watches'}</h2>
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
                  <td>
                    <code>{formatRange(watcher)}</code>
                  </td>
                  <td>{watcher.proxy ?? watcher.client}</td>
                  <td>{watcher.member}</td>
                  <td class="number">
                    {watcher.startRevision === 0 || watcher.startRevision > revision
                      ? 'now'
                      : formatCount(watcher.startRevision)}
                  </td>
                  <td class="meter">
                    {watcher.behind === 0 ? (
                      'none'
                    ) : (
                      <>
                        <i
                          class="run divergent"
                          style={{ width: `${Math.max(6, (watcher.behind / lagScale) * 80)}px` }}
                        />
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

function formatRange(watcher: Watcher): string {
  const { key, key64, prefix, prefix64, from, from64, to, to64 } = watcher;
  if (key !== undefined || key64 !== undefined) return formatKey(watcher);
  if (prefix === '') return 'all keys';
  if (prefix !== undefined || prefix64 !== undefined) return `${formatField(prefix, prefix64)}…`;
  const end = to === undefined && to64 === undefined ? 'on' : `to ${formatField(to, to64)}`;
  return `from ${formatField(from, from64)} ${end}`;
}
