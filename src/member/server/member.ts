/**
 * One Raft member: its lifecycle, its handler of peer messages, and the turn that runs its parts.
 *
 *     turn:  receive -> background tasks that feed Raft -> propose -> send, persist, apply -> respond
 *            -> other background tasks -> sleep
 *
 * A turn is synchronous, so nothing else runs in this thread meanwhile. Requests that arrive during its fsync are the
 * batch of the next turn. A turn is limited (turn-limits.ts), and the next one continues at once with the rest. Only
 * loop.ts sleeps.
 *
 * Invariants: nothing that depends on an entry leaves this thread before the entry is durable here (acknowledgements)
 * or on a quorum (responses). applied <= committed, and the state on disk is never ahead of the log on disk. Any error
 * of the log or the store stops the member.
 */
import type { KeySpan } from '../../base/key-ranges.js';
import type {
  KeyRevision,
  LogEntry,
  MemberBoot,
  MemberReport,
  PeerConnection,
  UserPermissions,
  WatcherList,
  WatcherQuery,
  WatcherView,
} from '../../transport/control.js';
import { DiskFaultCells } from '../../transport/disk-faults.js';
import { Doorbell } from '../../transport/doorbell.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { Batcher } from '../batching/batcher.js';
import { type MemberLimits, type OpenMember, type OpenState, openMember } from '../open.js';
import type { PeerHandler, PeerValidator } from '../peer-links.js';
import { PeerRequest } from '../pending/peer-calls.js';
import { type Message, MessageType } from '../raft/types.js';
import type { Disk } from '../store/disk.js';
import type { OwnedDisk } from '../store/owned-disk.js';
import { WEIGHT_PER_TURN } from '../turn-limits.js';
import { BackgroundTasks } from './background.js';
import { CommittedEntries } from './committed.js';
import { FileCheck } from './file-check.js';
import {
  countMissedRevisions,
  lastEntries,
  lastRevisions,
  listLeases,
  listWatchers,
  readPermissions,
} from './inspection.js';
import { Leadership } from './leadership.js';
import type { LoopMember } from './loop.js';
import type { MemberMetrics } from './metrics.js';
import { ReadyProcessor } from './ready.js';
import { createPeerValidator } from './remote-peers.js';
import { createServices, type Services } from './services.js';
import { Snapshots } from './snapshots.js';
import { publishRaft } from './status-cells.js';
import { warnIfUncertain } from './uncertainty.js';

export class Member implements LoopMember, PeerHandler {
  readonly metrics: MemberMetrics;
  readonly validator: PeerValidator;
  readonly #open: OpenMember;
  readonly #services: Services;
  readonly #leadership: Leadership;
  readonly #snapshots: Snapshots;
  readonly #ready: ReadyProcessor;
  readonly #batcher: Batcher;
  readonly #background: BackgroundTasks;
  readonly #doorbell: Doorbell;
  readonly #diskFaults: DiskFaultCells;
  /** The followers' ReadIndex requests that wait for a revocation (LeaseExpiry.holdsRequests). */
  readonly #heldReads: Message[] = [];
  /** Whether a turn has handled more than heartbeats since the ticker last asked. */
  #hasWorked = false;
  #defersElections: boolean;
  #ending: 'no' | 'hand-over' | 'stop' | 'crash' = 'no';

  /** Opens the member's files. Throws StorageError with a message for the operator. */
  constructor(boot: MemberBoot, disk: Disk, limits?: MemberLimits) {
    const open = openMember(boot, disk, limits);
    const callbacks = {
      peerHandler: this,
      isLearner: (): boolean => committed.isLearner,
      peerGone: (position: number): void => {
        this.#background.peerGone(position);
        this.#requestTicks();
      },
    };
    const services = createServices(open, callbacks);
    const leadership = new Leadership(services);
    const committed = new CommittedEntries(services, leadership);
    const snapshots = new Snapshots(services, committed);
    this.metrics = services.metrics;
    this.validator = createPeerValidator(services);
    this.#open = open;
    this.#defersElections = boot.defersElections === true;
    this.#doorbell = new Doorbell(boot.doorbell);
    this.#diskFaults = new DiskFaultCells(boot.diskFaults);
    this.#services = services;
    this.#leadership = leadership;
    this.#snapshots = snapshots;
    this.#ready = new ReadyProcessor({ services, leadership, committed, snapshots });
    this.#batcher = this.#ready.batcher;
    this.#background = new BackgroundTasks(services, leadership, snapshots);
    publishRaft(services.status, open, services.peers);
    committed.publishState();
    warnIfUncertain(open, services.host);
    // Only a single voter campaigns at once, because it has no other member to wait for.
    if (open.raft.confState.voters.length === 1) this.campaign();
  }

