/** Applies committed entries, and notifies the services that each one concerns. */
import { assert } from '../../base/assert.js';
import { ProtoError } from '../../base/proto.js';
import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import {
  decodeInternalRequest,
  InternalField,
  type InternalRequest,
  isKeyWrite,
  newInternalRequest,
} from '../../wire/internal.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message, type MessageInput } from '../../wire/schema.js';
import { type AlarmMember, AlarmType, alarmName } from '../apply/alarms.js';
import { isAuthField } from '../apply/auth-requests.js';
import type { Reply } from '../apply/reply.js';
import { mayChangeAuth } from '../calls/startup-barrier.js';
import { confChangeFields, memberMessage } from '../membership/members.js';
import { copyKeySpace } from '../mvcc/key-space-copy.js';
import { applyConfChange, holdCompactions, type OpenMember, rollBackState } from '../open.js';
import type { Proposal } from '../pending/proposals.js';
import { type Entry, EntryType } from '../raft/types.js';
import { OUTPUT_PER_TURN } from '../turn-limits.js';
import { leavesVoter } from '../untrusted/entries.js';
import type { Leadership } from './leadership.js';
import type { Services } from './services.js';
import { publishApplied } from './status-cells.js';

/** The requests that a member may propose because of what it found in the state. */
const FINDING_FIELDS: readonly number[] = [InternalField.LeaseRevoke, InternalField.Alarm, InternalField.Compaction];

/** The methods of the requests that write keys or leases. */
const WRITE_METHODS = new Map<number, Method>([
  [InternalField.Put, Method.KvPut],
  [InternalField.DeleteRange, Method.KvDeleteRange],
  [InternalField.Txn, Method.KvTxn],
  [InternalField.Compaction, Method.KvCompact],
  [InternalField.LeaseGrant, Method.LeaseGrant],
  [InternalField.LeaseRevoke, Method.LeaseRevoke],
]);

/** The copy of a provisional checkpoint must fit into one log entry, which a member applies in one turn. */
const COPY_BYTES_MAX = Math.min(32 << 20, BODY_BYTES_MAX);

export class CommittedEntries {
  /** Whether this member is a learner in the applied configuration. */
  isLearner = false;
  readonly #services: Services;
  readonly #open: OpenMember;
  readonly #leadership: Leadership;
  readonly #request = newInternalRequest();
  #outputBytes = 0;

  constructor(services: Services, leadership: Leadership) {
    this.#services = services;
    this.#open = services.open;
    this.#leadership = leadership;
  }

  /** Whether the entries of this turn have produced as much as a turn may. */
  get isTurnFull(): boolean {
    return this.#outputBytes >= (this.#open.limits.outputBytesPerTurn ?? OUTPUT_PER_TURN);
  }

  beginTurn(): void {
    this.#outputBytes = 0;
  }

  /** Applies entries until the turn is full. Returns how many it has applied. */
  apply(entries: readonly Entry[]): number {
    const { store, applier } = this.#open.state;
    applier.mvcc.onLargeWrite = this.#wakePeers;
    this.#services.metrics.applying();
    let count = 0;
    for (; count < entries.length && !this.isTurnFull; count += 1) {
      const { writtenBytes } = store;
      this.#applyEntry(entries[count] as Entry);
      this.#outputBytes += store.writtenBytes - writtenBytes;
    }
    return count;
  }

  /** Sends the commit index before a long apply, so that the followers apply at the same time instead of afterward. */
  readonly #wakePeers = (): void => this.#services.peers.wakeAll();

  /** Calls `replace`, which replaces the whole state, and moves the services to the new one. */
  replaceState(replace: () => void): void {
    const { watches, hostRequests, principals, maintenance, periodicTasks, scheduler } = this.#services;
    // Undelivered watch events are read from the previous state.
    watches.deliver();
    replace();
    hostRequests.advanceClocks(scheduler.nowMs);
    const { applier, checkpoints } = this.#open.state;
    watches.replaceStore(applier.mvcc, checkpoints.restores);
    // Checkpoints can have different permissions at the same auth revision.
    if (principals.changed() || principals.enabled) watches.permissionsChanged();
    maintenance.stateReplaced();
    periodicTasks.stateReplaced();
    this.publishState();
  }

