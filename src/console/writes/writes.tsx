/** The Writes view: throughput, latency and time per stage, annotated with actions. */

import type { StageName, WriteSample } from '../../lab/responses.js';
import { formatCount, formatMs } from '../format/numbers.js';
import { writes } from '../lab/store.js';
import { Plot } from './plot.js';

const STAGE_DESCRIPTIONS: Readonly<Record<StageName, string>> = {
  queue: 'wait in the member’s queue',
  propose: 'have the leader create the entry',
  persist: 'write to the member’s WAL',
  commit: 'replicate to a quorum',
  apply: 'apply to the store',
  reply: 'send the response',
};
const STAGE_NAMES = Object.keys(STAGE_DESCRIPTIONS) as StageName[];
/** Stage times are averaged over this many seconds, because single samples are noisy. */
const MEAN_SECONDS = 10;

const readRate = ({ puts, deletes }: WriteSample): number | null => (puts === null ? null : puts + (deletes ?? 0));

export function Writes() {
  const latest = writes.value.at(-1);
  if (latest === undefined) {
    return (
      <>
        <h1>Writes</h1>
        <p class="details">Waiting for the first sample.</p>
      </>
    );
  }
  const { p50Ms, p99Ms, failed } = latest;
  const rate = readRate(latest);
  return (
    <>
      <h1>{formatCount(rate)} writes per second</h1>
      <p class="details">
        {rate === 0 && p50Ms === null && (
          <>
            No writes. Choose “Generate load”, or run <code>kvorum bench --running</code> in the cluster’s folder.
          </>
        )}
        {p50Ms !== null &&
          p99Ms !== null &&
          `Latency through any member: p50 ${formatMs(p50Ms)}, p99 ${formatMs(p99Ms)}.`}
        {failed > 0 && ` ${formatCount(failed)} failed in the last second.`}
      </p>
      <Plot title="Writes per second" series={[[readRate, 'writes']]} />
      <Plot
        title="Write latency (ms)"
        series={[
          [sample => sample.p50Ms, 'p50'],
          [sample => sample.p99Ms, 'p99'],
        ]}
        isLogarithmic
      />
      <Stages recent={writes.value.slice(-MEAN_SECONDS)} />
    </>
  );
}

function Stages({ recent }: { recent: readonly WriteSample[] }) {
  const known = recent.filter(({ p50Ms }) => p50Ms !== null).map(({ stages: times }) => times);
  if (known.length === 0) return null;
  const mean = (name: StageName | 'fsync'): number => known.reduce((sum, times) => sum + times[name], 0) / known.length;
  const total = STAGE_NAMES.reduce((sum, name) => sum + mean(name), 0);
  return (
    <section class="stages" aria-label="Stages of a write">
      <h2>Mean write latency by stage: {formatMs(total)} in total</h2>
      <ol>
        {STAGE_NAMES.map(name => (
          <li key={name}>
            <b>{name}</b>
            <span>{STAGE_DESCRIPTIONS[name]}</span>
            <span class="bar">
              <i class="run committed" style={{ width: `${(mean(name) / (total || 1)) * 100}%` }} />
            </span>
            <span class="number">{formatMs(mean(name))}</span>
          </li>
        ))}
      </ol>
      <p class="empty">Of this, an fsync takes {formatMs(mean('fsync'))}.</p>
    </section>
  );
}
