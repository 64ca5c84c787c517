/**
 * What kvorum says of checkpoints (member/lab/checkpoints.ts): to its members, in log entries, and in the state. Not
 * etcd's. Notation: messages.ts. `restores`: how often the state has gone back.
 */
export const kvorumpb = {
  /** One of the verbs; `session` and `number` make a request that is sent twice one. */
  'kvorumpb.LabRequest': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    keep: [3, 'bool', 'oneof verb'],
    /** The number of the request that kept the checkpoint. */
    restore: [4, 'uint32', 'oneof verb'],
    release: [5, 'uint32', 'oneof verb'],
    /** Releases what other sessions have kept. */
    release_others: [6, 'bool', 'oneof verb'],
    /** Not for the log, but for the member that is asked. */
    pass: [7, 'kvorumpb.PassTime', 'oneof verb'],
    fork: [8, 'kvorumpb.Fork', 'oneof verb'],
    list_held: [10, 'bool', 'oneof verb'],
    /** With `keep`: what the leader alone knows of them. */
    lease_times: [9, 'kvorumpb.LeaseTimes'],
  },
  /** How long each lease has left, in milliseconds; less than 0: its end is under way. */
  'kvorumpb.LeaseTimes': { ids: [1, 'int64', 'packed'], left_ms: [2, 'int64', 'packed'] },
  /** Where the members of a second cluster are to have their data; with `rebuilt_term`, members of this cluster. */
  'kvorumpb.Fork': { members: [1, 'kvorumpb.ForkMember', 'repeated'], rebuilt_term: [2, 'uint64'] },
  /** `member` is a name or a hexadecimal id. */
  'kvorumpb.MemberReplaceRequest': { member: [1, 'string'] },
  'kvorumpb.MemberReplaceResponse': { previous_files: [1, 'string'] },
  'kvorumpb.ForkMember': { id: [1, 'uint64'], directory: [2, 'string'] },
  /** The leader is to advance the clock offset towards `until_ms`. Clients of other members keep `held` alive. */
  'kvorumpb.PassTime': { until_ms: [1, 'int64'], held: [3, 'int64', 'packed'] },
  'kvorumpb.LabResponse': {
    revision: [1, 'int64'],
    refusal: [2, 'string'],
    /** The state's file has nearly grown to its quota, whatever is in it. */
    is_full: [3, 'bool'],
    /** The leases that clients keep alive: those of the member, or after a jump all that it renewed. */
    held: [4, 'int64', 'packed'],
    /** How long to wait in real time before the clock can be advanced. */
    wait_ms: [6, 'int64'],
    expired: [7, 'int64', 'packed'],
    /** With a refusal: the checkpoint no longer exists. */
    is_gone: [8, 'bool'],
  },
  'kvorumpb.Checkpoint': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    revision: [3, 'int64'],
    compact_revision: [4, 'int64'],
    tables: [5, 'kvorumpb.KeptTable', 'repeated'],
    lease_times: [6, 'kvorumpb.LeaseTimes'],
  },
  'kvorumpb.KeptTable': { name: [1, 'string'], rows: [2, 'kvorumpb.KeptRow', 'repeated'] },
  'kvorumpb.KeptRow': { key: [1, 'bytes'], value: [2, 'bytes'] },
  'kvorumpb.LabHistory': {
    session: [1, 'uint64'],
    number: [2, 'uint32'],
    restores: [3, 'uint32'],
    // Field 4 is reserved: earlier releases stored the highest revision before a restore there.
  },
  /** A LeaseRevokeRequest of the leader, whose clock has found the lease due. With `restores` it is for that state only. */
  'kvorumpb.LeaseExpiry': { ID: [1, 'int64'], restores: [1000, 'uint32', 'oneof state'] },
  /** An AlarmRequest of a member that found something wrong, likewise. */
  'kvorumpb.FoundAlarm': {
    action: [1, 'int32'],
    memberID: [2, 'uint64'],
    alarm: [3, 'int32'],
    restores: [1000, 'uint32', 'oneof state'],
  },
  /** A CompactionRequest of the leader's auto-compaction, likewise. */
  'kvorumpb.AutoCompaction': { revision: [1, 'int64'], restores: [1000, 'uint32', 'oneof state'] },
  /** What the three above have in common. */
  'kvorumpb.Finding': { restores: [1000, 'uint32', 'oneof state'] },
  /** From member to member: how they hash the key space at a revision. */
  'kvorumpb.HashQuestion': { revision: [1, 'int64'], restores: [2, 'uint32'] },
} as const;
