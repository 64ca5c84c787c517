/**
 * Decides when a member ticks. Heartbeats only detect and repair faults, and within one process the faults announce
 * themselves. A healthy cluster therefore ticks rarely.
 *
 *     state    next tick after      Raft ticks               while
 *     active   heartbeat interval   at every tick            ticks were requested recently (Doorbell.requestTicks)
 *     busy     heartbeat interval   once per idle interval   this member has just worked, or its timers are due soon
 *     idle     idle interval        at every tick            otherwise
 *
 * Ticks are always requested from all members, because a follower that ticks faster than its leader would campaign. The
 * host requests them when it injects a fault. A member requests them when it starts or is paused, when a peer exits, and
 * for as long as it is not settled. A thread that hangs is found by the remaining ticks, within two idle intervals.
 *
 * Raft's safety does not depend on ticks, so a mistake here can only delay an election or a retry.
 *
 * Missed ticks are not replayed: after a long commit or a pause of the process, the thread ticks once. Several ticks in
 * a row would make a follower that has just resumed depose a healthy leader.
 *
 * Waking a thread whose CPU caches are cold has a high fixed cost, so only fewer wakeups reduce idle CPU time. A member
 * with a peer in another process always ticks at the heartbeat interval.
 */
import type { MemberBoot, MemberSettings } from '../../transport/control.js';
import type { Doorbell } from '../../transport/doorbell.js';

/** What the ticker needs of its member. */
export interface TickedMember {
  /** Whether Raft has no use for heartbeats: there is a leader, nothing is in flight, and no fault is known. */
  isSettled(): boolean;
  /** Whether the member has work that waits for a time within the next `withinMs`. */
  hasTimedWork(withinMs: number): boolean;
  /** Returns whether the member has handled more than heartbeats since the last call. */
  takeActivity(): boolean;
  /** Requests ticks from the members in this process. */
  requestPeerTicks(): void;
  /** Reports that the next tick is planned `ms` later than one heartbeat interval after the last. */
  deferTick(ms: number): void;
}

/** Keep-alives between peers are due every second. */
const IDLE_INTERVAL_MS_MAX = 1_000;
/** An idle interval is at most this share of the period of a periodic task, which it may delay. */
const PERIOD_SHARE_MAX = 0.01;
/** How long a request for ticks lasts. It is renewed after half of that, which is enough for an election. */
const ACTIVE_ELECTION_TIMEOUTS = 4;
/** A single tick may coincide with a write, so only consecutive ones count. */
const UNSETTLED_TICKS_MIN = 2;
/** Its multiples are spread evenly over [0, 1), whatever their number. */
const GOLDEN_FRACTION = 0.618;

/** Returns the time between two ticks of an idle member, in milliseconds. */
function idleIntervalMs(settings: MemberSettings): number {
  const { mode, retention } = settings.autoCompaction;
  const periodsMs = [
    mode === 'periodic' ? retention : 0,
    settings.corruptCheckIntervalMs,
    settings.compactHashCheckIntervalMs,
    settings.leaseCheckpointIntervalMs,
  ];
  const limitsMs = periodsMs.filter(ms => ms > 0).map(ms => ms * PERIOD_SHARE_MAX);
  const intervalMs = Math.min(IDLE_INTERVAL_MS_MAX, settings.electionTimeoutMs, ...limitsMs);
  return Math.max(settings.heartbeatIntervalMs, intervalMs);
}

export class Ticker {
  /** When the next tick is due. */
  dueMs: number;
  /** Whether the current turn is a tick. */
  isTick = false;
  /** Whether the current turn also advances Raft's clock. */
  isRaftTick = false;
  readonly #member: TickedMember;
  readonly #doorbell: Pick<Doorbell, 'takeTickRequest'>;
  readonly #heartbeatMs: number;
  readonly #idleMs: number;
  readonly #activeMs: number;
  /** The delay of the first tick after a request. Followers that tick at the same moments would split votes. */
  readonly #phaseMs: number;
  #tickedMs: number;
  #raftTickedMs: number;
  #activeUntilMs = 0;
  #unsettledTicks = 0;

  constructor(
    member: TickedMember,
    doorbell: Pick<Doorbell, 'takeTickRequest'>,
    { settings, position }: Pick<MemberBoot, 'settings' | 'position'>,
    nowMs: number,
  ) {
    this.#member = member;
    this.#doorbell = doorbell;
    this.#heartbeatMs = settings.heartbeatIntervalMs;
    this.#idleMs = idleIntervalMs(settings);
    this.#activeMs = ACTIVE_ELECTION_TIMEOUTS * settings.electionTimeoutMs;
    this.#phaseMs = ((position * GOLDEN_FRACTION) % 1) * this.#heartbeatMs;
    this.#tickedMs = nowMs;
    this.#raftTickedMs = nowMs;
    this.dueMs = nowMs + this.#heartbeatMs;
    this.requestTicks(nowMs);
  }

  /** Makes this member and its peers active. */
  requestTicks(nowMs: number): void {
    this.#activate(nowMs);
    this.#member.requestPeerTicks();
  }

  /** Sets `isTick` and `isRaftTick` for the turn that begins at `nowMs`. */
  beginTurn(nowMs: number): void {
    if (this.#doorbell.takeTickRequest()) this.#activate(nowMs);
    this.isTick = nowMs >= this.dueMs;
    this.isRaftTick = this.isTick && (nowMs < this.#activeUntilMs || nowMs >= this.#raftTickedMs + this.#idleMs);
  }

  /** Plans the next tick after the turn that began at `nowMs`. */
  endTurn(nowMs: number): void {
    const member = this.#member;
    const hasWorked = member.takeActivity();
    if (!this.isTick) {
      // Not at once, which would delay the response to the first request.
      if (hasWorked) this.#tickBy(nowMs + this.#heartbeatMs);
      return;
    }
    this.#tickedMs = nowMs;
    if (this.isRaftTick) this.#raftTickedMs = nowMs;
    this.#unsettledTicks = member.isSettled() ? 0 : this.#unsettledTicks + 1;
    const isExpiring = this.#activeUntilMs - nowMs < this.#activeMs / 2;
    if (this.#unsettledTicks >= UNSETTLED_TICKS_MIN && isExpiring) this.requestTicks(nowMs);
    const isIdle =
      nowMs >= this.#activeUntilMs && this.#unsettledTicks === 0 && !hasWorked && !member.hasTimedWork(this.#idleMs);
    this.#plan(Math.max(nowMs + this.#heartbeatMs, isIdle ? this.#raftTickedMs + this.#idleMs : 0));
  }

  #activate(nowMs: number): void {
    this.#activeUntilMs = nowMs + this.#activeMs;
    this.#tickBy(Math.max(nowMs + this.#phaseMs, this.#tickedMs + this.#heartbeatMs));
  }

  #tickBy(atMs: number): void {
    if (atMs < this.dueMs) this.#plan(atMs);
  }

  #plan(dueMs: number): void {
    this.dueMs = dueMs;
    this.#member.deferTick(dueMs - this.#tickedMs - this.#heartbeatMs);
  }
}
