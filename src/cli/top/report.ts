/** Formats a sample of `kvorum top` as lines of text. Pure. */
import measureWidth from 'fast-string-width';
import { plural } from '../../base/prose.js';
import { selectBusiest, type TopClient, type TopGrouping, type TopRow, type TopSample } from '../../base/top-sample.js';
import { count, milliseconds } from '../bench/numbers.js';
import { type Cell, formatTable, type Paint } from '../terminal/style.js';

/** The space for the lines, which is infinite unless they are drawn on a terminal. */
export interface Screen {
  readonly rows: number;
  readonly columns: number;
}

const FIGURE_TITLES = ['method', 'calls/s', 'errors', 'compare failed', 'p99', 'keys read', 'bytes/s'];
/** The usual width of those columns, and the width that the first one gets in any case. */
const FIGURE_COLUMNS = 74;
const GROUP_COLUMNS_MIN = { prefix: 22, key: 22, client: 40 } as const;
const ROWS_MAX = 20;
const CLIENTS_MAX = 10;
/** The share of failed comparisons from which a row is highlighted. */
const CONTENDED_SHARE = 0.5;

/** Returns the lines of a sample. `storeLines` end them. */
export function formatSample(sample: TopSample, storeLines: readonly string[], screen: Screen, paint: Paint): string[] {
  const head = [
    paint(undefined, describeCalls(sample)),
    ...listWarnings(sample).map(text => paint('yellow', text)),
    '',
  ];
  const clients = formatClients(sample, Math.min(CLIENTS_MAX, Math.floor(screen.rows / 5)), screen.columns, paint);
  const tail = ['', ...clients, ...(storeLines.length > 0 ? ['', ...storeLines] : [])];
  // The table has a header, and may have a last line for the other rows.
  const height = Number.isFinite(screen.rows) ? screen.rows - head.length - tail.length - 2 : ROWS_MAX;
  return [...head, ...formatRows(sample, Math.max(1, height), screen.columns, paint), ...tail].slice(0, screen.rows);
}

function describeCalls({ calls, seconds }: TopSample): string {
  return `${count(calls / seconds)} calls/s in ${seconds.toFixed(1)} s`;
}

function listWarnings({ dropped, onlyMember }: TopSample): string[] {
  return [
    ...(dropped > 0 ? [`the rates are too low, because the trace has dropped ${plural(dropped, 'call')}`] : []),
    ...(onlyMember === undefined ? [] : [`only the clients of member ${onlyMember} are shown; --endpoints selects it`]),
  ];
}

function formatRows({ by, rows, hasMoreRows }: TopSample, height: number, columns: number, paint: Paint): string[] {
  if (rows.length === 0) return ['no requests'];
  const shown = selectBusiest(rows, height);
  const width = findGroupWidth(by, columns);
  const titles = [by === 'client' ? 'client' : 'key', ...FIGURE_TITLES];
  const cells = shown.map(row => [shorten(row.group, width), ...formatFigures(row)]);
  const more =
    hasMoreRows || shown.length < rows.length ? [paint('dim', 'rows with fewer calls and less time are omitted')] : [];
  return [...fitTable(titles, cells, columns, paint), ...more];
}

function findGroupWidth(by: TopGrouping, columns: number): number {
  return Math.max(GROUP_COLUMNS_MIN[by], columns - FIGURE_COLUMNS);
}

/** Leaves out the last columns of a table that is too wide, because a figure that is cut off would mislead. */
function fitTable(titles: readonly string[], rows: readonly Cell[][], columns: number, paint: Paint): string[] {
  const fits = formatTable(titles, rows, (_color, text) => text).every(line => measureWidth(line) <= columns);
  if (fits || titles.length === 1) return formatTable(titles, rows, paint);
  return fitTable(
    titles.slice(0, -1),
    rows.map(row => row.slice(0, -1)),
    columns,
    paint,
  );
}

function formatFigures(row: TopRow): Cell[] {
  const failed = row.comparesFailed / row.compares;
  return [
    row.method,
    row.callsPerSecond < 0.1 ? '<0.1' : count(row.callsPerSecond),
    { text: formatShare(row.errors / row.calls), color: row.errors > 0 ? 'red' : undefined },
    { text: row.compares === 0 ? '' : formatShare(failed), color: failed >= CONTENDED_SHARE ? 'yellow' : undefined },
    row.p99Ms < 1_000 ? milliseconds(row.p99Ms) : `${(row.p99Ms / 1_000).toFixed(1)} s`,
    count(row.keysReadPerCall),
    row.bytesPerSecond === 0 ? '' : formatBytes(row.bytesPerSecond),
  ];
}

function formatClients(
  { clients, clientCount, leasesError }: TopSample,
  height: number,
  columns: number,
  paint: Paint,
): string[] {
  const unknown = leasesError === undefined ? [] : [paint('dim', `the leases are not shown: ${leasesError}`)];
  if (clients.length === 0) return [leasesError === undefined ? 'no watches or leases' : 'no watches', ...unknown];
  const shown = clients.slice(0, Math.max(1, height));
  const more = clientCount > shown.length ? [paint('dim', plural(clientCount - shown.length, 'more client'))] : [];
  const titles = ['client', 'watches', 'leases', 'most watched'];
  const cells = shown.map(client => formatClient(client, findGroupWidth('client', columns)));
  return [...formatTable(titles, cells, paint), ...more, ...unknown];
}

function formatClient(
  { client, watches, watchesChange, leases, leasesChange, mostWatched }: TopClient,
  width: number,
): Cell[] {
  return [
    shorten(client, width),
    formatChange(watches, watchesChange),
    formatChange(leases, leasesChange),
    mostWatched ?? '',
  ];
}

/** Returns `1,200 (+250)`, or only the number if it has not changed. */
function formatChange(value: number | null, change: number | null): string {
  if (value === null) return '';
  return change ? `${count(value)} (${change > 0 ? '+' : '-'}${count(Math.abs(change))})` : count(value);
}

/** Only none is 0%, and only all is 100%. */
function formatShare(share: number): string {
  if (share > 0 && share < 0.01) return '<1%';
  return `${Math.min(Math.round(100 * share), share < 1 ? 99 : 100)}%`;
}

function formatBytes(bytes: number): string {
  if (bytes < 1_000) return `${count(bytes)} B`;
  return bytes < 1e6 ? `${count(bytes / 1e3)} kB` : `${count(bytes / 1e6)} MB`;
}

/** Keeps the end of a text, where keys and the addresses of replicas differ. It cuts between whole characters. */
function shorten(text: string, width: number): string {
  if (measureWidth(text) <= width) return text;
  const characters = Array.from(new Intl.Segmenter().segment(text), ({ segment }) => segment);
  let end = '';
  while (measureWidth(characters.at(-1) + end) < width) end = characters.pop() + end;
  return `…${end}`;
}
