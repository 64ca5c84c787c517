/**
 * The background tasks of a member, in their order: ticks, leases, membership, compactions, snapshot transfers and
 * storage maintenance. scheduler.ts decides in which turns they run.
 */
import { Cell } from '../../transport/control.js';
import { Pacer } from '../background/pacer.js';
import { NO_MEMBER } from '../raft/types.js';
import { ConflictReporter } from './committed-conflict.js';
import type { Leadership } from './leadership.js';
import type { Services } from './services.js';
import type { Snapshots } from './snapshots.js';
import { StorageMaintenance } from './storage-maintenance.js';

/** Maximum number of records that a compaction, a hash or an unsynced watcher processes in one turn. */
export const BACKGROUND_RECORDS_PER_TURN = 1_000;

export class BackgroundTasks {
  readonly recordsPerTurn: number;
  readonly #services: Services;
  readonly #leadership: Leadership;
  readonly #snapshots: Snapshots;
  readonly #storage: StorageMaintenance;
  readonly #conflicts: ConflictReporter;
  /** The positions of the peers whose threads have exited since the tasks last ran. */
  readonly #gonePeers: number[] = [];
  readonly #pacer = new Pacer();
  #hasAnnouncedReady = false;

  constructor(services: Services, leadership: Leadership, snapshots: Snapshots) {
    this.recordsPerTurn = services.open.limits.backgroundRecordsPerTurn ?? BACKGROUND_RECORDS_PER_TURN;
    this.#services = services;
    this.#leadership = leadership;
    this.#snapshots = snapshots;
    this.#storage = new StorageMaintenance(services.open, services.host);
    this.#conflicts = new ConflictReporter(services);
  }

  peerGone(position: number): void {
    this.#gonePeers.push(position);
  }