  // The turn.

  turn(nowMs: number, ticked: boolean, ticksRaft = ticked): number {
    const { scheduler, hostRequests, host, openCalls, proposals, leaseExpiry } = this.#services;
    scheduler.beginTurn(nowMs, ticked);
    hostRequests.advanceClocks(nowMs);
    const hasRequests = !host.isIdle;
    const hasClients = hasRequests || openCalls.size > 0;

    let more = this.#receive(nowMs, hasRequests, hasClients);
    this.#background.beforeRaft(nowMs, ticked, ticksRaft && !this.#defersElections);
    const isHeld = leaseExpiry.holdsRequests;
    if (!isHeld) more = this.#propose(nowMs) || more;
    const appliedWeight = this.#ready.run(nowMs);
    more ||= appliedWeight > 0 && (proposals.waitsForApply || isHeld);
    more = this.#respond(nowMs, ticked, hasClients) || more;
    more = this.#background.afterRaft(nowMs, appliedWeight > 0) || more;
    if (hasRequests || more || appliedWeight > 0) this.#hasWorked = true;
    return this.#finishTurn(nowMs, hasClients, more || appliedWeight >= WEIGHT_PER_TURN);
  }

  /** Takes client requests and peer messages from the rings. Returns whether some may be left. */
  #receive(nowMs: number, hasRequests: boolean, hasClients: boolean): boolean {
    const { keyReads, inbox, peers } = this.#services;
    if (hasClients) keyReads.begin();
    // A follower on standby catches up for one turn before it accepts requests.
    const more = hasRequests && (this.#batcher.standby.isLagging || inbox.drain(nowMs));
    return peers.drain(nowMs) || more;
  }

  /** Passes proposals and ReadIndex requests to Raft. Returns whether proposals are left. */
  #propose(nowMs: number): boolean {
    const { proposals, peers, reads } = this.#services;
    const { raft, state } = this.#open;
    const isDue = this.#batcher.releaseProposals(nowMs, proposals);
    const canPropose = isDue && proposals.unsentCount > 0 && !peers.isBackedUp(raft.leader);
    const more = canPropose && proposals.offer(raft, state.store.inFlightLimitFor(proposals.bytes));
    reads.requestReadIndex(raft, nowMs);
    if (this.#heldReads.length > 0) for (const message of this.#heldReads.splice(0)) raft.step(message);
    return more;
  }

