/** The mean time that a write spends in each stage. */
import type { StageName, WriteSample } from '../../lab/responses.js';
import { formatMs } from '../format/numbers.js';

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

export function Stages({ samples }: { samples: readonly WriteSample[] }) {
  const known = samples
    .slice(-MEAN_SECONDS)
    .filter(({ p50Ms }) => p50Ms !== null)
    .map(({ stages: times }) => times);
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
