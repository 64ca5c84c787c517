/**
 * The health tiles and the alerts agree on each state of a cluster. promtool evaluates both on the series that the
 * members expose in that state, next to a healthy cluster in the same job.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { displayValue, type Panel, readHealthTiles, substituteVariables } from '../support/dashboards.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer } from '../support/peers.js';
import { promtool } from '../support/prometheus.js';

const FOLLOWER = {
  up: 1,
  etcd_server_has_leader: 1,
  etcd_server_is_leader: 0,
  etcd_server_is_learner: 0,
  kvorum_leader_reachable: 1,
  kvorum_member_responsive: 1,
  kvorum_member_disk_full: 0,
};
const LEADER = { ...FOLLOWER, etcd_server_is_leader: 1 };
const LEARNER = { ...FOLLOWER, etcd_server_is_learner: 1 };
const LEADERLESS = { ...FOLLOWER, etcd_server_has_leader: 0, kvorum_leader_reachable: 0 };
const DOWN = { up: 0 };

type Member = Readonly<Record<string, number>>;

/** A paused member keeps the values of its last turn. */
const paused = (member: Member): Member => ({ ...member, kvorum_member_responsive: 0 });
const cutOff = (member: Member): Member => ({ ...member, kvorum_leader_reachable: 0 });
const full = (member: Member): Member => ({ ...member, kvorum_member_disk_full: 1 });
const alarmed = (member: Member): Member => ({ ...member, etcd_debugging_server_alarms: 1 });

interface Scenario {
  readonly members: readonly Member[];
  /** The voters in the configuration, if not three. */
  readonly voters?: number;
  readonly status: string;
  readonly tolerance: number;
  readonly unavailable: number;
  /** Without the prefix `Kvorum`. */
  readonly alerts: string;
  /** Whether etcd's metrics alone give the same result. */
  readonly holdsForEtcd?: boolean;
}

// biome-ignore format: two lines per scenario keep each state next to its expected tiles and alerts
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  healthy: { members: [LEADER, FOLLOWER, FOLLOWER],
    status: 'Healthy', tolerance: 1, unavailable: 0, alerts: '', holdsForEtcd: true },
  'a single member': { members: [LEADER], voters: 1,
    status: 'Healthy', tolerance: 0, unavailable: 0, alerts: '', holdsForEtcd: true },
  'only the leader is scraped': { members: [LEADER],
    status: 'Healthy', tolerance: 0, unavailable: 0, alerts: '' },
  'a member is killed': { members: [LEADER, FOLLOWER, DOWN],
    status: 'Degraded', tolerance: 0, unavailable: 1, alerts: 'MemberDown', holdsForEtcd: true },
  'a majority is killed': { members: [LEADERLESS, DOWN, DOWN],
    status: 'No quorum', tolerance: -2, unavailable: 3, alerts: 'MemberDown NoLeader NoQuorum', holdsForEtcd: true },
  'two of four voters are killed': { members: [LEADER, FOLLOWER, DOWN, DOWN], voters: 4,
    status: 'No quorum', tolerance: -1, unavailable: 2, alerts: 'MemberDown NoQuorum', holdsForEtcd: true },
  'the former leader is paused': { members: [LEADER, FOLLOWER, paused(LEADER)],
    status: 'Degraded', tolerance: 0, unavailable: 1, alerts: 'MemberDown' },
  'the followers are paused': { members: [LEADER, paused(FOLLOWER), paused(FOLLOWER)],
    status: 'No quorum', tolerance: -1, unavailable: 2, alerts: 'MemberDown NoQuorum' },
  'all members are paused': { members: [LEADER, FOLLOWER, FOLLOWER].map(paused),
    status: 'No quorum', tolerance: -2, unavailable: 3, alerts: 'MemberDown NoQuorum' },
  'a minority is partitioned': { members: [LEADER, FOLLOWER, LEADERLESS],
    status: 'Degraded', tolerance: 0, unavailable: 1, alerts: 'NoLeader', holdsForEtcd: true },
  'a link is cut in one direction': { members: [LEADER, FOLLOWER, cutOff(FOLLOWER)],
    status: 'Degraded', tolerance: 0, unavailable: 1, alerts: 'NoLeader' },
  'no partition has a majority': { members: [LEADERLESS, LEADERLESS, LEADERLESS],
    status: 'No quorum', tolerance: -2, unavailable: 3, alerts: 'NoLeader NoQuorum', holdsForEtcd: true },
  'a disk is full': { members: [LEADER, FOLLOWER, full(FOLLOWER)],
    status: 'Disk full', tolerance: 0, unavailable: 0, alerts: 'DiskFull' },
  'an alarm is active': { members: [LEADER, FOLLOWER, FOLLOWER].map(alarmed),
    status: 'Alarm', tolerance: 1, unavailable: 0, alerts: 'Alarm', holdsForEtcd: true },
  'the process is stopped': { members: [DOWN, DOWN, DOWN],
    status: 'Down', tolerance: -2, unavailable: 3, alerts: 'MemberDown NoQuorum', holdsForEtcd: true },
  'learners add no tolerance': { members: [LEADER, FOLLOWER, FOLLOWER, LEARNER, LEARNER],
    status: 'Healthy', tolerance: 1, unavailable: 0, alerts: '', holdsForEtcd: true },
  'learners do not make a quorum': { members: [LEADERLESS, DOWN, DOWN, LEARNER, LEARNER],
    status: 'No quorum', tolerance: -2, unavailable: 3, alerts: 'MemberDown NoLeader NoQuorum', holdsForEtcd: true },
  'a voter and a learner are killed': { members: [LEADER, FOLLOWER, DOWN, DOWN],
    status: 'Degraded', tolerance: 0, unavailable: 2, alerts: 'MemberDown' },
  'a learner is partitioned': { members: [LEADER, FOLLOWER, FOLLOWER, cutOff(LEARNER)],
    status: 'Degraded', tolerance: 1, unavailable: 1, alerts: 'NoLeader' },
};

