/**
 * The current configuration, with the Progress of each of its members.
 *
 * The members are derived from the ConfState: switchTo() keeps the Progress of remaining members, creates one for new
 * members and drops those of removed members. Lists are sorted by id, so that the same input sends the same messages in
 * the same order (I24). All quorum decisions go through this class, which honors joint configurations (I14).
 */
import { checkConfState, EMPTY_CONF_STATE, normalizeConfState } from './conf-change.js';
import { Inflights } from './inflights.js';
import { Progress } from './progress.js';
import { majority, quorumVote, reachedByQuorum, type Vote, type VoteResult } from './quorum.js';
import type { ConfState, MemberId } from './types.js';

export class Tracker {
  readonly #inflightMessagesMax: number;
  readonly #inflightBytesMax: number;
  #byId = new Map<MemberId, Progress>();
  #config: ConfState = EMPTY_CONF_STATE;
  #members: readonly Progress[] = [];
  #incoming: readonly Progress[] = [];
  #outgoing: readonly Progress[] = [];
  #voters: readonly Progress[] = [];
  #matchCount = 0;

  constructor(inflightMessagesMax: number, inflightBytesMax: number) {
    this.#inflightMessagesMax = inflightMessagesMax;
    this.#inflightBytesMax = inflightBytesMax;
  }

  get config(): ConfState {
    return this.#config;
  }

  /** Voters and learners, sorted by id. */
  get members(): readonly Progress[] {
    return this.#members;
  }

  /** The voters of both halves, sorted by id, without duplicates. */
  get voters(): readonly Progress[] {
    return this.#voters;
  }

  get(id: MemberId): Progress | undefined {
    return this.#byId.get(id);
  }

  isVoter(id: MemberId): boolean {
    return this.#config.voters.includes(id) || this.#config.votersOutgoing.includes(id);
  }

  /**
   * Switches to a configuration. New members are probed immediately, from the end of the log, and count as active until
   * the next CheckQuorum.
   */
  switchTo(confState: ConfState, lastIndex: number): void {
    const config = normalizeConfState(confState);
    checkConfState(config);
    const byId = new Map<MemberId, Progress>();
    for (const ids of [config.voters, config.votersOutgoing, config.learners]) {
      for (const id of ids) if (!byId.has(id)) byId.set(id, this.#byId.get(id) ?? this.#createProgress(id, lastIndex));
    }
    for (const progress of byId.values()) progress.isLearner = config.learners.includes(progress.id);
    this.#config = config;
    this.#byId = byId;
    this.#members = [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    this.#incoming = config.voters.map(id => byId.get(id)!);
    this.#outgoing = config.votersOutgoing.map(id => byId.get(id)!);
    this.#voters = this.#members.filter(progress => !progress.isLearner);
  }

  /** Returns the last index that a quorum has on disk. */
  durableIndex(): number {
    return reachedByQuorum(this.#incoming, this.#outgoing, matchOf);
  }

  /** Records that the match index of a member has advanced. */
  recordMatch(progress: Progress): void {
    this.#matchCount += 1;
    progress.matchOrder = this.#matchCount;
  }

  /** Returns whether the leader and the voters whose logs are ahead of that of member `id` form a quorum. */
  isOutsideQuorum(id: MemberId, leader: MemberId): boolean {
    return this.#isOutsideQuorum(id, leader, matchOf);
  }

  /** Like `isOutsideQuorum`, for the voters that have echoed later read positions. */
  isOutsideReadQuorum(id: MemberId, leader: MemberId): boolean {
    return this.#isOutsideQuorum(id, leader, readPositionOf);
  }

  /** Returns the last read position that a quorum has echoed. */
  echoedPosition(): number {
    return reachedByQuorum(this.#incoming, this.#outgoing, readPositionOf);
  }

  /** Returns whether a quorum has responded since its members were last marked inactive. */
  isQuorumActive(): boolean {
    return quorumVote(this.#incoming, this.#outgoing, activityOf) === 'won';
  }

  voteResult(votes: ReadonlyMap<MemberId, Vote>): VoteResult {
    return quorumVote(this.#incoming, this.#outgoing, progress => votes.get(progress.id));
  }

  /** Ties go to the member that acknowledged first, so that a slow one stays outside, and then to the smaller id. */
  #isOutsideQuorum(id: MemberId, leader: MemberId, positionOf: (progress: Progress) => number): boolean {
    const own = this.#byId.get(id);
    if (own === undefined || this.#outgoing.length > 0) return false;
    let others = 0;
    for (let i = 0; i < this.#incoming.length; i++) {
      const other = this.#incoming[i]!;
      if (other === own) continue;
      const lead = positionOf(other) - positionOf(own) || own.matchOrder - other.matchOrder;
      if (lead > 0 || (lead === 0 && other.id < id) || other.id === leader) others += 1;
    }
    return others >= majority(this.#incoming.length);
  }

  #createProgress(id: MemberId, lastIndex: number): Progress {
    const inflights = new Inflights(this.#inflightMessagesMax, this.#inflightBytesMax);
    const progress = new Progress(id, false, lastIndex + 1, inflights);
    progress.recentActive = true;
    progress.appendDue = true;
    return progress;
  }
}

function matchOf(progress: Progress): number {
  return progress.match;
}

function readPositionOf(progress: Progress): number {
  return progress.readPosition;
}

function activityOf(progress: Progress): boolean {
  return progress.recentActive;
}
