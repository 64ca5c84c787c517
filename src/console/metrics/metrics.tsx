/** The Metrics view: the state of writes, charts of the last minutes, and the time per stage of a write. */
import { signal } from '@preact/signals';
import { Fragment } from 'preact';
import { assessHealth } from '../../lab/health.js';
import type { ClusterState, Mark, MetricsPage } from '../../lab/responses.js';
import { RadioGroup } from '../components/radio-group.js';
import { formatTime } from '../format/numbers.js';
import { summarizeWrites } from '../format/traffic.js';
import { metrics, writes } from '../lab/store.js';
import { listCharts } from './charts.js';
import { Plot } from './plot.js';
import { Stages } from './stages.js';

const PERIODS_MS = { '2 min': 120_000, '10 min': 600_000 } as const;
type Period = keyof typeof PERIODS_MS;
/** The time axis starts with this length, and grows with the samples up to the period. */
const SPAN_MS_MIN = 30_000;

const period = signal<Period>('2 min');
/** The samples at the time of a pause. The lab continues to sample meanwhile. */
const paused = signal<MetricsPage | null>(null);

export function Metrics(state: ClusterState) {
  const { title, details } = summarizeWrites(assessHealth(state), writes.value, metrics.value);
  const isIdle = details.length === 0 && writes.value.at(-1)?.rate === 0;
  const live = { writes: writes.value, metrics: metrics.value };
  const shown = paused.value ?? live;
  const to = shown.metrics.at(-1)?.at ?? Date.now();
  const spanMs = Math.min(PERIODS_MS[period.value], Math.max(SPAN_MS_MIN, to - (shown.writes[0]?.at ?? to)));
  const range = { from: to - spanMs, to };
  const isInRange = ({ at }: { readonly at: number }): boolean => at >= range.from && at <= to;
  const marks = shown.metrics.flatMap(sample => sample.marks).filter(isInRange);
  return (
    <div class="metrics">
      <div class="title">
        <h1>{title}</h1>
        <div class="row">
          <RadioGroup
            label="Period"
            value={period.value}
            options={Object.keys(PERIODS_MS) as Period[]}
            onSelect={selected => (period.value = selected)}
          />
          <button type="button" onClick={() => (paused.value = paused.value === null ? live : null)}>
            {paused.value === null ? 'Pause' : 'Follow'}
          </button>
        </div>
      </div>
      <p class="details">
        {paused.value !== null && <b>The charts are paused at {formatTime(to)}. </b>}
        {details.join(' ')}
        {isIdle && (
          <>
            No writes. Choose “Generate load”, or run <code>kvorum bench --running</code> in the cluster’s folder.
          </>
        )}
      </p>
      <div class="plots">
        {listCharts(state, shown.writes.filter(isInRange), shown.metrics.filter(isInRange)).map((chart, at) => (
          <Fragment key={chart.title}>
            <Plot range={range} marks={marks} {...chart} />
            {at === 0 && <Events marks={marks} />}
          </Fragment>
        ))}
      </div>
      <Stages samples={shown.writes} />
    </div>
  );
}

/** Lists all actions and leader changes, because the chart has room for only some of their labels. */
function Events({ marks }: { marks: readonly Mark[] }) {
  if (marks.length === 0) return null;
  return (
    <ol class="events" aria-label="Events" tabindex={0}>
      {marks.map(({ at, text }, index) => (
        <li key={index}>
          <time>{formatTime(at)}</time> {text}
        </li>
      ))}
    </ol>
  );
}
