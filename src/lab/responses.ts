/**
 * The JSON responses and events of the lab API, shared by the server and the console. This module has types only.
 *
 * A byte string has two fields, of which one is present: `name` if it is valid UTF-8, and otherwise `name64` in base64.
 */
import type { RequestJson, TraceRecordJson } from '../base/trace-json.js';
import type { RequestInfo } from '../base/trace-record.js';
import type { ActionName, AnyBody } from './actions.js';

export type MemberRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';

/** A log index and a term. */
export type IndexAndTerm = readonly [index: number, term: number];

export interface MemberState {
  readonly name: string;
  readonly id: string;
  readonly endpoint: string;
  readonly state: 'running' | 'paused' | 'down';
  /** Null if the member is down. */
  readonly role: MemberRole | null;
  readonly term: number;
  /** The leader that this member follows. */
  readonly leader: string | null;
  /** The member that it voted for in `voteTerm`. */
  readonly vote: string | null;
  readonly voteTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The tail of the log, as the first index of each term. */
  readonly terms: readonly IndexAndTerm[];
  /** Entries that a new leader has recently overwritten: at most 200, and their total number. */
  readonly discarded: readonly IndexAndTerm[];
  readonly discardedCount: number;
  /** Unlike `role`, this is also known while the member is down. */
  readonly isLearner: boolean;
  /** Whether the member is running, but its loop has not advanced for two election timeouts. */
  readonly isBlocked: boolean;
  /** Whether damaged files keep the member down. */
  readonly isDamaged: boolean;
  /** The injected disk faults. `full` is also true if the real disk is full. */
  readonly disk: { readonly delayMs: number; readonly failNextSync: boolean; readonly full: boolean };
  /** Size of the store's file, which counts against the quota, as of the member's last tick. Null if it is down. */
  readonly sizeBytes: number | null;
  /** The part of `sizeBytes` that a defragmentation keeps. */
  readonly sizeInUseBytes: number | null;
}

export interface LinkState {
  readonly from: string;
  readonly to: string;
  readonly cut: boolean;
  readonly delayMs: number;
  /** Fraction of messages that are dropped, from 0 to 1. */
  readonly dropRate: number;
  /** @deprecated Use `dropRate`. */
  readonly dropPermille: number;
  readonly roundTripMs: number | null;
}

/** A run of the `load` action. */
export interface LoadState {
  /** Puts per second. */
  readonly rate: number;
  readonly prefix: string;
  /** The end of the run, in milliseconds since 1970. */
  readonly endsAt: number;
}

export interface ProxyState {
  readonly name: string;
  readonly endpoints: readonly string[];
  readonly cut: boolean;
  readonly delayMs: number;
  /** Number of open connections. */
  readonly connections: number;
}

/** A rule without its key or prefix, which need permission. */
export interface RuleState {
  readonly id: number;
  /** Empty for all methods. */
  readonly methods: readonly string[];
  readonly proxy?: string | undefined;
  /** Whether the rule has a key or a prefix. */
  readonly matchesKeys: boolean;
  readonly error?: string | undefined;
  readonly delayMs?: number | undefined;
  readonly hold: boolean;
  readonly when: 'before' | 'after';
  readonly skip: number;
  /** Null for no limit. */
  readonly times: number | null;
  /** Number of times that the rule has fired. */
  readonly count: number;
  /** Whether the rule can still fire. */
  readonly active: boolean;
  /** Number of requests that it holds now. */
  readonly heldCount: number;
}

/** Without permission for all of its keys, a request has no `key`, `keys`, `lease`, `client` or `user`. */
export interface HeldRequestInfo extends RequestJson<RequestInfo> {
  readonly rule: number;
  readonly id: number;
  readonly isRedacted: boolean;
}

/** The key or prefix is absent without permission to read it. */
export interface RuleInfo extends RuleState, KeyName, PrefixName {
  /** The oldest of the requests that it holds. */
  readonly held: readonly HeldRequestInfo[];
}

export interface RulePage {
  readonly rules: readonly RuleInfo[];
  /** The `from` of the next page. */
  readonly next?: number;
}

export interface CheckpointState {
  readonly name: string;
  readonly revision: number;
  /** Whether compactions free no space until it is released. False for a checkpoint of Kubernetes objects. */
  readonly retainsHistory: boolean;
}

