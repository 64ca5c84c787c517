/** The Writes view: throughput, latency and time per stage, annotated with actions. */

import type { ClusterState, StageName, WriteSample } from '../../lab/responses.js';
import { formatCount, formatMs } from '../format/numbers.js';
import { writes } from '../lab/store.js';
import { Plot } from './plot.js';

const STAGE_DESCRIPTIONS: Readonly<Record<StageName, string>> = {
  queue: 'wait in the leader’s queue',
  propose: 'create the log entry',
  persist: 'write to the leader’s WAL',
  commit: 'replicate to a quorum',
  apply: 'apply to the store',
  reply: 'send the response',
};
const STAGE_NAMES = Object.keys(STAGE_DESCRIPTIONS) as StageName[];
/** Stage times are averaged over this many seconds, because single samples are noisy. */
const MEAN_SECONDS = 10;

export function Writes({ leader }: ClusterState) {
  const latest = writes.value.at(-1);
  if (latest === undefined) {
    return (
      <>
        <h1>Writes</h1>
        <p class="details">Waiting for the first sample.</p>
      </>
    );
  }
  const { puts, p50Ms, p99Ms, failed } = latest;
  return (
    <>
      <h1>
        {leader === null
          ? 'Writes are waiting for a leader'
          : `${formatCount(Math.round(puts ?? 0))} writes per second`}
      </h1>
      <p class="details">
        {puts === 0 && 'No writes. Generate load with kvorum bench put, or write one key with kvorum put.'}
        {p50Ms !== null && p99Ms !== null && `Latency: p50 ${formatMs(p50Ms)}, p99 ${formatMs(p99Ms)}.`}
        {failed !== null && failed > 0 && ` ${formatCount(failed)} failed in the last second.`}
      </p>
      <Stages recent={writes.value.slice(-MEAN_SECONDS)} />
      <Plot title="Writes per second" series={[['puts', 'writes']]} />
      <Plot
        title="Write latency (ms)"
        series={[
          ['p50Ms', 'p50'],
          ['p99Ms', 'p99'],
        ]}
        isLogarithmic
      />
    </>
  );
}

function Stages({ recent }: { recent: readonly WriteSample[] }) {
  const known = recent.map(({ stages: times }) => times);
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
      <p class="empty">Of this, fsync on the leader takes {formatMs(mean('fsync'))}.</p>
    </section>
  );
}
