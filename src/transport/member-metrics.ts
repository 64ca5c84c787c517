/**
 * The metrics that a member's thread records, keyed by cell name (metric-cells.ts). Each is declared once, here: the
 * host exports every metric in these tables, and the member updates it where the event occurs.
 */

/** A counter or gauge. Some have a second name, which older releases of etcd use. */
interface ScalarMetric {
  readonly type: 'counter' | 'gauge';
  readonly names: readonly string[];
  readonly help: string;
}

interface HistogramMetric {
  readonly bounds: readonly number[];
  readonly name: string;
  readonly help: string;
}

function gauge(help: string, ...names: readonly string[]): ScalarMetric {
  return { type: 'gauge', names, help };
}

function counter(help: string, ...names: readonly string[]): ScalarMetric {
  return { type: 'counter', names, help };
}

function histogram(name: string, help: string, bounds: readonly number[]): HistogramMetric {
  return { name, help, bounds };
}

/** Counters and gauges. */
export const SCALAR_METRICS = {
  hasLeader: gauge('Whether or not a leader exists. 1 is existence, 0 is not.', 'etcd_server_has_leader'),
  isLeader: gauge('Whether or not this member is a leader. 1 if is, 0 otherwise.', 'etcd_server_is_leader'),
  isLearner: gauge('Whether or not this member is a learner. 1 if is, 0 otherwise.', 'etcd_server_is_learner'),
  leaderChanges: counter('The number of leader changes seen.', 'etcd_server_leader_changes_seen_total'),
  heartbeatSendFailures: counter(
    'The total number of leader heartbeats sent late (likely overloaded from slow disk).',
    'etcd_server_heartbeat_send_failures_total',
  ),
  proposalsCommitted: gauge(
    'The total number of consensus proposals committed.',
    'etcd_server_proposals_committed_total',
  ),
  proposalsApplied: gauge('The total number of consensus proposals applied.', 'etcd_server_proposals_applied_total'),
  proposalsPending: gauge('The current number of pending proposals to commit.', 'etcd_server_proposals_pending'),
  proposalsFailed: counter('The total number of failed proposals seen.', 'etcd_server_proposals_failed_total'),
  slowApplies: counter('The total number of slow apply requests.', 'etcd_server_slow_apply_total'),
  slowReadIndexes: counter(
    'The total number of read index requests that timed out.',
    'etcd_server_slow_read_indexes_total',
  ),
  readIndexesFailed: counter('The total number of failed read indexes seen.', 'etcd_server_read_indexes_failed_total'),
  snapshotApplyInProgress: gauge(
    '1 if the server is applying the incoming snapshot. 0 if none.',
    'etcd_server_snapshot_apply_in_progress_total',
  ),
  walWriteBytes: gauge('Total number of bytes written in WAL.', 'etcd_disk_wal_write_bytes_total'),
  defragmentationsInflight: gauge(
    'Whether or not defrag is active on the member. 1 means active, 0 means not.',
    'etcd_disk_defrag_inflight',
  ),
  dbSizeBytes: gauge(
    'Total size of the underlying database physically allocated in bytes.',
    'etcd_mvcc_db_total_size_in_bytes',
    'etcd_debugging_mvcc_db_total_size_in_bytes',
  ),
  dbSizeInUseBytes: gauge(
    'Total size of the underlying database logically in use in bytes.',
    'etcd_mvcc_db_total_size_in_use_in_bytes',
  ),
  dbOpenReads: gauge('The number of currently open read transactions', 'etcd_mvcc_db_open_read_transactions'),
  puts: counter('Total number of puts seen by this member.', 'etcd_mvcc_put_total', 'etcd_debugging_mvcc_put_total'),
  putBytes: gauge('The total size of put kv pairs seen by this member.', 'etcd_debugging_mvcc_total_put_size_in_bytes'),
  deletes: counter(
    'Total number of deletes seen by this member.',
    'etcd_mvcc_delete_total',
    'etcd_debugging_mvcc_delete_total',
  ),
  txns: counter('Total number of txns seen by this member.', 'etcd_mvcc_txn_total', 'etcd_debugging_mvcc_txn_total'),
  ranges: counter(
    'Total number of ranges seen by this member.',
    'etcd_mvcc_range_total',
    'etcd_debugging_mvcc_range_total',
  ),
  keys: gauge('Total number of keys.', 'etcd_debugging_mvcc_keys_total'),
  keyRevisions: gauge('The number of stored revisions of keys, including deletions.', 'kvorum_key_revisions'),
  currentRevision: gauge('The current revision of store.', 'etcd_debugging_mvcc_current_revision'),
  compactRevision: gauge(
    'The revision of the last compaction in store; -1 without one.',
    'etcd_debugging_mvcc_compact_revision',
  ),
  compactedRecords: counter('Total number of db keys compacted.', 'etcd_debugging_mvcc_db_compaction_keys_total'),
  lastCompactionSeconds: gauge(
    'The unix time of the last db compaction; 0 without one.',
    'etcd_debugging_mvcc_db_compaction_last',
  ),
  watchStreams: gauge('Total number of watch streams.', 'etcd_debugging_mvcc_watch_stream_total'),
  watchers: gauge('Total number of watchers.', 'etcd_debugging_mvcc_watcher_total'),
  slowWatchers: gauge('Total number of unsynced slow watchers.', 'etcd_debugging_mvcc_slow_watcher_total'),
  watchEvents: counter('Total number of events sent by this member.', 'etcd_debugging_mvcc_events_total'),
  pendingEvents: gauge('Total number of pending events to be sent.', 'etcd_debugging_mvcc_pending_events_total'),
  leasesGranted: counter('The total number of granted leases.', 'etcd_debugging_lease_granted_total'),
  leasesRevoked: counter('The total number of revoked leases.', 'etcd_debugging_lease_revoked_total'),
  leasesRenewed: counter('The number of renewed leases seen by the leader.', 'etcd_debugging_lease_renewed_total'),
  leasesExpired: counter('The total number of expired leases.', 'etcd_debugging_server_lease_expired_total'),
  authRevision: gauge('The current revision of auth store.', 'etcd_debugging_auth_revision'),
  raftTerm: gauge('The current raft term.', 'kvorum_raft_term'),
  raftVoters: gauge(
    'The number of voting members in the configuration that this member has applied.',
    'kvorum_raft_voters',
  ),
  leaderReachable: gauge(
    'Whether or not this member is the leader, or exchanges messages with it in both directions.',
    'kvorum_leader_reachable',
  ),
  logEntries: gauge('The number of entries in the raft log.', 'kvorum_raft_log_entries'),
  leases: gauge('The current number of leases.', 'kvorum_leases'),
  failedComparisons: counter(
    "The total number of transactions of this member's clients whose comparison has failed.",
    'kvorum_txn_failed_comparisons_total',
  ),
  keysRead: counter(
    'The total number of keys in the ranges that this member has read, including those beyond a limit.',
    'kvorum_keys_read_total',
  ),
  pausedReads: gauge(
    'The current number of reads paused because their client does not read its responses.',
    'kvorum_held_reads',
  ),
} as const satisfies Readonly<Record<string, ScalarMetric>>;

