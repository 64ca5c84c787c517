/** The Cluster view: a status summary, the members and their links, their actions, and their logs side by side. */

import type { ClusterState } from '../../lab/responses.js';
import { summarize } from '../format/summary.js';
import { Inspector } from './inspector.js';
import { Lanes } from './lanes.js';
import { Ring } from './ring.js';

export function Cluster(state: ClusterState) {
  const { title, details } = summarize(state);
  return (
    <>
      <h1 aria-live="polite">{title}</h1>
      <p class="details">{details.join(' ')}</p>
      <div class="stage">
        <Ring {...state} />
        <Inspector {...state} />
      </div>
      <Lanes {...state} />
    </>
  );
}