  /** Publishes everything that the host reads of the applied state. */
  publishState(): void {
    publishApplied(this.#services);
    this.#publishMembers();
  }

  #applyEntry(entry: Entry): void {
    const { appliedIndex } = this.#open.state.store;
    assert(entry.index === appliedIndex + 1, 'entries are applied in order, each once', {
      index: entry.index,
      applied: appliedIndex,
    });
    if (entry.type !== EntryType.Normal || entry.data.length === 0) {
      this.#applyRaftEntry(entry);
      return;
    }
    const { proposals, unaryCalls, requestIds } = this.#services;
    const request = this.#request;
    decodeInternalRequest(entry.data, request);
    const proposal = request.idPrefix === requestIds.prefix ? proposals.applied(request.idCounter) : undefined;
    const reply = isKeyWrite(request.field)
      ? this.#applyRequest(entry, request, proposal)
      : this.#applyOther(entry, request, proposal);
    if (proposal?.call === undefined || reply === undefined) return;
    unaryCalls.applied(proposal.call, proposal.authRevision, reply);
    if ('ok' in reply) this.#outputBytes += reply.ok.length;
    else if ('error' in reply && reply.error === EtcdErrorCode.ResponseTooLarge) this.#outputBytes += OUTPUT_PER_TURN;
  }

  /** Applies a configuration change, or the empty entry of a new leader. */
  #applyRaftEntry(entry: Entry): void {
    const { scheduler, host, membership } = this.#services;
    scheduler.scheduleBackground();
    if (entry.type === EntryType.Normal) {
      this.#open.state.applier.applyEmpty(entry);
      this.#leadership.appliedLeaderEntry(entry.term);
      return;
    }
    if (!leavesVoter(this.#open.raft.confState, entry)) {
      this.#open.state.applier.applyEmpty(entry);
      host.log('warn', 'ignored a configuration change that would leave no voter', { index: entry.index });
      return;
    }
    const applied = applyConfChange(this.#open, entry);
    if (applied.requestId !== 0n) host.log('info', 'applied a configuration change', confChangeFields(applied));
    // The host learns of the change before the client that requested it.
    this.#publishMembers();
    membership.applied(applied);
  }

  #applyRequest(entry: Entry, request: InternalRequest, proposal: Proposal | undefined): Reply | undefined {
    const { raft, state } = this.#open;
    const { metrics, requestIds } = this.#services;
    const reply = state.applier.apply(entry, request, raft.term, proposal?.call !== undefined);
    const counter = request.idPrefix === requestIds.prefix ? request.idCounter : -1;
    // As in etcd, a compacted revision does not count as a failure.
    const succeeded = reply === undefined || !('error' in reply) || reply.error === EtcdErrorCode.Compacted;
    const tookMs = metrics.applied(request.field, succeeded, counter);
    // Every member applies the entry, and only the one that has proposed it reports it as slow.
    if (counter !== -1) this.#reportIfSlow(tookMs, entry, request, proposal);
    if (proposal !== undefined) metrics.responded(request.field, proposal.startedMs);
    return reply;
  }

  #reportIfSlow(tookMs: number, { data }: Entry, request: InternalRequest, proposal: Proposal | undefined): void {
    if (tookMs <= this.#open.boot.settings.warningApplyDurationMs) return;
    const method = WRITE_METHODS.get(request.field);
    const write = method && { method, request: data.subarray(request.bodyStart, request.bodyEnd) };
    this.#services.host.slowApply({ tookMs, isRead: false, callId: proposal?.call?.id, write });
  }

  /** Applies a request other than Put, Txn and DeleteRange. */
  #applyOther(entry: Entry, request: InternalRequest, proposal: Proposal | undefined): Reply | undefined {
    const { field, bodyStart, bodyEnd } = request;
    const { applier } = this.#open.state;
    const { scheduler, publisher, host, principals, watches } = this.#services;
    scheduler.scheduleBackground();
    // A follower outside the quorum applies entries before it writes them, but a restart must find this one (A1).
    if (mayChangeAuth(entry.data, request)) this.#open.log.writeDeferred();
    if (field === InternalField.Checkpoint) {
      applier.applyEmpty(entry);
      const hostRequest = decode('kvorumpb.HostRequest', entry.data, bodyStart, bodyEnd);
      const outcome = this.#applyCheckpoint(hostRequest, proposal?.call !== undefined);
      return { ok: encode('kvorumpb.HostResponse', outcome) };
    }
    if (this.#predatesRestore(entry, request)) {
      applier.applyEmpty(entry);
      return { error: EtcdErrorCode.LeaseNotFound };
    }
    const alarmsBefore = field === InternalField.Alarm ? applier.alarms() : undefined;
    const compactedBefore = applier.mvcc.compactRevision;
    const reply = this.#applyRequest(entry, request, proposal);
    const { compactRevision } = applier.mvcc;
    if (compactRevision !== compactedBefore) host.log('info', 'compact tree index', { revision: compactRevision });
    if (alarmsBefore !== undefined) this.#logAlarmChange(alarmsBefore, applier.alarms());
    publisher.applied(field, proposal !== undefined);
    const isPublic = field === InternalField.Alarm || field === InternalField.ClusterVersionSet || isAuthField(field);
    if (isPublic) publishApplied(this.#services);
    if (field === InternalField.ClusterMemberAttrSet) this.publishState();
    if (isAuthField(field) && principals.changed()) watches.permissionsChanged();
    return reply;
  }

