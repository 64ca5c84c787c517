/** A real Prometheus with the shipped rules scrapes clusters that run with default options. */
import { describe, test } from 'node:test';
import type { ClusterMember } from 'kvorum';
import { STABLE_ELECTIONS } from '../lab/lab-fixture.js';
import { followerOf, startTestCluster } from '../support/cluster.js';
import { type Panel, readDashboards, substituteVariables } from '../support/dashboards.js';
import { type HealthView, SPEED_ALERTS, startMonitoring } from '../support/monitoring.js';
import { requirePeer } from '../support/peers.js';
import type { Prometheus } from '../support/prometheus.js';
import { startSubject } from '../support/subject.js';
import { FAST_ELECTIONS, NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually, eventuallyResolves } from '../support/wait.js';
import { startWorkload } from '../support/workload.js';
import { OFFICIAL_ALERTS, OFFICIAL_PANELS, officialRules, seriesOf } from './official.js';

const allPanels = (): Panel[] => [...readDashboards().values()].flatMap(({ panels }) => panels);

const hostOf = ({ endpoint }: ClusterMember): string => new URL(endpoint).host;

/** Whether all tiles are green and no alert reports a fault. Alerts that count past failures take minutes to end. */
function isHealthy({ tiles, alerts }: HealthView): boolean {
  const ignored = [...SPEED_ALERTS, 'KvorumCallsFail', 'KvorumProposalsFail', 'KvorumMemberRestarts'];
  const faults = Object.keys(alerts).filter(name => name.startsWith('Kvorum') && !ignored.includes(name));
  return faults.length === 0 && Object.values(tiles).every(({ color }) => color === 'green');
}

/** Returns a condition: the Status tile has this text, and these alerts fire. */
function shows(status: string, ...firing: string[]): (view: HealthView) => boolean {
  return ({ tiles, alerts }) => tiles.Status?.text === status && firing.every(name => alerts[name] === 'firing');
}

function lacksQuorum(view: HealthView): boolean {
  const titles = ['Status', 'Leader', 'Failures it can take', 'Unavailable'];
  return view.alerts.KvorumNoQuorum === 'firing' && titles.every(title => view.tiles[title]?.color === 'red');
}

/** Resolves when each query has returned a number at least once. */
async function allHaveData(prometheus: Prometheus, queries: readonly string[]): Promise<void> {
  const missing = new Set(queries);
  const check = async (query: string): Promise<void> => {
    if ((await prometheus.query(query)).some(({ value }) => Number.isFinite(value))) missing.delete(query);
  };
  await eventually(
    () => Promise.all([...missing].map(check)).then(() => [...missing]),
    withoutData => withoutData.length === 0,
  );
}

// Not concurrent: one main thread would have to serve the scrapes of all clusters within the timeout.
describe('with a real Prometheus', () => {
  test('every panel has data under load, no tile is red, and elections are annotated', async t => {
    if (requirePeer(t, 'prometheus') === undefined) return;
    const cluster = await startTestCluster(t);
    const monitoring = await startMonitoring(t, { dev: cluster.members });
    const { prometheus } = monitoring;
    await monitoring.waitFor(isHealthy);
    const instance = hostOf(cluster.members[0] as ClusterMember);
    const queries = allPanels().flatMap(({ targets = [] }) =>
      targets.map(({ expr }) => substituteVariables(expr, { instance })),
    );
    const workload = await startWorkload(cluster.endpoints, 200);
    await allHaveData(prometheus, queries);
    const tiles = allPanels().filter(({ type }) => type === 'stat');
    await eventually(
      () => monitoring.readTiles(tiles, { instance }),
      shown => Object.values(shown).every(({ color }) => color !== 'red' && color !== 'gray'),
    );
    await workload.stop();

    const peerTraffic = queries.find(query => query.includes('peer_sent_bytes')) as string;
    await eventually(
      async () => (await prometheus.query(peerTraffic)).map(({ metric }) => metric.peer),
      peers => peers.sort().join() === 'm2,m3',
    );

    const annotation = substituteVariables(readDashboards().get('cluster.json')?.annotations?.list?.[0]?.expr ?? '');
    await monitoring.waitFor(isHealthy);
    const next = followerOf(cluster);
    await cluster.moveLeader(next);
    await eventually(
      () => prometheus.query(`count_over_time((${annotation})[5m:1s])`),
      marks => marks.some(({ metric }) => metric.member === next.name),
    );
  });

  test('the tiles and alerts report each fault of one cluster, and not for the other', async t => {
    if (requirePeer(t, 'prometheus') === undefined) return;
    const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, strictReconfigCheck: false });
    const other = await startTestCluster(t, { members: 1, quotaBackendBytes: 1024 * 1024 });
    await eventuallyResolves(() => cluster.addMember({ learner: true }));
    const [m1, m2, m3, learner] = cluster.members as [ClusterMember, ClusterMember, ClusterMember, ClusterMember];
    const monitoring = await startMonitoring(t, { dev: cluster.members, other: other.members });
    const tolerates = (count: number) => (view: HealthView) =>
      view.tiles['Failures it can take']?.text === String(count);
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

  test('a suspended or exited process is red, and its other tiles have no value', async t => {
    if (requirePeer(t, 'prometheus') === undefined) return;
    const subject = await startSubject('kvorum', { members: 3, flags: NO_ELECTIONS_FLAGS });
    t.after(subject.stop);
    const members = subject.endpoints.map((endpoint, at) => ({ name: `m${at + 1}`, endpoint }));
    const monitoring = await startMonitoring(t, { dev: members });
    const isDown = (view: HealthView) => lacksQuorum(view) && shows('Down')(view);
    await monitoring.waitFor(isHealthy);
    process.kill(subject.pids[0] as number, 'SIGSTOP');
    await monitoring.waitFor(isDown);
    process.kill(subject.pids[0] as number, 'SIGCONT');
    await monitoring.waitFor(isHealthy);
    await subject.stop();
    await monitoring.waitFor(isDown);
    const tiles = allPanels().filter(({ type }) => type === 'stat');
    await eventually(
      () => monitoring.readTiles(tiles, { instance: subject.endpoints[0] as string }),
      shown => Object.values(shown).every(({ color }) => color === 'red' || color === 'gray'),
    );
  });

  test("etcd's own dashboard and alerts work with --metrics extensive", async t => {
    if (requirePeer(t, 'prometheus') === undefined) return;
    const cluster = await startTestCluster(t, { ...STABLE_ELECTIONS, metrics: 'extensive' });
    const monitoring = await startMonitoring(t, { dev: cluster.members }, officialRules());
    const workload = await startWorkload(cluster.endpoints, 200);
    await allHaveData(monitoring.prometheus, [
      ...OFFICIAL_PANELS.map(([, expression]) => substituteVariables(expression)),
      ...OFFICIAL_ALERTS.flatMap(([, , condition]) => seriesOf(condition)),
    ]);
    await workload.stop();
    const names = ['etcdMembersDown', 'etcdInsufficientMembers', 'etcdNoLeader'];
    await monitoring.waitFor(({ alerts }) => names.every(name => !(name in alerts)));
    await cluster.members[2]?.stop();
    await cluster.members[1]?.stop();
    await monitoring.waitFor(({ alerts }) => names.every(name => name in alerts));
  });
});
