/**
 * The host's requests to one member: advancing time, expiring tokens, checking that it serves, and creating the stores of
 * a forked cluster.
 *
 * Only leases, tokens and auto-compaction see the time jump. Raft, request timeouts and the network use real time, so a
 * jump does not depose the leader.
 *
 *   host ─> the other members:  "which leases are kept alive?"
 *   host ─> the leader:         "advance the clock by up to 598 s; these leases are kept alive"
 *   leader: confirm the leadership ─> renew those leases ─> jump to the moment when the next lease is due
 *           ─> revoke it ─> applied ─> respond
 *   host ─> every member:       "tell the clients which of their leases have ended"
 *
 * Leases thus expire in order, and a client that observes one expiry can act before the next. A lease is kept alive
 * (`held` in the messages) if a client with an open keep-alive stream has renewed it within its TTL: that client would
 * have renewed it again, unless a proxy has cut it off. That holds only for kvorum's client, so the host excludes the
 * streams of others. It adds the leases that it knows to be kept alive, and names those that the user wants to expire.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ClockOffset } from '../../transport/clock-offset.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { encode, type Message } from '../../wire/schema.js';
import type { IndexSnapshotWriter } from '../background/index-snapshot-writer.js';
import type { PeriodicTasks } from '../background/periodic-tasks.js';
import { forkMember, type OpenMember } from '../open.js';
import type { OpenCall } from '../pending/open-calls.js';
import type { PeerCalls } from '../pending/peer-calls.js';
import { CallRead, type Read, type Reads } from '../pending/reads.js';
import type { LeaseCalls } from './lease.js';

interface HostRequestCallsContext {
  readonly open: OpenMember;
  readonly leases: LeaseCalls;
  readonly periodicTasks: PeriodicTasks;
  readonly reads: Reads;
  readonly calls: PeerCalls;
  readonly indexSnapshots: IndexSnapshotWriter;
}

/** A time jump whose response is pending. */
interface Jump {
  readonly call: OpenCall;
  /** The leases that were renewed for it. */
  readonly held: readonly bigint[];
}

export class HostRequestCalls {
  readonly #context: HostRequestCallsContext;
  readonly #offset: ClockOffset;
  /** The offset as of this turn. */
  #offsetMs: number;
  #realMs = 0;
  /** Whether the clock of leases was paused in the last turn, and for how long it has been paused in total. */
  #isPaused = false;
  #pausedMs = 0;
  #jump: Jump | undefined;
  /** The offset at which the last `advance` ends. It identifies the steps of that call. */
  #untilMs = 0;
  #latestReport: Read | undefined;

  constructor(context: HostRequestCallsContext) {
    this.#context = context;
    this.#offset = new ClockOffset(context.open.boot.clockOffset);
    this.#offsetMs = this.#offset.ms;
  }

  /** The time of tokens and auto-compaction in this turn. That of leases is behind it by their pauses. */
  get nowMs(): number {
    return this.#realMs + this.#offsetMs;
  }