  #logAlarmChange(before: readonly AlarmMember[], after: readonly AlarmMember[]): void {
    const raised = after.find(each => !before.includes(each));
    const changed = raised ?? before.find(each => !after.includes(each));
    if (changed === undefined) return;
    const fields = { alarm: alarmName(changed.alarm), from: changed.memberID.toString(16) };
    this.#services.host.log('warn', raised === undefined ? 'alarm disarmed' : 'alarm raised', fields);
  }

  /**
   * Whether a member proposed the entry because of a state that a checkpoint has since replaced: an expired lease, an
   * alarm, or a revision to compact.
   */
  #predatesRestore({ data }: Entry, { field, bodyStart, bodyEnd }: InternalRequest): boolean {
    const { restores: restoresNow } = this.#open.state.checkpoints;
    if (restoresNow === 0 || !FINDING_FIELDS.includes(field)) return false;
    try {
      const { restores = restoresNow } = decode('kvorumpb.RestoreCondition', data, bodyStart, bodyEnd);
      return restores !== restoresNow;
    } catch (error) {
      // A client's request may have any unknown field. The applier decides whether it is valid.
      if (!(error instanceof ProtoError)) throw error;
      return false;
    }
  }

  /** Creates, releases or restores a checkpoint. `isAwaited` is whether this member sends the response. */
  #applyCheckpoint(
    request: Message<'kvorumpb.HostRequest'>,
    isAwaited: boolean,
  ): MessageInput<'kvorumpb.HostResponse'> {
    const { applier, checkpoints, members, store } = this.#open.state;
    const { auth, mvcc } = applier;
    const wantsCopy = isAwaited && request.keep !== undefined && request.is_provisional;
    // Members commit at different moments, so another one's file may be full while this one's is not.
    const wasFull = applier.alarmTypes().includes(AlarmType.NoSpace);
    const { currentRevision: revision, compactRevision } = mvcc;
    const { checkpoint, restored, rejection, isGone, needsCopy } = checkpoints.apply(
      request,
      { revision, compactRevision },
      members,
    );
    holdCompactions(this.#open.state);
    // The host compares later sizes with this one, which would otherwise grow with the next commit. All effects of the
    // entry are in the buffer by now (S1).
    if (wantsCopy) store.tryCommit();
    const sizeBytes = store.sizeBytes() + store.pendingBytes;
    if (checkpoint !== undefined) checkpoint.logins ??= auth.logins();
    if (restored !== undefined) {
      const { indexSnapshots, leaseExpiry, publisher, host } = this.#services;
      this.#wakePeers();
      indexSnapshots.abandon();
      this.replaceState(() => rollBackState(this.#open, restored));
      this.#open.state.applier.auth.resume([...(restored.logins ?? []), ...auth.logins()]);
      leaseExpiry.leads(this.#open.raft.isLeader, restored.timesLeft);
      publisher.leads();
      host.log('info', 'restored a checkpoint', { revision: restored.revision });
    }
    const isFull = wasFull || this.#open.state.applier.isNearlyFull;
    // A compaction may have been applied before a repeated request.
    const canCopy = wantsCopy && checkpoint?.compactRevision === compactRevision;
    return {
      revision: checkpoint?.revision,
      checkpoints: checkpoints.list(request.session),
      rejection,
      is_gone: isGone,
      is_full: isFull,
      needs_copy: needsCopy,
      size_bytes: sizeBytes,
      copy: canCopy ? copyKeySpace(mvcc, checkpoint.revision, COPY_BYTES_MAX) : undefined,
    };
  }

  /** Sends the member table to the host, which starts and stops threads to match it. */
  #publishMembers(): void {
    const { identity, state } = this.#open;
    this.isLearner = state.members.get(identity.id)?.isLearner === true;
    const members = state.members.list().map(memberMessage);
    const list = encode('etcdserverpb.MemberListResponse', { members });
    this.#services.host.members(state.store.appliedIndex, list, state.members.removedIds());
  }
}
