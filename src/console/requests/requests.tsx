/** The Requests view: the latest requests of all clients, with their outcome and the rule that fired. */
import { Component } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { escapeLine } from '../../base/escape.js';
import { plural } from '../../base/prose.js';
import { fromRequestJson, type TraceRecordJson } from '../../base/trace-json.js';
import { formatKeys, isFailure } from '../../base/trace-record.js';
import { assessHealth } from '../../lab/health.js';
import type { ClusterState } from '../../lab/responses.js';
import { replaceRoute, route } from '../components/route.js';
import { WideTable } from '../components/table.js';
import { type LiveRow, listVisible } from '../format/live-rows.js';
import { formatCount, formatMs, formatTime } from '../format/numbers.js';
import type { Filters } from '../format/trace-filter.js';
import {
  type Followed,
  followedList,
  isPaused,
  listFilters,
  RECORDS_PER_SECOND_MAX,
  ROWS_MAX,
  useTrace,
} from './follow.js';
import { Values } from './values.js';

const FILTER_NAMES = ['prefix', 'proxy', 'watchEvents', 'keepAlives', 'values', 'failuresOnly'] as const;

/** Returns the filters that are set, in a fixed order. */
const selectFilters = (query: Filters): Filters =>
  Object.fromEntries(FILTER_NAMES.flatMap(name => (query[name] ? [[name, query[name]]] : [])));

export function Requests(state: ClusterState) {
  const { proxies } = state;
  // The link to this view has no query, and returns to the list as the user has left it.
  const hasOpened = useRef(false);
  const inRoute = selectFilters(route.value.query);
  const filters = hasOpened.current || Object.keys(inRoute).length > 0 ? inRoute : listFilters.value;
  const setFilters = (changes: Filters): void => replaceRoute('requests', selectFilters({ ...filters, ...changes }));
  useLayoutEffect(() => {
    hasOpened.current = true;
    setFilters({});
  }, []);
  useTrace(filters);
  const { prefix = '', proxy = '' } = filters;
  const followed = { ...followedList.value, rows: listVisible(followedList.value.rows) };
  const checkbox = (label: string, name: (typeof FILTER_NAMES)[number]) => (
    <label>
      <input
        type="checkbox"
        checked={filters[name] === 'true'}
        onChange={event => setFilters({ [name]: event.currentTarget.checked ? 'true' : '' })}
      />
      {label}
    </label>
  );
  const names = new Set([...proxies.map(({ name }) => name), ...(proxy === '' ? [] : [proxy])]);
  return (
    <div class="requests">
      <div class="title">
        <h1>Requests</h1>
        <div class="row">
          <input
            type="search"
            aria-label="Key prefix"
            placeholder="Key prefix"
            spellcheck={false}
            autocomplete="off"
            value={prefix}
            onInput={event => setFilters({ prefix: event.currentTarget.value })}
          />
          <select aria-label="Proxy" value={proxy} onChange={event => setFilters({ proxy: event.currentTarget.value })}>
            <option value="">All clients</option>
            {[...names].map(name => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
          {checkbox('Failures only', 'failuresOnly')}
          {checkbox('Watch events', 'watchEvents')}
          {checkbox('Keep-alives', 'keepAlives')}
          {checkbox('Values', 'values')}
          <button type="button" onClick={() => (isPaused.value = !isPaused.value)}>
            {isPaused.value ? 'Follow' : 'Pause'}
          </button>
        </div>
      </div>
      {followed.error === null ? (
        <p class="details">
          {describeProgress(followed, filters.failuresOnly === 'true')}
          {!assessHealth(state).hasQuorum && ' Without a quorum, most requests finish only when they time out.'}
        </p>
      ) : (
        <p role="alert">{followed.error.message}</p>
      )}
      {followed.rows.length > 0 && <RequestTable rows={followed.rows} />}
    </div>
  );
}

function describeProgress({ rows, dropped, isLive }: Followed, hasOnlyFailures: boolean): string {
  const gap =
    dropped > 0
      ? ` ${plural(dropped, 'record')} dropped: this view reads at most ${RECORDS_PER_SECOND_MAX} per second.`
      : '';
  if (isPaused.value) return `Paused. Requests are not recorded meanwhile.${gap}`;
  if (!isLive) return `Connecting to the trace.${gap}`;
  const note = hasOnlyFailures ? ' Failures are also recorded while you use other views or tabs.' : '';
  if (rows.some(row => 'item' in row)) return `Newest first, up to ${ROWS_MAX}.${note}${gap}`;
  if (hasOnlyFailures) return `Waiting for a request to fail.${note}${gap}`;
  return `Waiting for requests. Each one appears when it has finished.${gap}`;
}

function RequestTable({ rows }: Pick<Followed, 'rows'>) {
  return (
    <WideTable label="List of requests">
      <table>
        <thead>
          <tr>
            <th scope="col">Time</th>
            <th scope="col">Method</th>
            <th scope="col">Keys</th>
            <th scope="col">Result</th>
            <th scope="col">Client</th>
            <th scope="col">Member</th>
            <th scope="col" class="number">
              Revision
            </th>
            <th scope="col" class="number">
              Duration
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <RequestRow key={row.id} row={row} />
          ))}
        </tbody>
      </table>
    </WideTable>
  );
}

class RequestRow extends Component<{ row: LiveRow<TraceRecordJson> }> {
  /** A record never changes. */
  override shouldComponentUpdate(): boolean {
    return false;
  }

  render() {
    const { row } = this.props;
    if ('gap' in row) {
      return (
        <tr>
          <td class="gap" colSpan={8}>
            {row.gap}
          </td>
        </tr>
      );
    }
    const record = row.item;
    const { startMs, kind, method, lease, member, code, error, succeeded, revision, rule, fault } = record;
    const { client = 'this process', clientName, proxy, user } = record;
    const keys = formatKeys(fromRequestJson(record)) || (lease === undefined ? '' : `lease ${lease}`);
    const success = succeeded === undefined ? 'OK' : `OK, ${succeeded ? 'then' : 'else'} branch`;
    const outcome = error === undefined ? success : escapeLine(error);
    return (
      <tr>
        <td class="time">{formatTime(startMs, { hasMs: true })}</td>
        <td>{kind === 'event' ? 'Watch event' : method}</td>
        <td class="keys-cell">
          <code>{keys}</code>
          <Values {...record} />
        </td>
        <td class="result">
          {isFailure(method, code) ? <b class="failed">{outcome}</b> : outcome}
          {rule !== undefined && (
            <b class="injected">
              rule {rule}: {fault}
            </b>
          )}
        </td>
        <td>{escapeLine([clientName, client, proxy, user].filter(part => part !== undefined).join(', '))}</td>
        <td>{member}</td>
        <td class="number">{formatCount(revision)}</td>
        <td class="number">{formatMs(record.durationMs)}</td>
      </tr>
    );
  }
}