export interface ClusterState {
  readonly leader: string | null;
  readonly quorum: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** Name of the latest checkpoint. */
  readonly checkpoint: string | null;
  /** All checkpoints of the lab, oldest first. */
  readonly checkpoints: readonly CheckpointState[];
  /** The size at which a member's store raises the NOSPACE alarm. Null if the quota is disabled. */
  readonly quotaBytes: number | null;
  readonly clock: { readonly advancedSeconds: number };
  /** etcd's names of the active alarms: `NOSPACE`, `CORRUPT`. */
  readonly alarms: readonly string[];
  readonly load: LoadState | null;
  /** Why the last run of `load` ended early. */
  readonly loadFailure: string | null;
  readonly members: readonly MemberState[];
  readonly links: readonly LinkState[];
  readonly proxies: readonly ProxyState[];
  /** The rules that can still fire, or for which a request waits. */
  readonly rules: readonly RuleState[];
}

export interface LogEntryInfo {
  readonly index: number;
  readonly term: number;
  /** etcd's name of the request, or `unknown` if no running member has the entry. */
  readonly type: string;
  readonly text: string;
  readonly members: readonly string[];
  readonly committed: readonly string[];
  /** Members that had the entry until a new leader overwrote it. */
  readonly discarded: readonly string[];
}

export interface LogPage {
  readonly entries: readonly LogEntryInfo[];
  /** The `before` of the next page. */
  readonly next?: number;
}

export interface KeyName {
  readonly key?: string;
  readonly key64?: string;
}

interface PrefixName {
  readonly prefix?: string;
  readonly prefix64?: string;
}

export interface KeyItem extends KeyName {
  readonly version: number;
  readonly modRevision: number;
  /** ID of the attached lease, in hexadecimal. */
  readonly lease?: string;
  /** With `previews`: the size of the value, and a part of it. */
  readonly sizeBytes?: number;
  readonly preview?: string;
  readonly preview64?: string;
  /** The position of the preview in the value. Present if it begins near a match, and not at the start. */
  readonly previewOffset?: number;
}

/** All keys that share a prefix up to the next delimiter, as one item. */
export interface Folder extends PrefixName {
  readonly count: number;
}

export interface KeyPage extends PrefixName {
  /** Number of keys with the prefix, on all pages. */
  readonly count: number;
  readonly revision: number;
  readonly items: readonly (KeyItem | Folder)[];
  /** With `search`: the number of keys that this page has searched. */
  readonly searched?: number;
  /** The `from` of the next page. */
  readonly next?: string;
  readonly next64?: string;
}

/** The response of `POST /lab/import`. For a dry run, the numbers are those that an import would have. */
export interface ImportReport {
  readonly created: number;
  readonly updated: number;
  readonly deleted: number;
  readonly unchanged: number;
  /** Number of keys that are not written, because they have a lease in the cluster. */
  readonly leased: number;
  /** Number of keys that are not written, because another client has changed them during the import. */
  readonly conflicts: number;
  /** The first changes of each kind. */
  readonly changes: readonly (KeyName & { readonly kind: 'create' | 'update' | 'delete' })[];
  readonly warnings: readonly string[];
  /** Identifies the changes, for the parameter `plan`. */
  readonly plan: string;
}

export interface Revision {
  readonly type: 'put' | 'delete';
  readonly revision: number;
  readonly version: number;
  /** The value in base64. Absent for a deletion. */
  readonly value?: string;
}

export interface HistoryPage extends KeyName {
  readonly compactRevision: number;
  readonly revisions: readonly Revision[];
  /** The `before` of the next page. */
  readonly next?: number | undefined;
}

/** A single key, a prefix, or a range from `from` to `to`. Without `to` the range is open-ended. */
export interface WatchedRange extends KeyName, PrefixName {
  readonly from?: string;
  readonly from64?: string;
  readonly to?: string;
  readonly to64?: string;
}

export interface Watcher extends WatchedRange {
  readonly client: string;
  /** The proxy that the client uses, if any. */
  readonly proxy?: string | undefined;
  readonly member: string;
  readonly startRevision: number;
  readonly revision: number;
  /** Number of revisions that have not been delivered yet. */
  readonly behind: number;
}

export interface WatcherPage {
  readonly watchers: readonly Watcher[];
  /** Total number of watchers. Present if there is a next page. */
  readonly count?: number;
  /** The `from` of the next page. */
  readonly next?: number;
}

export interface Lease {
  readonly id: string;
  readonly ttl: number;
  readonly grantedTtl: number;
  readonly keys: readonly string[];
  /** Total number of attached keys. Present if `keys` is incomplete. */
  readonly keyCount?: number;
  /** The `keysFrom` of the next page of keys. */
  readonly nextKeys?: number;
}

export interface LeasePage {
  readonly leases: readonly Lease[];
  /** Total number of leases. Present if there is a next page. */
  readonly count?: number;
  /** The `from` of the next page. */
  readonly next?: string;
}

export interface Leader {
  readonly leader: string;
  readonly term: number;
  readonly endpoint: string;
}

export type StageName = 'queue' | 'propose' | 'persist' | 'commit' | 'apply' | 'reply';