  /** Serves reads, sends responses and peer messages, and delivers watch events. Returns whether work is left. */
  #respond(nowMs: number, ticked: boolean, hasClients: boolean): boolean {
    const { inbox, keyReads, scheduler, status, host, peers, watches } = this.#services;
    const hasResumed = hasClients && inbox.resumeDeferred(nowMs);
    if (hasClients) keyReads.turn();
    if (scheduler.runsBackground) publishRaft(status, this.#open, peers);
    this.metrics.publish(this.#services);
    // Responses are sent before watch events and background tasks, which may take milliseconds.
    host.flush();
    this.metrics.published();
    peers.flush(ticked);
    this.#batcher.standby.wakeIfDue(nowMs);
    const more = hasClients && watches.step(nowMs, this.#background.recordsPerTurn);
    host.flush();
    this.#batcher.flushIfDue(nowMs);
    return more || hasResumed;
  }

  /** Returns how long the thread may sleep, in milliseconds. */
  #finishTurn(nowMs: number, hasClients: boolean, more: boolean): number {
    const { host, peers, proposals, keyReads } = this.#services;
    if (this.#ending === 'hand-over' && this.#leadership.isTransferOver(nowMs)) this.#ending = 'stop';
    this.#open.cells.flush();
    host.flush();
    const sleepMs = this.#batcher.sleepMs(nowMs, hasClients || proposals.size > 0);
    if (more || (hasClients && keyReads.more())) return 0;
    return Math.min(sleepMs, Math.max(0, peers.dueMs - nowMs));
  }

  get isLeader(): boolean {
    return this.#open.raft.isLeader;
  }

  // TickedMember.

  isSettled(): boolean {
    const { peers, proposals, reads } = this.#services;
    const isWaiting = proposals.size > 0 || reads.size > 0;
    return !isWaiting && this.#open.raft.isSettled && peers.areHealthy && !this.#diskFaults.isFaulty;
  }

  hasTimedWork(withinMs: number): boolean {
    return this.#background.hasTimedWork(withinMs);
  }

  takeActivity(): boolean {
    const hasWorked = this.#hasWorked;
    this.#hasWorked = false;
    return hasWorked;
  }

  requestPeerTicks(): void {
    this.#services.peers.requestTicks();
  }

  deferTick(ms: number): void {
    this.#services.scheduler.tickDeferredMs = ms;
    this.metrics.tickDeferred(ms);
  }

  #requestTicks(): void {
    this.#doorbell.requestTicks();
    this.requestPeerTicks();
  }

  // PeerHandler.

  raft(message: Message, isOutsideQuorum: boolean): void {
    const { App, AppResp, Heartbeat, HeartbeatResp } = MessageType;
    const { type } = message;
    if (type === App) this.#batcher.isOutsideQuorum = isOutsideQuorum;
    // An acknowledgement counts by the entries that it commits.
    if (type !== Heartbeat && type !== HeartbeatResp && type !== AppResp) this.#hasWorked = true;
    this.#services.scheduler.received(message);
    if (this.#isRequestOfRemovedMember(message)) return;
    if (type === MessageType.Prop) this.#batcher.holdProposal(message);
    else if (type === MessageType.ReadIndex && this.#services.leaseExpiry.holdsRequests) this.#heldReads.push(message);
    else this.#open.raft.step(message);
  }

  snapshotChunk(
    from: bigint,
    transferId: number,
    sequence: number,
    payload: Uint8Array,
    isRemote: boolean,
  ): string | undefined {
    this.#services.scheduler.scheduleBackground();
    return this.#snapshots.receive(from, transferId, sequence, payload, isRemote);
  }

  snapshotAck(from: bigint, transferId: number, sequence: number): void {
    this.#snapshots.sender.acknowledge(from, transferId, sequence, this.#services.scheduler.nowMs);
  }

  peerCall(from: bigint, method: number, callId: number, payload: Uint8Array): void {
    const { scheduler, peers, membership, periodicTasks, leases } = this.#services;
    scheduler.scheduleBackground();
    this.#hasWorked = true;
    const request = new PeerRequest(peers, from, callId);
    if (method === Method.MemberPromote) membership.peerCall(request, payload);
    else if (method === Method.HashKv || method === Method.KvCompact) periodicTasks.peerCall(request, method, payload);
    else leases.peerCall(request, method, payload);
  }

  peerReply(from: bigint, callId: number, errorCode: number, payload: Uint8Array): void {
    this.#services.scheduler.scheduleBackground();
    this.#services.calls.reply(from, callId, errorCode, payload);
  }

  /** A removed member gets no vote, and its requests are not served (M3). It may still transfer its leadership. */
  #isRequestOfRemovedMember({ from, type }: Message): boolean {
    const { Vote, PreVote, Prop, ReadIndex } = MessageType;
    const isRequest = type === Vote || type === PreVote || type === Prop || type === ReadIndex;
    return isRequest && this.#open.state.members.isRemoved(from);
  }

  // Calls from the host, between two turns.

  report(): MemberReport {
    const { log, didBootstrap, raft } = this.#open;
    const lastIndex = log.lastIndex();
    const isVoter = raft.confState.voters.includes(raft.id);
    return { lastTerm: log.term(lastIndex) ?? 0, lastIndex, didBootstrap, isVoter };
  }

  /** Connects the rings that the host has created for a new peer. */
  connect(peer: PeerConnection): void {
    this.#services.peers.connect(peer);
    this.#requestTicks();
  }

  /** Disconnects the rings of a removed peer. */
  disconnect(position: number): void {
    this.#services.peers.disconnect(position);
  }

  entries(from: number, to: number): LogEntry[] {
    return lastEntries(this.#open.log, from, to);
  }

  revisions(key: Uint8Array, before: number, limit: number): KeyRevision[] {
    return lastRevisions(this.#open.state.applier.mvcc.index, key, before, limit);
  }

  watchers(query: WatcherQuery): WatcherList {
    return listWatchers(this.#services.watches.watchers(), this.#open.state.applier.currentRevision, query);
  }

  countMissedRevisions(watchers: readonly WatcherView[]): (number | undefined)[] {
    return countMissedRevisions(this.#open.state.applier.mvcc, watchers);
  }

  leases(readable: readonly KeySpan[]): bigint[] {
    return listLeases(this.#open.state.applier, readable);
  }

  permissions(principal: Uint8Array | undefined): UserPermissions | EtcdErrorCode | undefined {
    const { barrier, principals } = this.#services;
    return barrier.mayAuthorize ? readPermissions(principals, principal) : undefined;
  }

  /** The replicated state, for the simulator's checks. */
  get state(): OpenState {
    return this.#open.state;
  }

  /** Whether the log may lack entries that this member has acknowledged (raft/uncertain-log.ts). */
  get uncertain(): boolean {
    return this.#open.raft.uncertain;
  }

  /** The last term of which the log may have lost entries; 0 for none. */
  get uncertainTerm(): number {
    return this.#open.raft.uncertainTerm;
  }

  /** Campaigns at once. */
  campaign(): void {
    this.allowElections();
    this.#open.raft.campaign();
  }

  /** Lets Raft's clock run, if the boot config has deferred that. */
  allowElections(): void {
    this.#defersElections = false;
  }

  // Shutdown.

  get ending(): boolean {
    return this.#ending === 'stop' || this.#ending === 'crash';
  }

  /**
   * Stops the loop after the current turn. After `stop`, `close` commits and closes the store; `crash` leaves
   * everything as it is; `hand-over` is a stop that first transfers the leadership.
   */
  end(how: 'hand-over' | 'stop' | 'crash'): void {
    if (this.#ending === 'crash') return;
    this.#ending = how;
    this.#services.scheduler.scheduleBackground();
    this.#requestTicks();
    if (how === 'hand-over') this.#leadership.startTransfer();
  }

  /** Returns a check of the member's files on `disk`. */
  createFileCheck(disk: OwnedDisk): FileCheck {
    return new FileCheck(this.#open, disk);
  }

  /** Sends the log lines and responses of a turn that has thrown. They were valid before the error. */
  flushAfterFailure(): void {
    this.#services.host.flush();
  }

  /** Called after the loop. Fails the open calls, and makes the last writes. After a crash nothing is written. */
  finish(): void {
    const { streams, openCalls, host, indexSnapshots } = this.#services;
    // Also after a crash: a read transaction that outlives its thread would pin its pages until the process exits.
    streams.abortSnapshots();
    if (this.#ending === 'crash') return;
    openCalls.endAll(EtcdErrorCode.Stopped);
    this.#background.cancelCopies();
    host.flush();
    this.#open.state.store.tryCommit();
    indexSnapshots.close();
    this.#open.state.store.commitSync.sync();
    this.#open.log.flush();
  }

  /** Calls `finish`, and closes the files unless the member has crashed. */
  async close(): Promise<void> {
    this.finish();
    if (this.#ending === 'crash') return;
    await this.#open.state.store.close();
    // `finish` has flushed the log.
    await this.#open.log.abandon();
  }

  /** Closes all files without a commit. Called after a crash or an error, in a thread that continues. */
  async abandon(): Promise<void> {
    this.#services.streams.abortSnapshots();
    this.#background.cancelCopies();
    await this.#open.state.store.abandon();
    await this.#open.log.abandon();
  }
}
