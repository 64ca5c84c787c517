import { chart, type DashboardSource, tile, timeline } from './builders.js';
import { healthTiles, ROLE, ROLE_STATES } from './health.js';
import { MEMBER, medianRate, metric, ofCluster, quantile } from './promql.js';
import {
  APPLY_LAG,
  callsByMethod,
  errors,
  failedCalls,
  LATENCY,
  latencyTile,
  processMemory,
  quantiles,
  quotaUsed,
  RING_UTILIZATION,
  threadUtilization,
  writeStages,
} from './shared-panels.js';

const WRITES = 'method=~"KV/(Put|DeleteRange|Txn)"';

export const CLUSTER: DashboardSource = {
  uid: 'kvorum-cluster',
  title: 'Cluster',
  description: 'Health, throughput, latency and bottlenecks of the cluster.',
  sections: {
    Health: [
      healthTiles(),
      [
        timeline(
          'Member roles',
          'State of each member over time. A gap between two leaders is an election.',
          ROLE,
          ROLE_STATES,
        ),
        errors('Errors by code', ['grpc_code']),
      ],
    ],
    Performance: [
      [
        tile('Puts', 'Keys put per second, on the median member.', medianRate('etcd_mvcc_put_total'), { unit: 'ops' }),
        latencyTile('Write p50', 'Median latency of Put, DeleteRange and Txn in the server.', 0.5, WRITES),
        latencyTile(
          'Write p99',
          '99th percentile of the latency of Put, DeleteRange and Txn in the server.',
          0.99,
          WRITES,
        ),
        failedCalls(),
        tile(
          'Elections',
          'Leader changes in the selected time range, on the median member. More than one per failure indicates late heartbeats, from a busy machine or a slow disk.',
          `ceil(quantile(0.5, changes(${ofCluster('etcd_server_leader_changes_seen_total')}[$__range]))) and on () ${ofCluster('up')} == 1`,
          { colors: ['green', [3, 'orange']] },
        ),
        quotaUsed(),
      ],
      [
        chart(
          'Writes applied',
          'ops',
          'Log entries committed and keys put and deleted per second. Shows the median member, so that each write is counted once.',
          {
            'log entries': medianRate('etcd_server_proposals_committed_total'),
            puts: medianRate('etcd_mvcc_put_total'),
            deletes: medianRate('etcd_mvcc_delete_total'),
          },
        ),
        chart(
          'Write latency',
          's',
          'Time from request to response of Put, DeleteRange and Txn. It does not include the time that a request waits in a socket or in its client.',
          quantiles([50, 99, 99.9], LATENCY, WRITES),
        ),
      ],
      [
        callsByMethod(),
        chart(
          'Read latency',
          's',
          'Time from request to response of Range. A linearizable read waits for a ReadIndex round, which many reads share.',
          quantiles([50, 99], LATENCY, 'method="KV/Range"'),
        ),
      ],
    ],
    Bottlenecks: [
      [writeStages(), threadUtilization()],
      [
        chart(
          'WAL fsync, p99',
          's',
          '99th percentile of WAL fsync latency, by member. Every write waits for the fsync of a majority. Above 10 ms the disk is the bottleneck.',
          {
            '{{member}}': quantile(0.99, 'kvorum_wal_fsync_fine_seconds', { by: MEMBER }),
          },
        ),
        chart(
          'Peer round trip, p99',
          's',
          "Round-trip time through the rings to a peer's thread. If it is high while the disk is fast, the threads are busy.",
          {
            '{{member}}': quantile(0.99, 'kvorum_peer_round_trip_fine_seconds', { by: MEMBER }),
          },
        ),
        chart(
          'Backlog',
          'short',
          'Proposals waiting for a quorum on all members, and how far the slowest member lags behind the entries committed one rate interval ago. Growth means that the cluster is overloaded.',
          {
            pending: `sum(${metric('etcd_server_proposals_pending')})`,
            behind: APPLY_LAG,
          },
        ),
      ],
      [
        chart(
          'Fullest ring',
          'percentunit',
          "Utilization of each member's fullest ring. A ring that stays full means that its reader does not keep up.",
          {
            '{{member}}': `max by (${MEMBER}) (${RING_UTILIZATION})`,
          },
        ),
        chart(
          'Database',
          'bytes',
          'Size of each member\'s store. "Quota used" above shows its share of --quota-backend-bytes.',
          {
            '{{member}}': metric('etcd_mvcc_db_total_size_in_bytes'),
          },
        ),
        processMemory(),
      ],
    ],
  },
};