export interface WriteSample {
  readonly at: number;
  /** Puts per second. Null if the leader has started since the previous sample. */
  readonly puts: number | null;
  /** Delete requests per second. */
  readonly deletes: number | null;
  /** Number of proposals that have failed on any member since the previous sample. */
  readonly failed: number;
  /** Latency of the writes through any member, from arrival to response. Null if there were no writes. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  /** Mean time per stage in milliseconds. `fsync` is a part of `persist`. */
  readonly stages: Readonly<Record<StageName | 'fsync', number>>;
}

/** The calls of one gRPC method on all members, since the previous sample. */
export interface MethodSample {
  /** The method's name, such as `Put`. */
  readonly method: string;
  /** Calls that have started, per second. */
  readonly rate: number;
  /** Calls that have failed, per second. A stream that its client cancels has not failed. */
  readonly failureRate: number;
  /** Number of failed calls, by the name of their gRPC status code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Number of calls that have no response yet. Always 0 for streams. */
  readonly pending: number;
  /** Time at the endpoint of the calls that have finished. Null if none has, and for streams. */
  readonly p99Ms: number | null;
}

export interface MemberSample {
  readonly name: string;
  /** Duration of the WAL's fsyncs. Null if there was none. */
  readonly fsyncP99Ms: number | null;
  /** Number of committed entries that the member has not applied. Null while it starts. */
  readonly lag: number | null;
  /** Null if the member is down. */
  readonly sizeBytes: number | null;
}

/** The metrics of a cluster and its process. Rates and durations cover the time since the previous sample. */
export interface MetricsSample {
  readonly at: number;
  /** The methods with a call that has started, finished or is pending. */
  readonly methods: readonly MethodSample[];
  readonly members: readonly MemberSample[];
  /** Number of Raft terms that have begun. */
  readonly elections: number;
  readonly watchers: number;
  /** Null if no member is running. */
  readonly leases: number | null;
  /** CPU time of the whole process. 100 is one core. */
  readonly cpuPercent: number;
  readonly residentBytes: number;
}

/** A change of a key, or `end` with the reason why no further changes follow. */
export type ChangeEvent =
  | (KeyName & {
      readonly type: 'put' | 'delete';
      readonly revision: number;
      readonly value?: string;
      readonly value64?: string;
    })
  | { readonly type: 'end'; readonly message: string };

/** The progress of an action from any client. Which optional fields are present depends on the phase and the action. */
export interface ActionEvent {
  readonly id: number;
  readonly phase: 'begun' | 'done' | 'failed';
  readonly verb: ActionName;
  readonly body: AnyBody;
  /** In `begun`: the start time, and the action as a shell command and as TypeScript. */
  readonly at?: number;
  readonly cli?: string;
  readonly ts?: string;
  /** In `done`: the duration. */
  readonly tookMs?: number;
  /** In `done` of `advance`: the IDs of the expired leases. */
  readonly expired?: readonly string[];
  /** Total number of expired leases. Present if `expired` is truncated. */
  readonly expiredCount?: number;
  /** In `done` of `kill`, `stop` and `heal`: the names of the members that stay down, and of those that stay paused. */
  readonly down?: readonly string[];
  readonly paused?: readonly string[];
  /** In `done` of `add`: the name of the new member. */
  readonly member?: string;
  /** In `done` of `inject`: the number of the new rule. */
  readonly rule?: number;
  /** In `done` of `proxy`: its endpoints. */
  readonly endpoints?: readonly string[];
  /** In `failed`: the error message. */
  readonly message?: string;
}

export interface RaftEvent {
  readonly at: number;
  readonly type: 'vote' | 'role';
  readonly member: string;
  readonly term: number;
  /** In `vote`: the candidate. */
  readonly for?: string;
  /** In `role`: the member's new role and state. */
  readonly role?: MemberState['role'];
  readonly state?: MemberState['state'];
}

/** The events of `GET /lab/events`, by name. */
export interface LabEvents {
  state: ClusterState;
  raft: RaftEvent;
  lab: ActionEvent;
  writes: WriteSample;
  metrics: MetricsSample;
  change: ChangeEvent;
  /** Number of events that were dropped because the reader was too slow. */
  dropped: { readonly count: number };
}

/** The events of `GET /lab/trace`, by name. */
export interface TraceEvents {
  /** The first event. Every request that finishes later is traced. */
  started: object;
  request: TraceRecordJson;
  /** Number of records that were dropped at this point. */
  dropped: { readonly count: number };
  /** The last event, if the reader's login is no longer valid. */
  end: { readonly code: string; readonly message: string };
}

/** One event of a stream, as its name and its data. */
export type StreamEvent<Events> = { [Name in keyof Events]: [event: Name, data: Events[Name]] }[keyof Events];

export type LabEventListener = <Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]) => void;