  /** Runs the tasks that tick Raft or propose entries, if they are scheduled. */
  beforeRaft(nowMs: number, ticked: boolean, ticksRaft: boolean): void {
    const { open, scheduler } = this.#services;
    if (ticked || open.state.applier.wantsNoSpaceAlarm) scheduler.scheduleBackground();
    if (!scheduler.runsBackground) return;
    const { peers, publisher, leaseExpiry, leases, membership } = this.#services;
    const { state } = open;
    // After the peer's last messages, which would mark it as connected again.
    for (const position of this.#gonePeers.splice(0)) peers.gone(position);
    if (ticked) this.#tick(nowMs, ticksRaft);
    publisher.offer(nowMs, state, this.#leadership.isEstablished ? state.members : undefined);
    leaseExpiry.turn(nowMs, ticked);
    leases.offer(nowMs);
    membership.offer(nowMs);
  }

  /** Runs one slice of the other tasks, if they are scheduled. Returns whether they can continue at once. */
  afterRaft(nowMs: number, hasApplied: boolean): boolean {
    const { open, scheduler } = this.#services;
    if (!scheduler.runsBackground && !hasApplied) return false;
    this.#pacer.advance(nowMs, open.state.applier.mvcc.addedRecords);
    if (!scheduler.runsBackground) {
      if (this.#isPaced) this.#keepPace(nowMs);
      this.#maintainStorage(nowMs);
      if (this.#mayWriteIndex) this.#services.indexSnapshots.keepPace();
      return false;
    }
    const { maintenance, periodicTasks, hostRequests, streams, indexSnapshots, peers } = this.#services;
    scheduler.countBackgroundTurn();
    this.#snapshots.advance(nowMs);
    let more = false;
    if (this.#isPaced) this.#keepPace(nowMs);
    else more = this.#compactOrHash(this.recordsPerTurn, nowMs);
    maintenance.turn(nowMs);
    more = periodicTasks.turn(nowMs, hostRequests.nowMs) || more;
    more = hostRequests.turn() || more;
    more = streams.pump() || more;
    this.#maintainStorage(nowMs);
    // While entries are applied, they set the pace of an index snapshot.
    more = (this.#mayWriteIndex && indexSnapshots.turn(nowMs) && !hasApplied && !this.#pacer.isUnderLoad) || more;
    peers.flush();
    if (more || this.#snapshots.sender.active) scheduler.scheduleBackground();
    return more;
  }

  /** Whether a task waits for a time within the next `withinMs`, or for one that is not known. */
  hasTimedWork(withinMs: number): boolean {
    const { open, openCalls, leases, watches, host, scheduler } = this.#services;
    return (
      !this.#hasAnnouncedReady ||
      openCalls.size > openCalls.longLived ||
      host.backlogBytes > 0 ||
      this.#storage.hasWork ||
      open.state.applier.isRemoving ||
      leases.hasRenewals ||
      open.state.applier.lessor.isDueWithin(withinMs) ||
      watches.isProgressDueBy(scheduler.nowMs + withinMs)
    );
  }

  /** Cancels all work that copies the state, to or from this member. */
  cancelCopies(): void {
    this.#services.periodicTasks.stateReplaced();
    this.#services.indexSnapshots.abandon();
    this.#snapshots.abandon();
  }

  /** An index snapshot ends with a commit. */
  get #mayWriteIndex(): boolean {
    return !this.#storage.largeCommit.isWaiting;
  }

  /** Whether a compaction runs under load, and is not urgent. */
  get #isPaced(): boolean {
    const { open, unaryCalls } = this.#services;
    return this.#pacer.isUnderLoad && open.state.applier.mayCompactSlowly && !unaryCalls.waitsForCompaction;
  }

  #keepPace(nowMs: number): void {
    const { store, applier } = this.#services.open.state;
    const records = this.#pacer.takeSlice(this.recordsPerTurn, store.treeEntries() / applier.mvcc.index.size);
    if (records > 0) this.#compactOrHash(records, nowMs);
  }

  /** Runs a slice. Returns whether another one can follow at once. */
  #compactOrHash(recordsMax: number, nowMs: number): boolean {
    const { open, unaryCalls, periodicTasks } = this.#services;
    const { store, applier } = open.state;
    if (applier.isRemoving) store.commitBeforeCompaction(applier.mvcc.compactRevision);
    // Compactions pause during a defragmentation, which omits the records that they would remove.
    return unaryCalls.background(recordsMax, !periodicTasks.defragmentation.isRunning, nowMs);
  }

  #tick(nowMs: number, ticksRaft: boolean): void {
    const { open, metrics, proposals, reads, calls, leases, membership, peers, streams } = this.#services;
    const { requestTimeoutMs } = this.#services;
    this.#conflicts.check();
    const busyPeers = peers.listBusyPeers(nowMs);
    for (const { id, isLeader } of busyPeers) open.raft.reportBusy(id, isLeader);
    if (ticksRaft) open.raft.tick();
    this.#storage.largeCommit.tick(busyPeers.length > 0);
    metrics.ticked(nowMs, this.#services);
    const leader = { electedMs: this.#leadership.electedMs, electionTimeoutMs: open.boot.settings.electionTimeoutMs };
    proposals.tick(nowMs, requestTimeoutMs, leader);
    reads.tick(nowMs, requestTimeoutMs);
    calls.tick(nowMs);
    leases.tick(nowMs, requestTimeoutMs);
    membership.tick(nowMs, requestTimeoutMs);
    peers.tick(nowMs);
    this.#snapshots.receiver.tick(nowMs);
    streams.checkLeader(nowMs, open.raft.leader !== NO_MEMBER);
  }

  #maintainStorage(nowMs: number): void {
    this.#storage.run(nowMs, this.#snapshots.isLogNeeded(nowMs));
    if (!this.#hasAnnouncedReady) this.#announceIfReady();
  }

  #announceIfReady(): void {
    const { publisher, periodicTasks, status, host } = this.#services;
    if (!publisher.published || !periodicTasks.mayServe) return;
    this.#hasAnnouncedReady = true;
    status.set(Cell.publishedAttributes, 1);
    host.ready();
  }
}
