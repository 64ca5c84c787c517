/** A real Prometheus with the shipped rules scrapes a cluster with faults, next to one without. */

import { test } from 'node:test';
import type { ClusterMember } from 'kvorum';
import { startTestCluster } from '../support/cluster.js';
import { type HealthView, startMonitoring } from '../support/monitoring.js';
import { requirePeer } from '../support/peers.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually, eventuallyResolves } from '../support/wait.js';
import { hostOf, isHealthy, lacksQuorum, shows } from './health-views.js';

test('the tiles and alerts report each fault of one cluster, and not for the other', async t => {
  if (requirePeer(t, 'prometheus') === undefined) return;
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, strictReconfigCheck: false });
  const other = await startTestCluster(t, { members: 1, quotaBackendBytes: 1024 * 1024 });
  await eventuallyResolves(() => cluster.addMember({ learner: true }));
  const [m1, m2, m3, learner] = cluster.members as [ClusterMember, ClusterMember, ClusterMember, ClusterMember];
  const monitoring = await startMonitoring(t, { dev: cluster.members, other: other.members });
  const tolerates = (count: number) => (view: HealthView) => view.tiles['Failures it can take']?.text === String(count);
  await monitoring.waitFor(view => isHealthy(view) && tolerates(1)(view));

  await learner.kill();
  await monitoring.waitFor(view => shows('Degraded')(view) && tolerates(1)(view));
  await m3.kill();
  await monitoring.waitFor(
    view => shows('Degraded', 'KvorumMemberDown')(view) && tolerates(0)(view) && !view.alerts.KvorumNoQuorum,
  );
  await Promise.all([m3.start(), learner.start()]);
  await monitoring.waitFor(isHealthy);

  await Promise.all([m1.pause(), m2.pause()]);
  for (const member of cluster.members) await monitoring.waitFor(lacksQuorum, { instance: hostOf(member) });
  await monitoring.waitFor(view => shows('Healthy')(view) && !view.alerts.KvorumNoQuorum, { cluster: 'other' });
  m1.resume();
  m2.resume();
  await monitoring.waitFor(isHealthy);

  cluster.partition([m1, learner], [m2, m3]);
  await monitoring.waitFor(view => shows('Degraded', 'KvorumNoLeader')(view) && view.tiles.Unavailable?.text === '2');
  cluster.partition([m1, learner], [m2], [m3]);
  await monitoring.waitFor(lacksQuorum);
  cluster.heal();
  await monitoring.waitFor(isHealthy);

  m2.disk({ full: true });
  await monitoring.waitFor(
    view => shows('Disk full', 'KvorumDiskFull')(view) && view.tiles['Full disks']?.color === 'red',
  );
  m2.disk({});
  await monitoring.waitFor(isHealthy);

  await eventually(
    async () => {
      await Promise.allSettled([other.client().put('k', 'v'.repeat(400_000))]);
      return await monitoring.read({ cluster: 'other' });
    },
    shows('Alarm', 'KvorumAlarm'),
  );
  await monitoring.waitFor(isHealthy);
});
