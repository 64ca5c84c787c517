/** How a drill treats each incident. No other module of the drill compares the name of an incident. */
import type { IncidentName } from '../../base/incidents.js';

/** The kinds of a program's activity. A `key` is a leased key, and a `lease` is a lease without a lasting key. */
export type ActivityKind = 'watch' | 'key' | 'lease' | 'requests' | 'login';

export interface Plan {
  /** The activity on which the incident acts, and the reason to skip a program without it. An outage acts on all. */
  readonly target?: { readonly kinds: readonly ActivityKind[]; readonly missing: string };
  /** The count in the incident's result that is 0 if the incident has missed the program, and the reason then. */
  readonly hit?: { readonly count: 'leases' | 'watches' | 'connections'; readonly missing: string };
  /** Replaces {@link DEFAULT_TIMEOUT_MS}. */
  readonly timeoutMs?: number;
  /** Describes a watch that the incident has interrupted, and that has not returned. */
  readonly lostWatch?: string;
  /** With a probe or a check, the incident also applies to leases that the drill has not seen renewed. */
  readonly losesLeases?: true;
  /** The drill chooses the member, whose responses then prove nothing. */
  readonly isolatesMember?: true;
  /** The drill takes a backup before the program starts. */
  readonly restoresBackup?: true;
  /** The drill then cancels the watchers, because a member checks a stream's token only when it creates a watcher. */
  readonly expiresTokens?: true;
}

/** The baseline waits for half of it, which covers the first renewal of a Go session, after 20 s. */
export const DEFAULT_TIMEOUT_MS = 60_000;

export const PLANS: Readonly<Record<IncidentName, Plan>> = {
  restart: {},
  'lose-leases': {
    target: { kinds: ['key', 'lease'], missing: 'the program has no lease' },
    hit: { count: 'leases', missing: 'the program had no lease at that moment' },
    losesLeases: true,
  },
  'compact-watches': {
    target: { kinds: ['watch'], missing: 'the program has no lasting watch' },
    hit: { count: 'watches', missing: 'the program had no open watch' },
  },
  'expire-tokens': { target: { kinds: ['login'], missing: 'the program does not log in' }, expiresTokens: true },
  'lose-quorum': {},
  'isolate-member': { isolatesMember: true },
  'silent-connections': {
    hit: { count: 'connections', missing: 'the program had no open connection' },
    // Keepalive pings take long to find a dead connection: kube-apiserver needs about a minute to recover.
    timeoutMs: 90_000,
    lostWatch: 'did not move to a new connection',
  },
  'restore-backup': { restoresBackup: true },
};