  /** Sets the clocks of leases and tokens. Called at the start of a turn, and when the state was replaced. */
  advanceClocks(realMs: number): void {
    const { open, periodicTasks } = this.#context;
    const offsetMs = this.#offset.ms;
    const hasJumped = this.#offsetMs !== offsetMs;
    if (this.#isPaused) this.#pausedMs += realMs - this.#realMs;
    this.#isPaused = this.#offset.isPaused;
    this.#realMs = realMs;
    this.#offsetMs = offsetMs;
    if (hasJumped) periodicTasks.clockJumped(this.nowMs);
    open.state.applier.lessor.advance(this.nowMs - this.#pausedMs);
    open.state.applier.auth.tokens.advance(this.nowMs);
  }

  /** Responds with the leases that the clients of this member keep alive. */
  listKeptAlive(call: OpenCall, cutStreams: ReadonlySet<number>): void {
    call.reply(encode('kvorumpb.HostResponse', { held: this.#context.leases.keptAlive(this.#realMs, cutStreams) }));
  }

  /**
   * Tells the clients which of their leases no longer exist, and responds with those leases. A member without a leader
   * does so when it has one again, even if the host no longer waits.
   */
  reportEndedLeases(call: OpenCall, skippedStreams: ReadonlySet<number>): void {
    const { leases, reads } = this.#context;
    const isLatest = (): boolean => this.#latestReport === report;
    const report: Read = {
      get closed() {
        return call.closed && !isLatest();
      },
      confirmed: () => call.reply(encode('kvorumpb.HostResponse', { expired: leases.reportEnded(skippedStreams) })),
      failed: () => reads.add(report),
    };
    this.#latestReport = report;
    reads.add(report);
  }

  /** Responds once the member has caught up. Fails while it rejects writes for lack of disk space. */
  checkServing(call: OpenCall): void {
    const { open, reads, calls } = this.#context;
    // Until its timeout, a lost round of renewals would block all later ones.
    calls.abandon(Method.LeaseKeepAlive);
    const respond = (): void => {
      if (open.log.isBackedUp || !open.state.store.admits(0)) call.end(EtcdErrorCode.NoSpace);
      else call.reply(EMPTY_BYTES);
    };
    reads.add(new CallRead(call, respond));
  }

  /** Invalidates all simple tokens, and responds with their number. */
  expireTokens(call: OpenCall): void {
    const { tokens } = this.#context.open.state.applier.auth;
    call.reply(encode('kvorumpb.HostResponse', { expired_tokens: tokens.size }));
    tokens.clear();
  }

  /** Advances the cluster's clock by one step. Confirms leadership first, so that a deposed leader does not do so. */
  advanceTime(call: OpenCall, request: Message<'kvorumpb.PassTime'>, cutStreams: ReadonlySet<number>): void {
    this.#context.reads.add(new CallRead(call, () => this.#advanceTime(call, request, cutStreams)));
  }

  #advanceTime(call: OpenCall, request: Message<'kvorumpb.PassTime'>, cutStreams: ReadonlySet<number>): void {
    const { open, leases } = this.#context;
    const { lessor } = open.state.applier;
    if (!lessor.isPrimary || this.#jump !== undefined) {
      call.end(EtcdErrorCode.NotLeader);
      return;
    }
    this.advanceClocks(this.#realMs);
    const held = new Set([...request.held, ...leases.keptAlive(this.#realMs, cutStreams)].filter(id => lessor.has(id)));
    const deferred = new Set(request.deferred);
    for (const id of request.unrenewed) {
      held.delete(id);
      deferred.delete(id);
      // Its client may have renewed it between two steps.
      lessor.backdate(id, this.#offsetMs - Number(request.from_ms));
    }
    const maxMs = Math.max(0, Number(request.until_ms) - this.#offsetMs);
    if (request.is_dry_run) {
      const expired = lessor.listExpiringWithin(maxMs).filter(id => !held.has(id));
      call.reply(encode('kvorumpb.HostResponse', { expired }));
      return;
    }
    // An earlier call may have failed between two steps.
    if (this.#untilMs !== Number(request.until_ms)) lessor.takeExpired(false);
    this.#untilMs = Number(request.until_ms);
    const { passMs, waitMs } = lessor.planTimeJump(maxMs, held, deferred);
    if (waitMs > 0) {
      call.reply(encode('kvorumpb.HostResponse', { wait_ms: Math.ceil(waitMs) }));
      return;
    }
    this.#offset.add(passMs);
    this.advanceClocks(this.#realMs);
    // The host has already decided which leases are renewed.
    lessor.confirmExpiries(lessor.nowMs);
    lessor.forceScan();
    this.#jump = { call, held: [...held] };
  }

  /** Creates the forked cluster's stores with everything that has been committed so far. */
  fork(call: OpenCall, { members, rebuilt_term }: Message<'kvorumpb.Fork'>): void {
    const { open, reads, indexSnapshots } = this.#context;
    const fork = (): void => {
      if (!open.state.store.tryCommit()) {
        call.end(EtcdErrorCode.NoSpace);
        return;
      }
      const image = indexSnapshots.take();
      try {
        forkMember(open, members, image, Number(rebuilt_term));
        call.reply(EMPTY_BYTES);
      } catch (error) {
        // The error is from the forked cluster's disk and does not affect this member.
        call.reply(encode('kvorumpb.HostResponse', { rejection: (error as Error).message }));
      } finally {
        image?.close();
      }
    };
    reads.add(new CallRead(call, fork));
  }

  /** Completes a pending jump. Called at the end of a turn. Returns whether the next turn should follow immediately. */
  turn(): boolean {
    if (this.#jump === undefined) return false;
    const { call, held } = this.#jump;
    const { lessor } = this.#context.open.state.applier;
    if (lessor.forceScan()) return true;
    if ((lessor.isRevoking || this.#context.periodicTasks.isCompacting) && !call.closed) return false;
    this.#jump = undefined;
    // The host retries a step that has timed out, and the response to that lists these leases too.
    if (call.closed) return false;
    const expired = lessor.takeExpired(this.#offsetMs < this.#untilMs);
    call.reply(encode('kvorumpb.HostResponse', { expired, held }));
    return false;
  }
}