const SETUPS = {
  'the shipped labels': { hasLabels: true, isEtcd: false },
  'no target labels': { hasLabels: false, isEtcd: false },
  "etcd's metrics": { hasLabels: true, isEtcd: true },
};

type Setup = (typeof SETUPS)[keyof typeof SETUPS];

function seriesOf({ members, voters = 3 }: Scenario, cluster: string, { hasLabels, isEtcd }: Setup) {
  return members.flatMap((member, at) => {
    const optional = hasLabels ? `, cluster="${cluster}", member="m${at + 1}"` : '';
    return Object.entries(member.up === 1 ? { ...member, kvorum_raft_voters: voters } : member)
      .filter(([name]) => !(isEtcd && name.startsWith('kvorum_')))
      .map(([name, value]) => ({
        series: `${name}{job="etcd", instance="${cluster}:${at + 1}"${optional}}`,
        values: `${value}x3`,
      }));
  });
}

/** Returns promtool's checks of the tiles and the alerts of one cluster. */
function checksOf(scenario: Scenario, cluster: string, tiles: readonly Panel[], { hasLabels }: Setup) {
  const { members, status, tolerance, unavailable, alerts } = scenario;
  const check = (expr: string, samples: readonly { labels: string; value: number }[]) => ({
    expr,
    eval_time: '30s',
    exp_samples: samples,
  });
  const find = (title: string) => tiles.find(tile => tile.title === title) as Panel;
  // The selected member is the last one, which most scenarios affect.
  const variables = { cluster: hasLabels ? cluster : '', instance: `${cluster}:${members.length}` };
  const queryOf = (title: string) => substituteVariables(find(title).targets?.[0]?.expr ?? '', variables);
  const shows = (title: string, value: number | undefined) =>
    check(queryOf(title), value === undefined ? [] : [{ labels: '{}', value }]);
  const hasQuorum = !alerts.includes('NoQuorum');
  const leader = hasQuorum ? (hasLabels ? 'm1' : `${cluster}:1`) : 'None';
  return [
    shows('Status', [0, 1, 2, 3, 4, 5].find(value => displayValue(find('Status'), value).text === status) ?? -1),
    check(`sum by (member) (${queryOf('Leader')})`, [{ labels: `{member="${leader}"}`, value: Number(hasQuorum) }]),
    shows('Failures it can take', tolerance),
    shows('Unavailable', unavailable),
    shows('Alarms', status === 'Down' ? undefined : Number(status === 'Alarm')),
    shows('Full disks', status === 'Down' ? undefined : Number(status === 'Disk full')),
    check(
      `group by (alertname) (ALERTS{alertstate="firing", cluster="${variables.cluster}"})`,
      (alerts.match(/\w+/g) ?? []).map(name => ({ labels: `{alertname="Kvorum${name}"}`, value: 1 })),
    ),
  ];
}

for (const [title, setup] of Object.entries(SETUPS)) {
  test(`the health tiles and alerts report each fault with ${title} and a scrape every 15 s`, async t => {
    if (requirePeer(t, 'promtool') === undefined) return;
    const tiles = readHealthTiles();
    const tests = Object.entries(SCENARIOS)
      .filter(([, { holdsForEtcd }]) => holdsForEtcd === true || !setup.isEtcd)
      .map(([name, scenario]) => {
        const clusters = Object.entries({
          dev: scenario,
          ...(setup.hasLabels && { other: SCENARIOS.healthy as Scenario }),
        });
        return {
          name,
          interval: '15s',
          input_series: clusters.flatMap(([cluster, each]) => seriesOf(each, cluster, setup)),
          promql_expr_test: clusters.flatMap(([cluster, each]) => checksOf(each, cluster, tiles, setup)),
        };
      });
    const file = join(temporaryDirectory(t), 'health.json');
    const rules = join(packageRoot, 'dashboards', 'prometheus', 'rules', 'alerts.yml');
    writeFileSync(file, JSON.stringify({ rule_files: [rules], evaluation_interval: '15s', tests }));
    const { code, text } = await promtool(['test', 'rules', file]);
    assert.equal(code, 0, text);
  });
}
