/**
 * The health tiles. They describe the whole cluster, whichever members are selected.
 *
 * A successful scrape proves little, because the main thread responds for a paused or partitioned member. kvorum's own
 * gauges only ever subtract from etcd's, so the tiles also work for an etcd cluster. `KvorumNoQuorum` in alerts.yml
 * counts the same way, and test/dashboards/long-health.test.ts holds both to the same scenarios.
 */
import { type Line, type States, tile } from './builders.js';
import { metric, ofCluster, orZero } from './promql.js';

const UP = ofCluster('up');
const IS_LEADER = `${ofCluster('etcd_server_is_leader')} == 1`;
const IS_LEARNER = `${ofCluster('etcd_server_is_learner')} == 1`;
const UNRESPONSIVE = `${ofCluster('kvorum_member_responsive')} == 0`;
const DISCONNECTED = `${ofCluster('kvorum_leader_reachable')} == 0`;
const DISK_FULL = `${ofCluster('kvorum_member_disk_full')} == 1`;
const ALARMS = `${ofCluster('etcd_debugging_server_alarms')} == 1`;

/** Selects the series that had a value in the dashboard's time range. */
const seen = (series: string): string => `last_over_time(${series}[$__range] @ end())`;

/**
 * The members that have no `up` of their own, as on an application's /metrics without the rules of docs/grafana.md. The
 * tiles would take the application for a member.
 */
const NOT_RELABELED = `(${seen(ofCluster('kvorum_member_up'))} unless on (instance, member) ${seen(UP)})`;

const ifRelabeled = (expression: string): string => `(${expression}) unless on () ${NOT_RELABELED}`;

/** The members that run and are in contact with a leader. */
const AVAILABLE = `(${ofCluster('etcd_server_has_leader')} == 1 unless ${DISCONNECTED} unless ${UNRESPONSIVE})`;

/** A target that is down may be a learner or a removed member, so the available members' configuration has priority. */
const VOTERS = `min((${ofCluster('kvorum_raft_voters')} and ${AVAILABLE}) or count(${UP} unless ${IS_LEARNER}))`;

/** Returns by how many the voters among `members` exceed a majority. */
function countSpareVoters(members: string): string {
  return `(count(${members} unless ${IS_LEARNER}) or vector(0)) - floor(${VOTERS} / 2) - 1`;
}

/** Returns the index of the last condition that has a result, as a value with the labels `by`. */
function lastMatch(conditions: readonly string[], by = ''): string {
  return conditions
    .map((condition, index) => `${index} * group by (${by}) (${condition})`)
    .reverse()
    .join(' or ');
}

const STATUSES = [
  ['Healthy', 'green', UP],
  ['Degraded', 'orange', `${UP} unless ${AVAILABLE}`],
  ['Disk full', 'red', DISK_FULL],
  ['Alarm', 'red', ALARMS],
  ['No quorum', 'red', `${countSpareVoters(AVAILABLE)} < 0`],
  // A relabeled `up` ends with its application, instead of becoming 0.
  ['Down', 'red', `${seen(UP)} unless on () ${UP} == 1`],
  ['Needs relabeling', 'orange', NOT_RELABELED],
] as const;

const ROLES = [
  ['No leader', 'orange', UP],
  ['Follower', 'blue', AVAILABLE],
  ['Learner', 'purple', `${AVAILABLE} and ${IS_LEARNER}`],
  ['Leader', 'green', IS_LEADER],
  ['Blocked', 'red', UNRESPONSIVE],
  ['Paused', 'red', `${ofCluster('kvorum_member_paused')} == 1`],
  ['Down', 'red', `${UP} == 0`],
] as const;

export const ROLE_STATES: States = ROLES.map(([text, color]) => [text, color]);

/** The index in `ROLE_STATES` for each selected member. */
export const ROLE = ifRelabeled(
  `(${lastMatch(
    ROLES.map(([, , condition]) => condition),
    'instance, member',
  )}) and on (instance) ${metric('up')}`,
);

/** Returns a tile that has no value unless the members have targets of their own. */
const healthTile: typeof tile = (title, description, expression, options) =>
  tile(title, description, ifRelabeled(expression), { ...options, isFilled: true });

const tiles = () => [
  tile(
    'Status',
    "The worst condition of the cluster. Degraded: writes succeed, but a member is unavailable. No quorum: fewer than a majority of the voters are in contact with a leader, as during an election. Down: no member responds to scrapes. Needs relabeling: the job scrapes an application; add the metric_relabel_configs in kvorum's docs/grafana.md, and select the job etcd.",
    lastMatch(STATUSES.map(([, , condition]) => condition)),
    { states: STATUSES.map(([text, color]) => [text, color]), isFilled: true },
  ),
  healthTile(
    'Leader',
    // A description's icon would cut off the title of this narrow tile.
    '',
    `(${IS_LEADER} and ${AVAILABLE} and on () ${countSpareVoters(AVAILABLE)} >= 0) or on () label_replace(0 * count(${UP}), "member", "None", "", "")`,
    { colors: ['red', [1, 'green']], showsMember: true },
  ),
  healthTile(
    'Failures it can take',
    'Number of additional voters that can fail before writes stop. Below zero, they have stopped. Learners, unavailable members and members with a full disk do not count.',
    countSpareVoters(`${AVAILABLE} unless ${DISK_FULL}`),
    { colors: ['red', [0, 'orange'], [1, 'green']] },
  ),
  healthTile(
    'Unavailable',
    'Members that are down, paused, blocked, or not in contact with a leader.',
    `count(${UP} unless ${AVAILABLE}) or 0 * count(${UP})`,
    { colors: ['green', [1, 'red']] },
  ),
  healthTile(
    'Alarms',
    "Types of active alarms. NOSPACE rejects writes until space is freed and the alarm is disarmed. CORRUPT means that the members' data differs.",
    orZero(`count(group by (alarm_type) (${ALARMS}))`),
    { colors: ['green', [1, 'red']] },
  ),
  healthTile('Full disks', 'Members that reject writes because their disk is full.', orZero(`count(${DISK_FULL})`), {
    colors: ['green', [1, 'red']],
  }),
];

export const healthTiles = (): Line => ({ panels: tiles(), widths: [4, 3, 5, 4, 4, 4] });
