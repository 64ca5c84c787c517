import { skipsInitialKeys } from '../../host/cluster/initial-keys.js';
import type { ClusterOptions } from '../../host/config/options.js';
import { peekDescription } from '../../host/data/description.js';

/**
 * Says what a slow start is busy with, as the subject of a wait. Call it before the start. `options.from` must still be
 * the user's text.
 */
export function describeStart({ dataDir, from, fromSnapshot, initialKeys }: ClusterOptions): string {
  const copiesServer = from !== undefined && (dataDir === undefined || peekDescription(dataDir) === undefined);
  const loadsKeys = initialKeys !== undefined && !skipsInitialKeys(dataDir);
  const loaded = [copiesServer && from, fromSnapshot, loadsKeys && initialKeys];
  const sources = loaded.filter(source => typeof source === 'string');
  return `the cluster to start${sources.length === 0 ? '' : ` with the data of ${sources.join(' and ')}`}`;
}
