import { chart, type DashboardSource, tile, timeline } from './builders.js';
import { healthTiles, ROLE, ROLE_STATES } from './health.js';
import { fsyncLatency, quantiles, roundTripLatency } from './latencies.js';
import { mean, metric, orZero, quantile, sumRate, withPeerName } from './promql.js';
import { APPLY_LAG, quotaUsed } from './shared-panels.js';

export const MEMBER_DETAILS: DashboardSource = {
  uid: 'kvorum-member',
  title: 'Member',
  description: 'Raft state, disk, store and peers of one member.',
  selectsOneMember: true,
  sections: {
    'Cluster health': [healthTiles()],
    Member: [
      [
        tile('Role', "The member's current role.", ROLE, { states: ROLE_STATES }),
        tile(
          'Apply lag',
          'Log entries that the cluster had committed one rate interval ago and this member has not applied. The offset is needed because members are scraped at different times.',
          APPLY_LAG,
          { colors: ['green', [1000, 'orange']] },
        ),
        tile(
          'Raft term',
          'Increases with every election, including those without a winner.',
          metric('kvorum_raft_term'),
        ),
        tile(
          'Starts',
          "Number of times the member's thread was started in this process. More than one means a restart or a crash.",
          metric('kvorum_member_starts_total'),
          { colors: ['green', [2, 'orange']] },
        ),
        quotaUsed(),
        tile(
          'File in use',
          'Share of the database file that contains records. Defragment if it is below 50% of a large file.',
          `min(${metric('etcd_mvcc_db_total_size_in_use_in_bytes')} / ${metric('etcd_mvcc_db_total_size_in_bytes')})`,
          { unit: 'percentunit', colors: ['orange', [0.5, 'green']] },
        ),
      ],
    ],
    Raft: [
      [
        timeline('Role over time', 'State of the member over time.', ROLE, ROLE_STATES),
        chart(
          'Log entries',
          'ops',
          'Entries committed and applied per second on this member. If applied stays below committed, the store does not keep up.',
          {
            committed: sumRate('etcd_server_proposals_committed_total'),
            applied: sumRate('etcd_server_proposals_applied_total'),
          },
        ),
      ],
      [
        chart(
          'Proposals',
          'short',
          "Proposals from this member's clients that wait for a quorum, and failures per second (no leader, lost leadership, timeout).",
          {
            pending: `sum(${metric('etcd_server_proposals_pending')})`,
            'failed/s': sumRate('etcd_server_proposals_failed_total'),
          },
        ),
        chart(
          'Retained log entries',
          'short',
          'Entries that can still be sent to a lagging follower. Older ones require a snapshot (--snapshot-count).',
          {
            entries: metric('kvorum_raft_log_entries'),
          },
        ),
        chart(
          'Slow and failed operations',
          'short',
          'Late leader heartbeats, slow or failed linearizable reads, and applies slower than 100 ms, per second. All are zero on an idle machine.',
          {
            'late heartbeats': sumRate('etcd_server_heartbeat_send_failures_total'),
            'slow read indexes': sumRate('etcd_server_slow_read_indexes_total'),
            'failed read indexes': sumRate('etcd_server_read_indexes_failed_total'),
            'slow applies': sumRate('etcd_server_slow_apply_total'),
          },
        ),
      ],
    ],
    Disk: [
      [
        chart(
          'WAL fsync',
          's',
          'Latency of one WAL fsync. Every acknowledged write has waited for it on a majority of the members.',
          quantiles([50, 99, 99.9], fsyncLatency),
        ),
        chart(
          'Syncs and batches',
          'short',
          'Fsyncs per second, and the mean number of entries per WAL write. Batches grow with the load, so that the disk does not limit throughput.',
          {
            'syncs/s': sumRate('etcd_disk_wal_fsync_duration_seconds_count'),
            'entries per write': mean('kvorum_turn_entries'),
          },
        ),
        chart('WAL throughput', 'Bps', 'Bytes written to the WAL.', {
          written: sumRate('etcd_disk_wal_write_bytes_total'),
        }),
      ],
      [
        chart(
          'Backend commit, p99',
          's',
          'The time to write a commit of the store. Its fsync follows in the background.',
          {
            p99: quantile(0.99, 'etcd_disk_backend_commit_duration_seconds'),
          },
        ),
        chart(
          'WAL write without fsync, p99',
          's',
          'Latency of the write call alone. It copies into the page cache, so high values indicate memory pressure or a throttled disk.',
          {
            p99: quantile(0.99, 'etcd_disk_wal_write_duration_seconds'),
          },
        ),
      ],
    ],
    Store: [
      [
        chart(
          'Size',
          'bytes',
          'Size of the file and of the part that contains records. Compaction shrinks the part in use; defragmentation shrinks the file.',
          {
            file: `max(${metric('etcd_mvcc_db_total_size_in_bytes')})`,
            'in use': `max(${metric('etcd_mvcc_db_total_size_in_use_in_bytes')})`,
          },
        ),
        chart(
          'Keys and revisions',
          'short',
          'Keys in the index, and revisions since the last compaction: the history that watchers can still read.',
          {
            keys: `max(${metric('etcd_debugging_mvcc_keys_total')})`,
            'retained revisions': `max(${metric('etcd_debugging_mvcc_current_revision')} - clamp_min(${metric('etcd_debugging_mvcc_compact_revision')}, 0))`,
          },
        ),
        chart('Operations', 'ops', 'Operations executed in the store per second.', {
          ranges: sumRate('etcd_mvcc_range_total'),
          puts: sumRate('etcd_mvcc_put_total'),
          deletes: sumRate('etcd_mvcc_delete_total'),
          transactions: sumRate('etcd_mvcc_txn_total'),
        }),
      ],
      [
        chart('Apply, p99 by request', 's', 'Time to apply one committed request to the store.', {
          '{{op}}': quantile(0.99, 'etcd_server_apply_duration_seconds', { by: 'op' }),
        }),
        chart(
          'Watchers and leases',
          'short',
          'Watchers, unsynced watchers that read from the store, and leases granted and revoked per second.',
          {
            watchers: `sum(${metric('etcd_debugging_mvcc_watcher_total')})`,
            'slow watchers': `sum(${metric('etcd_debugging_mvcc_slow_watcher_total')})`,
            'leases granted/s': sumRate('etcd_debugging_lease_granted_total'),
            'leases revoked/s': sumRate('etcd_debugging_lease_revoked_total'),
          },
        ),
      ],
    ],
    Peers: [
      [
        chart('Bytes from and to peers', 'Bps', 'Raft traffic, by peer.', {
          'from {{peer}}': withPeerName(sumRate('etcd_network_peer_received_bytes_total', { by: 'From' }), 'From'),
          'to {{peer}}': withPeerName(sumRate('etcd_network_peer_sent_bytes_total', { by: 'To' }), 'To'),
        }),
        chart(
          'Peer round trip, p99',
          's',
          'Round-trip time to the peer: through the rings, or for etcd over the network.',
          {
            '{{peer}}': withPeerName(roundTripLatency(0.99, 'To'), 'To'),
          },
        ),
        chart('Peer connections', 'short', 'Connected peers, and recent disconnections.', {
          'active peers': `sum(${metric('etcd_network_active_peers')})`,
          disconnections: orZero(`sum(increase(${metric('etcd_network_disconnected_peers_total')}[$__rate_interval]))`),
        }),
      ],
    ],
  },
};