/** Returns the bucket bounds start, start * factor, …, computed as in etcd. */
export function exponential(start: number, factor: number, count: number): number[] {
  const bounds: number[] = [];
  for (let bound = start; bounds.length < count; bound *= factor) bounds.push(bound);
  return bounds;
}

export const DISK_SECONDS = exponential(0.001, 2, 14);
export const TRANSFER_SECONDS = exponential(0.1, 2, 10);
const HASH_SECONDS = exponential(0.01, 2, 15);
export const FINE_SECONDS = exponential(1e-5, 2, 20);
const TURN_ENTRIES = exponential(1, 2, 13);
/** The buckets of etcd_server_apply_duration_seconds. */
export const APPLY_SECONDS = exponential(0.0001, 2, 20);

/** Histograms, in seconds unless the name says otherwise. */
export const HISTOGRAM_METRICS = {
  walFsync: histogram(
    'etcd_disk_wal_fsync_duration_seconds',
    'The latency distributions of fsync called by WAL.',
    DISK_SECONDS,
  ),
  walFsyncFine: histogram(
    'kvorum_wal_fsync_fine_seconds',
    'The latency distributions of fsync called by WAL, with buckets from 10 us.',
    exponential(1e-5, Math.SQRT2, 32),
  ),
  walWrite: histogram(
    'etcd_disk_wal_write_duration_seconds',
    'The latency distributions of write called by WAL.',
    DISK_SECONDS,
  ),
  backendCommit: histogram(
    'etcd_disk_backend_commit_duration_seconds',
    'The latency distributions of commit called by backend.',
    DISK_SECONDS,
  ),
  backendCommitRebalance: histogram(
    'etcd_debugging_disk_backend_commit_rebalance_duration_seconds',
    'The latency distributions of the deletions of a commit called by backend.',
    DISK_SECONDS,
  ),
  backendCommitSpill: histogram(
    'etcd_debugging_disk_backend_commit_spill_duration_seconds',
    'The latency distributions of the puts of a commit called by backend.',
    DISK_SECONDS,
  ),
  backendCommitWrite: histogram(
    'etcd_debugging_disk_backend_commit_write_duration_seconds',
    'The latency distributions of the write and sync of a commit called by backend.',
    DISK_SECONDS,
  ),
  backendDefragmentation: histogram(
    'etcd_disk_backend_defrag_duration_seconds',
    'The latency distribution of backend defragmentation.',
    exponential(0.1, 2, 13),
  ),
  backendSnapshot: histogram(
    'etcd_disk_backend_snapshot_duration_seconds',
    'The latency distribution of backend snapshots.',
    exponential(0.01, 2, 17),
  ),
  dbSnapshotFsync: histogram(
    'etcd_snap_db_fsync_duration_seconds',
    'The latency distributions of fsyncing a received snapshot.',
    DISK_SECONDS,
  ),
  dbSnapshotSave: histogram(
    'etcd_snap_db_save_total_duration_seconds',
    'The total latency distributions of receiving and saving a snapshot.',
    TRANSFER_SECONDS,
  ),
  hash: histogram(
    'etcd_mvcc_hash_duration_seconds',
    'The latency distribution of storage hash operation.',
    HASH_SECONDS,
  ),
  hashRevision: histogram(
    'etcd_mvcc_hash_rev_duration_seconds',
    'The latency distribution of storage hash by revision operation.',
    HASH_SECONDS,
  ),
  watchSend: histogram(
    'etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds',
    'The latency distributions of sending a watch response with events to its stream.',
    DISK_SECONDS,
  ),
  watchSendEach: histogram(
    'etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds',
    'The latency distributions of sending a watch response, divided by its events.',
    DISK_SECONDS,
  ),
  watchControl: histogram(
    'etcd_debugging_server_watch_send_loop_control_stream_duration_seconds',
    'The latency distributions of sending a response that creates or cancels a watcher.',
    DISK_SECONDS,
  ),
  watchProgress: histogram(
    'etcd_debugging_server_watch_send_loop_progress_duration_seconds',
    'The latency distributions of sending a progress notification to its stream.',
    DISK_SECONDS,
  ),
  leaseTtl: histogram('etcd_debugging_lease_ttl_total', 'Bucketed histogram of lease TTLs.', exponential(1, 2, 24)),
  compactionPauseMs: histogram(
    'etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds',
    'Bucketed histogram of db compaction pause duration.',
    exponential(1, 2, 13),
  ),
  compactionTotalMs: histogram(
    'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds',
    'Bucketed histogram of db compaction total duration.',
    exponential(100, 2, 14),
  ),
  indexCompactionPauseMs: histogram(
    'etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds',
    'Always empty: the index is compacted in the slices of the records.',
    exponential(0.5, 2, 14),
  ),
  turn: histogram(
    'kvorum_turn_duration_seconds',
    "The latency distributions of one turn of the member's event loop.",
    FINE_SECONDS,
  ),
  turnEntries: histogram(
    'kvorum_turn_entries',
    'The distribution of the number of entries in one write of the log.',
    TURN_ENTRIES,
  ),
  doorbell: histogram(
    'kvorum_doorbell_latency_seconds',
    'The latency distributions of waking a sleeping member.',
    exponential(1e-5, 2, 16),
  ),
} as const satisfies Readonly<Record<string, HistogramMetric>>;
