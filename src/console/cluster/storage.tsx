/** The used share of the quota, and the checkpoints, which keep compactions from freeing space. */
import type { ClusterState } from '../../lab/responses.js';
import { formatQuotaUsage, formatSize, measureQuotaUsage } from '../../lab/space.js';
import { formatCount } from '../format/numbers.js';

export function Storage(state: ClusterState) {
  const { checkpoints } = state;
  return (
    <section class="storage" aria-label="Storage">
      <h2>Storage</h2>
      <Usage {...state} />
      {checkpoints.length > 0 && (
        <ul class="facts" aria-label="Checkpoints">
          {checkpoints.map(({ name, revision }) => (
            <li key={name}>
              Checkpoint <b>{name}</b> at revision {formatCount(revision)}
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
  if (usage === undefined) return <p>{formatSize(Math.max(...sizes))}, without a quota</p>;
  const isFull = state.alarms.includes('NOSPACE');
  return (
    <div data-level={isFull ? 'unavailable' : usage.isNearlyFull ? 'degraded' : 'healthy'}>
      <span class="bar" aria-hidden="true">
        <span class="run" style={{ width: `${Math.min(100, usage.percent)}%` }} />
      </span>
      <p>Quota: {formatQuotaUsage(usage)}</p>
      {(isFull || usage.isNearlyFull) && (
        <p class="facts">
          <code>kvorum reclaim</code> discards the history and frees its space.
        </p>
      )}
    </div>
  );
}
