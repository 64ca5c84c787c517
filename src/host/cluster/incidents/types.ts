/** The public types of incidents. */
import type { IncidentName } from '../../../base/incidents.js';
import type { Checkpoint } from '../checkpoints.js';
import type { MemberRef } from '../supervisor.js';

export type { IncidentName };

/** Options of {@link Cluster.incident}. An incident rejects the options of other incidents. */
export interface IncidentOptions {
  /**
   * The length of the outage in `restart`, `restore-backup` and `lose-quorum`.
   *
   * @default 1000; for `lose-quorum` 20000, or six election timeouts if that is longer
   */
  readonly durationMs?: number | undefined;
  /**
   * The member that `isolate-member` partitions.
   *
   * @default the member with the most watches, or else with the most keep-alive streams, or else the leader
   */
  readonly member?: MemberRef | undefined;
  /**
   * The state to which `restore-backup` returns.
   *
   * @default the checkpoint that was created or restored last; on a temporary cluster without one, the keys at its start
   * or last compaction
   */
  readonly checkpoint?: Checkpoint | undefined;
}

/** The effects of an incident. A count is 0 if the incident does not act on such things, or has found none. */
export interface IncidentResult {
  /** The incident's name. */
  readonly name: IncidentName;
  /** The effects in one line, such as `expired 2 leases`. */
  readonly summary: string;
  /** The names of the members that were restarted or partitioned. */
  readonly members: readonly string[];
  /** Number of watches that were interrupted. */
  readonly watches: number;
  /** Number of leases that were lost. */
  readonly leases: number;
  /** Number of auth tokens that `expire-tokens` has invalidated. */
  readonly tokens: number;
  /** Number of connections that have become silent. */
  readonly connections: number;
  /** Number of revisions by which the store has gone back. */
  readonly lostRevisions: number;
}
