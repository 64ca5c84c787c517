/** The used share of the quota with its causes, and the checkpoints, which keep compactions from freeing space. */
import type { ClusterState } from '../../lab/responses.js';
import { describeSpace, formatSize, measureGrowth, measureQuotaUsage } from '../../lab/space.js';
import { formatCount } from '../format/numbers.js';
import { metrics } from '../lab/store.js';

/** The growth is measured over this many samples, one per second. */
const GROWTH_SAMPLES = 11;

export function Storage(state: ClusterState) {
  const { checkpoints } = state;
  return (
    <section class="storage" aria-label="Storage">
      <h2>Storage</h2>
      <Usage {...state} />
      {checkpoints.length > 0 && (
        <ul class="facts" aria-label="Checkpoints">
          {checkpoints.map(({ name, revision, obstacle }) => (
            <li key={name}>
              Checkpoint <b>{name}</b> at revision {formatCount(revision)}
              {obstacle !== undefined && ` cannot be restored: ${obstacle}`}
            </li>
          ))}
        </ul>
      )}
      {checkpoints.some(({ retainsHistory }) => retainsHistory) && (
        <p class="facts">Compactions free no space until all checkpoints are released.</p>
      )}
    </section>
  );
}

function Usage(state: ClusterState) {
  const sizes = state.members.flatMap(({ sizeBytes }) => sizeBytes ?? []);
  if (sizes.length === 0) return <p class="facts">No member reports its size.</p>;
  const usage = measureQuotaUsage(state);
  const line = describeSpace(state, readGrowth());
  if (usage === undefined) {
    return (
      <>
        <p>{formatSize(Math.max(...sizes))}, without a quota</p>
        <p class="facts">{line}</p>
      </>
    );
  }
  const isFull = state.alarms.includes('NOSPACE');
  return (
    <div data-level={isFull ? 'unavailable' : usage.isNearlyFull ? 'degraded' : 'healthy'}>
      <span class="bar" aria-hidden="true">
        <span class="run" style={{ width: `${Math.min(100, usage.percent)}%` }} />
      </span>
      <p>
        {formatSize(usage.sizeBytes)} of {formatSize(usage.quotaBytes)}
      </p>
      <p class="facts">{line}</p>
      {(isFull || usage.isNearlyFull) && (
        <p class="facts">
          <code>kvorum reclaim</code> discards the history and frees its space.
        </p>
      )}
    </div>
  );
}

/** Returns the highest growth of a member. The largest size would also jump when a member with a larger file starts. */
function readGrowth(): number {
  const recent = metrics.value.slice(-GROWTH_SAMPLES);
  const rates = (recent.at(-1)?.members ?? []).map(({ name }) => {
    const samples = recent.flatMap(({ at, members }) => {
      const sizeBytes = members.find(member => member.name === name)?.sizeBytes;
      return sizeBytes == null ? [] : [{ atMs: at, sizeBytes }];
    });
    return measureGrowth(samples) ?? 0;
  });
  return Math.max(0, ...rates);
}
