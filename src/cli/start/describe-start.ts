import type { ClusterOptions } from '../../host/config/options.js';

/** Says what a slow start is busy with, as the subject of a wait. `options.from` must still be the user's text. */
export function describeStart({ from, fromSnapshot, initialKeys }: ClusterOptions): string {
  const sources = [from, fromSnapshot, initialKeys].filter(source => typeof source === 'string');
  return `the cluster to start${sources.length === 0 ? '' : ` with the data of ${sources.join(' and ')}`}`;
}
