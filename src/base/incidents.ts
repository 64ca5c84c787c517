/** The table of incidents, which the library, the lab, the console and `kvorum drill` share. */

/** The name of an incident: an event of production, which {@link Cluster.incident} reproduces. */
export type IncidentName =
  | 'restart'
  | 'lose-leases'
  | 'compact-watches'
  | 'expire-tokens'
  | 'lose-quorum'
  | 'isolate-member'
  | 'silent-connections'
  | 'restore-backup';

interface Incident {
  /** What an application experiences. */
  readonly effect: string;
  /** The usual fix of an application that does not recover. */
  readonly remedy: string;
  /** The options that the incident takes. */
  readonly options: readonly ('durationMs' | 'member' | 'checkpoint')[];
}

export const INCIDENTS: Readonly<Record<IncidentName, Incident>> = {
  restart: {
    effect: 'All members are down for a moment, and return with their data.',
    remedy: 'Reconnect with backoff, resume each watch after its last revision, and keep renewing the leases.',
    options: ['durationMs'],
  },
  'lose-leases': {
    effect: 'All leases have expired, and their keys are deleted.',
    remedy: 'When a keep-alive ends or returns a TTL of 0, grant a new lease and put its keys again.',
    options: [],
  },
  'compact-watches': {
    effect: 'Watches reconnect, and their revisions have been compacted.',
    remedy: 'When a watch is canceled, read its range again, and watch from the revision of that read plus one.',
    options: [],
  },
  'expire-tokens': {
    effect: 'Auth tokens have expired, and connections stay open.',
    remedy: 'After "invalid auth token", log in again and open new streams: a stream keeps its first token.',
    options: [],
  },
  'lose-quorum': {
    effect: 'There is no leader for longer than the usual timeouts.',
    remedy: 'Retry with backoff and without a limit, also the registration and the watches that have ended.',
    options: ['durationMs'],
  },
  'isolate-member': {
    effect: 'The member that serves the watches is partitioned, and stays so.',
    remedy: 'Require a leader on streams (WithRequireLeader in Go), and retry at another endpoint.',
    options: ['member'],
  },
  'silent-connections': {
    effect: 'Open connections never deliver again; new ones work.',
    remedy: 'Enable gRPC keepalive pings (DialKeepAliveTime in Go), or time out and open a new connection.',
    options: [],
  },
  'restore-backup': {
    effect: 'The cluster returns from an older backup: revisions go back, and no watch is told.',
    remedy: 'When the revision has gone back, read the ranges again, restart the watches, and register again.',
    options: ['durationMs', 'checkpoint'],
  },
};

export const INCIDENT_NAMES = Object.keys(INCIDENTS) as readonly IncidentName[];
