/** Divides the mean latency of a write into the stages that kvorum's members measure. Pure. */
import type { Metrics } from '../connect/server-metrics.js';

export const MEMBER_STAGES = ['queue', 'propose', 'persist', 'commit', 'apply', 'reply'] as const;

/** The mean milliseconds in each stage. `rest` is the part of the client's latency that is outside the member. */
export type Stages = Readonly<Record<(typeof MEMBER_STAGES)[number] | 'rest', number>>;

const HISTOGRAM = 'kvorum_write_stage_seconds';

/** `members` has the increase of each member's metrics. Returns undefined if a stage has no sample, as in etcd. */
export function toStages(members: readonly Metrics[], meanLatencyMs: number): Stages | undefined {
  const add = (series: string): number => members.reduce((sum, metrics) => sum + (metrics.get(series) ?? 0), 0);
  const means = MEMBER_STAGES.map(stage => {
    const labels = `{stage="${stage}"}`;
    return [stage, (1_000 * add(`${HISTOGRAM}_sum${labels}`)) / add(`${HISTOGRAM}_count${labels}`)] as const;
  });
  const memberMs = means.reduce((sum, [, ms]) => sum + ms, 0);
  if (!Number.isFinite(memberMs)) return undefined;
  // The members time only some writes, so their mean can exceed the client's.
  return { ...Object.fromEntries(means), rest: Math.max(0, meanLatencyMs - memberMs) } as Stages;
}
