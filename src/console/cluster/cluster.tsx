/** The Cluster view: the headline, the members and their links, their logs side by side, proxies and rules. */

import type { ClusterState } from '../../lab/responses.js';
import { Proxies } from '../clients/proxies.js';
import { Rules } from '../clients/rules.js';
import { Headline } from '../components/headline.js';
import { summarize } from '../format/summary.js';
import { connection } from '../lab/connection.js';
import { settledIndex } from '../lab/store.js';
import { Inspector } from './inspector.js';
import { Lanes } from './lanes.js';
import { Ring } from './ring.js';

export function Cluster(state: ClusterState) {
  const { level, title, details } = summarize(state, settledIndex.value);
  return (
    <>
      {connection.value === 'live' && (
        <Headline level={level} title={title}>
          {details.join(' ')}
        </Headline>
      )}
      <div class="stage">
        <Ring {...state} />
        <Inspector {...state} />
      </div>
      <Lanes {...state} />
      <Proxies {...state} />
      <Rules {...state} />
    </>
  );
}
