/** The Watches and leases view: watchers with their lag, leases with their keys, and a live feed of changes. */
import type { ClusterState } from '../../lab/responses.js';
import { Feed } from './feed.js';
import { Leases } from './leases.js';
import { Watchers } from './watchers.js';

export function Watches({ revision }: ClusterState) {
  return (
    <div class="watches">
      <h1>Watches and leases</h1>
      <Watchers revision={revision} />
      <Leases />
      <Feed />
    </div>
  );
}
