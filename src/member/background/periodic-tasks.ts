/**
 * A member's self-initiated maintenance. This file runs, one slice per turn, the tasks whose order within the turn does
 * not matter.
 *
 *     auto-compaction        the leader compacts by age or by number of revisions
 *     defragmentation        runs when a client requests it, interleaved with the member's other work
 *     corruption checks      the leader compares the members' hashes and raises the CORRUPT alarm
 *
 * The member itself runs lease-expiry.ts and publisher.ts, because their proposals must be ready before it offers
 * proposals to Raft. calls/ runs compaction-timer.ts, because clients wait for compactions.
 */
import { formatGoDuration } from '../../base/go-format.js';
import { encodeInternalRequest, InternalField } from '../../wire/internal.js';
import { Method } from '../../wire/methods.js';
import { encode } from '../../wire/schema.js';
import { AlarmType, encodeAlarmRequest } from '../apply/alarms.js';
import { HELD_COMPACTION_ADVICE } from '../checkpoints.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { Waiter } from '../pending/open-calls.js';
import type { PeerCalls } from '../pending/peer-calls.js';
import type { Proposals } from '../pending/proposals.js';
import type { Reads } from '../pending/reads.js';
import type { RequestIds } from '../pending/request-ids.js';
import { EntryType, type MemberId } from '../raft/types.js';
import { AutoCompaction } from './auto-compaction.js';
import { CompactHashCheck } from './compact-hash-check.js';
import { CorruptionCheck } from './corruption-check.js';
import { Defragmentation } from './defragmentation.js';

interface PeriodicTasksContext {
  readonly host: HostLink;
  readonly calls: PeerCalls;
  readonly proposals: Proposals;
  readonly requestIds: RequestIds;
  readonly reads: Reads;
  readonly open: OpenMember;
  readonly requestTimeoutMs: number;
}

export class PeriodicTasks {
  readonly defragmentation: Defragmentation;
  readonly #context: PeriodicTasksContext;
  #autoCompaction: AutoCompaction;
  readonly #corruption: CorruptionCheck;
  readonly #compactHashes: CompactHashCheck;
  #nowMs = 0;
  /** The term in which this member last proposed an auto-compaction. */
  #compactionTerm = 0;
  /** The auto-compaction whose completion is not logged yet. */
  #proposed: { readonly revision: number; readonly atMs: number } | undefined;
  #wasCompactionHeld = false;

  constructor(context: PeriodicTasksContext) {
    this.#context = context;
    const checkContext = { ...context, raise: (id: MemberId) => this.#raiseCorrupt(id) };
    this.defragmentation = new Defragmentation(context.host, context.open);
    this.#autoCompaction = new AutoCompaction(context.open.boot.settings.autoCompaction);
    this.#corruption = new CorruptionCheck(checkContext);
    this.#compactHashes = new CompactHashCheck(checkContext);
  }

  /** False until the corruption check at startup has passed. The member is not ready until then. */
  get mayServe(): boolean {
    return this.#corruption.passedInitial;
  }

  /** Whether this leader has proposed an auto-compaction that is not applied yet. */
  get isCompacting(): boolean {
    const { isLeader, term } = this.#context.open.raft;
    return isLeader && term === this.#compactionTerm && this.#autoCompaction.isPending;
  }

  /** Reports that the host advanced the clock to `advancedMs`, with no writes in between. */
  clockJumped(advancedMs: number): void {
    this.#autoCompaction.skipTo(advancedMs, this.#context.open.state.applier.mvcc.currentRevision);
  }

  /**
   * Runs the tasks that are due and a slice of a defragmentation. `advancedMs` is the time for auto-compaction, which the
   * host can advance (calls/host-requests.ts). Returns whether more work is ready.
   */
  turn(nowMs: number, advancedMs: number): boolean {
    this.#nowMs = nowMs;
    this.#compact(advancedMs);
    this.#reportHeldCompaction();
    this.#corruption.turn(nowMs);
    this.#compactHashes.turn(nowMs);
    return this.defragmentation.turn(nowMs);
  }

  /**
   * Serves another member's request for a hash: of a revision, or with KvCompact the hash that a compaction computed.
   */
  peerCall(waiter: Waiter, method: number, payload: Uint8Array): void {
    if (method === Method.KvCompact) this.#compactHashes.peerCall(waiter, payload);
    else this.#corruption.peerCall(waiter, payload);
  }

  /** Restarts all tasks after the state was replaced. */
  stateReplaced(): void {
    // The samples may be revisions of a history that a restore has undone.
    this.#autoCompaction = new AutoCompaction(this.#context.open.boot.settings.autoCompaction);
    this.#proposed = undefined;
    this.defragmentation.stateReplaced();
    this.#corruption.stateReplaced();
    this.#compactHashes.stateReplaced();
  }

  /** Auto-compaction. Its proposals are never queued or forwarded, so a deposed leader cannot compact. */
  #compact(nowMs: number): void {
    const { open, requestIds } = this.#context;
    const { raft, state, boot } = open;
    if (boot.settings.autoCompaction.retention <= 0) return;
    const { currentRevision, compactRevision } = state.applier.mvcc;
    if (this.#proposed !== undefined && compactRevision >= this.#proposed.revision) {
      const { revision, atMs } = this.#proposed;
      this.#proposed = undefined;
      this.#logAutoCompaction('completed', { revision, took: formatGoDuration(this.#nowMs - atMs) });
    }
    const revision = this.#autoCompaction.turn({ nowMs, currentRevision, compactRevision, leads: raft.isLeader });
    if (revision === undefined) return;
    this.#compactionTerm = raft.term;
    this.#proposed = { revision, atMs: this.#nowMs };
    this.#logAutoCompaction('starting', { revision });
    const request = encode('kvorumpb.AutoCompaction', { revision, restores: state.checkpoints.stateEpoch });
    const data = encodeInternalRequest(InternalField.Compaction, request, requestIds.prefix, requestIds.nextCounter());
    raft.propose([{ type: EntryType.Normal, data }]);
  }

  #logAutoCompaction(event: 'starting' | 'completed', fields: Record<string, string | number>): void {
    const { host, open } = this.#context;
    const { mode, retention } = open.boot.settings.autoCompaction;
    const setting =
      mode === 'periodic'
        ? { 'compact-period': formatGoDuration(retention) }
        : { 'revision-compaction-retention': retention };
    host.log('info', `${event} auto ${mode} compaction`, { ...fields, ...setting });
  }

  /** Logs once that a compaction was acknowledged but frees nothing. */
  #reportHeldCompaction(): void {
    const { host, open } = this.#context;
    const { isCompactionHeld, mvcc } = open.state.applier;
    if (isCompactionHeld && !this.#wasCompactionHeld && open.raft.isLeader) {
      host.log('warn', HELD_COMPACTION_ADVICE, { 'compact-revision': mvcc.compactRevision });
    }
    this.#wasCompactionHeld = isCompactionHeld;
  }

  #raiseCorrupt(memberID: MemberId): void {
    const { requestIds, open, proposals } = this.#context;
    const restores = open.state.checkpoints.stateEpoch;
    const counter = requestIds.nextCounter();
    const body = encodeAlarmRequest(memberID, AlarmType.Corrupt, restores);
    proposals.add(counter, encodeInternalRequest(InternalField.Alarm, body, requestIds.prefix, counter), this.#nowMs);
  }
}
