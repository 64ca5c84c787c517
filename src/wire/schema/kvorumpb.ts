/**
 * kvorum's own messages for checkpoints (member/checkpoints.ts), used in calls to members, in log entries and in
 * the store. See messages.ts for the notation. `restores` counts how often the state was restored to a checkpoint.
 */
export const kvorumpb = {
  /**
   * etcd's request, and a field with which kvorum's client takes a lease off its stream. `ID` is then 0, which no lease
   * has, so etcd renews nothing, and responds with a TTL of 0.
   */
  'kvorumpb.LeaseKeepAliveRequest': { ID: [1, 'int64'], released: [1000, 'int64'] },
  /** One request of the host. `session` and `number` deduplicate a request that is sent twice. */
  'kvorumpb.HostRequest': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    keep: [3, 'bool', 'oneof verb'],
    /** The number of the request that created the checkpoint. */
    restore: [4, 'uint32', 'oneof verb'],
    release: [5, 'uint32', 'oneof verb'],
    /** Releases the checkpoints of other sessions. */
    release_others: [6, 'bool', 'oneof verb'],
    /** Changes nothing, and gets the rejection that a restore of this checkpoint would get. */
    check_restore: [24, 'uint32', 'oneof verb'],
    /** The next six actions are handled by the receiving member and are not written to the log. */
    pass: [7, 'kvorumpb.PassTime', 'oneof verb'],
    fork: [8, 'kvorumpb.Fork', 'oneof verb'],
    list_held: [10, 'bool', 'oneof verb'],
    /** Tells the clients, except those of `cut_streams`, which of their leases no longer exist. */
    report_ended: [13, 'bool', 'oneof verb'],
    /** Succeeds once the member has applied everything that is committed, unless it rejects writes for lack of space. */
    check_serving: [14, 'bool', 'oneof verb'],
    /** Invalidates the member's simple tokens. */
    expire_tokens: [15, 'bool', 'oneof verb'],
    /** Sent with `pass`, `list_held` and `report_ended`: the streams that a proxy or a rule cuts off. */
    cut_streams: [12, 'uint64', 'packed'],
    /** Sent with `keep`: the remaining lease times, which only the leader knows. */
    lease_times: [9, 'kvorumpb.LeaseTimes'],
    /** Sent with `keep`: the checkpoint holds back no compaction, and the response has a copy of its keys. */
    is_provisional: [20, 'bool'],
    /**
     * Sent with `keep`: the checkpoint has the keys of this earlier revision, or of the oldest one that is not compacted.
     * Only temporary clusters use it, so no other release reads it from a log.
     */
    backdate_to: [21, 'int64'],
    /** Sent with `restore`: the host has the copy of this provisional checkpoint, which therefore stays provisional. */
    has_copy: [22, 'bool'],
    /** Sent with `has_copy` after a response with `needs_copy`: a KeySpaceCopy. */
    copy: [23, 'bytes', 'optional'],
  },
  /** The remaining time of each lease in milliseconds. A negative value means that its expiry is in progress. */
  'kvorumpb.LeaseTimes': { ids: [1, 'int64', 'packed'], left_ms: [2, 'int64', 'packed'] },
  /** Asks the host for the renewals that wait at the members at `positions`. The response repeats `until_ms`. */
  'kvorumpb.RenewalQuery': { until_ms: [1, 'int64'], positions: [2, 'uint32', 'packed'] },
  /** The leases with a waiting renewal, and how long before the query each renewal may have been sent. */
  'kvorumpb.WaitingRenewals': { until_ms: [1, 'int64'], ids: [2, 'int64', 'packed'], ages_ms: [3, 'int64', 'packed'] },
  /** The data directories for the members of a forked cluster; with `rebuilt_term`, for members of this cluster. */
  'kvorumpb.Fork': { members: [1, 'kvorumpb.ForkMember', 'repeated'], rebuilt_term: [2, 'uint64'] },
  /** `member` is a name or a hexadecimal id. */
  'kvorumpb.MemberReplaceRequest': { member: [1, 'string'] },
  'kvorumpb.MemberReplaceResponse': { previous_files: [1, 'string'] },
  'kvorumpb.HostingRequest': {},
  /** How the server runs members. With a process for each member, it starts no added one. */
  'kvorumpb.HostingResponse': { has_process_per_member: [1, 'bool'], starts_added_members: [2, 'bool'] },
  /** The options of a trace. An empty field does not restrict it. */
  'kvorumpb.TraceRequest': {
    methods: [1, 'string', 'repeated'],
    key: [2, 'bytes'],
    prefix: [3, 'bytes'],
    proxy: [4, 'string'],
    watch_events: [5, 'bool'],
    keep_alives: [6, 'bool'],
    rate: [7, 'uint64'],
    values: [8, 'bool'],
    failures_only: [9, 'bool'],
  },
  /** A TraceBatch (base/trace-json.ts). */
  'kvorumpb.TraceResponse': { json: [1, 'string'] },
  /** `by` is a TopGrouping (base/top-sample.ts). An empty prefix selects all requests. */
  /** A `depth` of 0 means none. */
  'kvorumpb.TopRequest': { by: [1, 'string'], prefix: [2, 'bytes'], interval_ms: [3, 'uint32'], depth: [4, 'uint32'] },
  /** A TopSample (base/top-sample.ts). The first message is empty, and marks the start of the first sample. */
  'kvorumpb.TopResponse': { json: [1, 'string'] },
  'kvorumpb.ForkMember': { id: [1, 'uint64'], directory: [2, 'string'] },
  /** Asks the leader to advance the clock offset toward `until_ms`. Clients of other members keep `held` alive. */
  'kvorumpb.PassTime': {
    until_ms: [1, 'int64'],
    held: [3, 'int64', 'packed'],
    /** The leases that are not renewed, even if a client keeps them alive. */
    unrenewed: [4, 'int64', 'packed'],
    /** The clock offset at which their TTL begins at the latest. */
    from_ms: [5, 'int64'],
    /** Leaves the clock as it is, and responds with the leases that would expire. */
    is_dry_run: [6, 'bool'],
    /** The leases that age, but that real time must not expire sooner, because a client may be renewing them. */
    deferred: [7, 'int64', 'packed'],
  },
  'kvorumpb.HostResponse': {
    revision: [1, 'int64'],
    rejection: [2, 'string'],
    /** The database file has nearly reached its quota, regardless of how much of it is in use. */
    is_full: [3, 'bool'],
    /** The leases that this member's clients keep alive, or after a clock jump all leases that it renewed. */
    held: [4, 'int64', 'packed'],
    /** How long to wait in real time before the clock can be advanced. */
    wait_ms: [6, 'int64'],
    expired: [7, 'int64', 'packed'],
    /** Set with `rejection` if the checkpoint no longer exists. */
    is_gone: [8, 'bool'],
    expired_tokens: [9, 'uint32'],
    /** The KeySpaceCopy of a new provisional checkpoint, unless it is too large. */
    copy: [10, 'bytes', 'optional'],
    /** The restore has had no effect, and must be repeated with the copy. */
    needs_copy: [11, 'bool'],
    /** The size of the database file before a restore, including the changes that are not committed yet. */
    size_bytes: [12, 'int64'],
    /** The numbers of the session's checkpoints that exist after the request. */
    checkpoints: [13, 'uint32', 'packed'],
  },
  'kvorumpb.KeySpaceCopy': { records: [1, 'kvorumpb.CopiedRecord', 'repeated'] },
  'kvorumpb.CopiedRecord': { main: [1, 'int64'], sub: [2, 'uint32'], tombstone: [3, 'bool'], value: [4, 'bytes'] },
  'kvorumpb.Checkpoint': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    revision: [3, 'int64'],
    compact_revision: [4, 'int64'],
    tables: [5, 'kvorumpb.CheckpointTable', 'repeated'],
    lease_times: [6, 'kvorumpb.LeaseTimes'],
    is_provisional: [7, 'bool'],
  },
  'kvorumpb.CheckpointTable': { name: [1, 'string'], rows: [2, 'kvorumpb.CheckpointRow', 'repeated'] },
  'kvorumpb.CheckpointRow': { key: [1, 'bytes'], value: [2, 'bytes'] },
  'kvorumpb.CheckpointHistory': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    restores: [3, 'uint32'],
    // Field 4 is reserved: earlier releases stored the highest revision before a restore there.
  },
  /** The leader's LeaseRevokeRequest for an expired lease. If `restores` is set, it applies only to that state. */
  'kvorumpb.LeaseExpiry': { ID: [1, 'int64'], restores: [1000, 'uint32', 'oneof state'] },
  /** An AlarmRequest from a member that detected a problem. `restores` is as in LeaseExpiry. */
  'kvorumpb.ConditionalAlarm': {
    action: [1, 'int32'],
    memberID: [2, 'uint64'],
    alarm: [3, 'int32'],
    restores: [1000, 'uint32', 'oneof state'],
  },
  /** A CompactionRequest from the leader's auto-compaction. `restores` is as in LeaseExpiry. */
  'kvorumpb.AutoCompaction': { revision: [1, 'int64'], restores: [1000, 'uint32', 'oneof state'] },
  /** The field that the three messages above share. */
  'kvorumpb.RestoreCondition': { restores: [1000, 'uint32', 'oneof state'] },
  /** Asks another member for its hash of the key space at a revision. */
  'kvorumpb.PeerHashRequest': { revision: [1, 'int64'], restores: [2, 'uint32'] },
} as const;
