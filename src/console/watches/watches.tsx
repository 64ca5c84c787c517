/** The Watches and leases view: watchers with their lag, leases with their keys, and a live feed of changes. */
import { assessHealth } from '../../lab/health.js';
import type { ClusterState } from '../../lab/responses.js';
import { Feed } from './feed.js';
import { Leases } from './leases.js';
import { Watchers } from './watchers.js';

export function Watches(state: ClusterState) {
  const { hasQuorum } = assessHealth(state);
  return (
    <div class="watches">
      <h1>Watches and leases</h1>
      <Watchers {...state} />
      <Leases hasQuorum={hasQuorum} />
      <Feed hasQuorum={hasQuorum} />
    </div>
  );
}
