/**
 * Divides a run among several machines. The division depends only on the checkout, and not on the machine or its cores,
 * so every machine computes the same shards, and each job runs exactly once.
 */
import type { Job } from './run-file.js';
import { estimateCoreSeconds } from './schedule.js';

/** Returns `count` shards of about equal duration. The longest remaining job always goes to the shortest shard. */
export function divideIntoShards(jobs: readonly Job[], count: number): Job[][] {
  const shards = Array.from({ length: count }, () => ({ jobs: [] as Job[], coreSeconds: 0 }));
  for (const job of jobs.toSorted((a, b) => estimateCoreSeconds(b) - estimateCoreSeconds(a))) {
    const shortest = shards.reduce((best, shard) => (shard.coreSeconds < best.coreSeconds ? shard : best));
    shortest.jobs.push(job);
    shortest.coreSeconds += estimateCoreSeconds(job);
  }
  return shards.map(shard => shard.jobs);
}

/** Returns the jobs of the shard `K/N`. Throws a RangeError if `text` names no shard, or if a shard would be empty. */
export function selectShard(jobs: readonly Job[], text: string): Job[] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (index < 1 || index > count || count > jobs.length) {
    throw new RangeError(`invalid --shard "${text}": must be K/N with 1 <= K <= N <= ${jobs.length} files, as in 1/4`);
  }
  return divideIntoShards(jobs, count)[index - 1] as Job[];
}
