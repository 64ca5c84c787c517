/** The lab's response types. */
import type { ActionName, AnyBody } from '../../lab/actions.js';

export interface Member {
  readonly name: string;
  readonly id: string;
  readonly endpoint: string;
  readonly state: 'running' | 'paused' | 'down';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner' | null;
  readonly term: number;
  readonly leader: string | null;
  readonly vote: string | null;
  readonly voteTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly terms: readonly Run[];
  /** What a new leader replaced lately. */
  readonly discarded: readonly Run[];
}

/** From this index on, entries are of this term. */
export type Run = readonly [index: number, term: number];

export interface Link {
  readonly from: string;
  readonly to: string;
  readonly cut: boolean;
  readonly delayMs: number;
  readonly dropPermille: number;
  readonly roundTripMs: number | null;
}

export interface State {
  readonly leader: string | null;
  readonly quorum: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** The last one that was taken. */
  readonly checkpoint: string | null;
  readonly clock: { readonly advancedSeconds: number };
  readonly members: readonly Member[];
  readonly links: readonly Link[];
}

export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly type: string;
  readonly text: string;
  readonly members: readonly string[];
  readonly committed: readonly string[];
  readonly discarded: readonly string[];
}

/** A key that is not text comes in base64. */
export interface KeyName {
  readonly key?: string;
  readonly key64?: string;
}

export interface KeyItem extends KeyName {
  readonly version: number;
  readonly modRevision: number;
  readonly lease?: string;
}

/** What lies deeper, as one item. */
export interface Folder {
  readonly prefix?: string;
  readonly prefix64?: string;
  readonly count: number;
}

export interface KeyPage {
  readonly count: number;
  readonly revision: number;
  readonly items: readonly (KeyItem | Folder)[];
  /** Where the next page begins. */
  readonly next?: string;
  readonly next64?: string;
}

export interface Revision {
  readonly type: 'put' | 'delete';
  readonly revision: number;
  readonly version: number;
  /** In base64; a deletion has none. */
  readonly value?: string;
}

export interface History extends KeyName {
  readonly compactRevision: number;
  readonly revisions: readonly Revision[];
  /** The `before` of the next page. */
  readonly next?: number;
}

/** A watch of one key, of a prefix, or from a key on. */
export interface Watcher extends KeyName {
  readonly client: string;
  readonly member: string;
  readonly prefix?: string;
  readonly prefix64?: string;
  readonly from?: string;
  readonly from64?: string;
  readonly to?: string;
  readonly to64?: string;
  readonly startRevision: number;
  readonly revision: number;
  /** Revisions that it has not been sent yet. */
  readonly behind: number;
}

export interface Lease {
  readonly id: string;
  readonly ttl: number;
  readonly grantedTtl: number;
  readonly keys: readonly string[];
  /** Present if `keys` is incomplete. */
  readonly keyCount?: number;
}

export const STAGE_NAMES = ['queue', 'propose', 'persist', 'commit', 'apply', 'reply'] as const;
export type StageName = (typeof STAGE_NAMES)[number];

export interface Writes {
  readonly at: number;
  readonly puts: number | null;
  readonly failed: number | null;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  /** Mean milliseconds. */
  readonly stages: Readonly<Record<StageName, number>> & { readonly fsync: number };
}

/** `end`: no more will come, and why. */
export type Change =
  | (KeyName & {
      readonly type: 'put' | 'delete';
      readonly revision: number;
      readonly value?: string;
      readonly value64?: string;
    })
  | { readonly type: 'end'; readonly message: string };

/** A verb that somebody sent, from here or from elsewhere. */
export interface ActionEvent {
  readonly id: number;
  readonly phase: 'begun' | 'done' | 'failed';
  readonly at: number;
  readonly verb: ActionName;
  readonly body: AnyBody;
  readonly expired?: readonly string[];
  /** Present if `expired` is truncated. */
  readonly expiredCount?: number;
  readonly member?: string;
}

export interface RaftEvent {
  readonly at: number;
  readonly type: 'vote' | 'role';
  readonly member: string;
  readonly for?: string;
  readonly term: number;
}

/** The events of /lab/events. */
export interface Events {
  state: State;
  raft: RaftEvent;
  lab: ActionEvent;
  writes: Writes;
  change: Change;
}
