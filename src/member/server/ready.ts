/** Processes Raft's Ready in the order that raft/types.ts requires: send, persist, acknowledge, apply. */
import { Cell } from '../../transport/control.js';
import { LogSummary } from '../../transport/log-summary.js';
import { Batcher } from '../batching/batcher.js';
import type { OpenMember } from '../open.js';
import { type Entry, EntryType, type Message, MessageType, type Ready, Role, totalEntryBytes } from '../raft/types.js';
import { WEIGHT_PER_TURN } from '../turn-limits.js';
import type { CommittedEntries } from './committed.js';
import type { Leadership } from './leadership.js';
import type { Services } from './services.js';
import type { Snapshots } from './snapshots.js';
import { publishLog } from './status-cells.js';
import { storeUncertainTerm } from './uncertainty.js';

interface ReadyParts {
  readonly services: Services;
  readonly leadership: Leadership;
  readonly committed: CommittedEntries;
  readonly snapshots: Snapshots;
}

export class ReadyProcessor {
  readonly batcher: Batcher;
  readonly #services: Services;
  readonly #open: OpenMember;
  readonly #leadership: Leadership;
  readonly #committed: CommittedEntries;
  readonly #snapshots: Snapshots;
  readonly #outline: LogSummary;

  constructor({ services, leadership, committed, snapshots }: ReadyParts) {
    this.#services = services;
    this.#open = services.open;
    this.#leadership = leadership;
    this.#committed = committed;
    this.#snapshots = snapshots;
    this.batcher = new Batcher(this.#open, services.peers, services.scheduler, message => {
      this.#send([message]);
      services.peers.flush();
    });
    this.#outline = new LogSummary(services.status, Cell.logSummary);
    publishLog(this.#outline, this.#open.log);
  }

  /** Processes as many Readys as one turn may. Returns the applied weight: WEIGHT_PER_TURN or more if the turn is full. */
  run(nowMs: number): number {
    const { scheduler, reads } = this.#services;
    const { raft } = this.#open;
    this.batcher.releaseAcks();
    let appliedWeight = 0;
    this.#committed.beginTurn();
    while (appliedWeight < WEIGHT_PER_TURN && raft.hasReady()) {
      const ready = raft.ready();
      raft.advance(ready, this.#process(ready, nowMs));
      appliedWeight += this.#committed.isTurnFull ? WEIGHT_PER_TURN : totalEntryBytes(ready.committedEntries);
      if (reads.applied(this.#open.state.store.appliedIndex)) scheduler.scheduleBackground();
    }
    return appliedWeight;
  }

  /** Returns the number of committed entries that it has applied. */
  #process(ready: Ready, nowMs: number): number {
    const { host, peers, proposals, reads, scheduler } = this.#services;
    const { raft } = this.#open;
    storeUncertainTerm(this.#open, host);
    if (ready.softState !== undefined) {
      scheduler.scheduleBackground();
      if (ready.softState.role !== Role.Leader) this.#snapshots.sender.abandon();
      this.#leadership.changed(ready.softState);
    }
    if (ready.entries.length > 0 && raft.isLeader) this.batcher.announce();
    if (ready.sendNow.length > 0) this.#send(ready.sendNow, ready);
    // Flushed first, so that the peers write to their disks at the same time as this member, and no held
    // acknowledgement waits for a second fsync. With nothing to write, the responses to clients go first.
    if (ready.entries.length > 0) peers.flush();
    for (const { context, index } of ready.readStates) reads.confirm(context, index);
    const isSlowWrite = ready.entries.length > 0 && this.#open.syncTimer.isSlow;
    const appliesFirst = (isSlowWrite || proposals.size > 0) && canApplyFirst(ready);
    let applied = appliesFirst ? this.#committed.apply(ready.committedEntries) : 0;
    if (appliesFirst || isSlowWrite) this.#respondBeforeWrite(isSlowWrite);
    if (ready.snapshot !== undefined) {
      this.#snapshots.install(ready.snapshot, ready.hardState);
      publishLog(this.#outline, this.#open.log);
    }
    this.#persist(ready, nowMs);
    if (!appliesFirst && ready.committedEntries.length > 0) applied = this.#committed.apply(ready.committedEntries);
    return applied;
  }

  /** Sends the responses so far. Reads and watch events may take milliseconds, so they precede only a slow fsync. */
  #respondBeforeWrite(isSlow: boolean): void {
    const { host, metrics, reads, watches } = this.#services;
    if (isSlow) reads.serveKeyReads(this.#open.state.store.appliedIndex);
    metrics.publish(this.#services);
    host.flush();
    metrics.published();
    if (!isSlow) return;
    watches.deliver();
    host.flush();
  }

  #persist(ready: Ready, nowMs: number): void {
    const { entries, hardState, mustSync } = ready;
    const { metrics } = this.#services;
    if (entries.length > 0) metrics.writing(entries);
    const isDeferred = this.batcher.tryDefer(ready, nowMs);
    if (!isDeferred) this.#open.log.append(entries, hardState, mustSync);
    if (entries.length > 0) {
      this.#outline.appended(entries, Date.now);
      metrics.written();
      this.batcher.appended(nowMs);
    }
    if (!isDeferred) this.#acknowledge(ready);
  }

  /** Sends the messages that depend on the write. */
  #acknowledge(ready: Ready): void {
    const { sendAfterPersist } = ready;
    this.batcher.flush();
    if (sendAfterPersist.length === 0 || this.batcher.tryHoldAcks(ready)) return;
    this.#send(sendAfterPersist);
    this.#services.peers.flush();
  }

  #send(messages: readonly Message[], ready?: Ready): void {
    for (let at = 0; at < messages.length; at += 1) {
      const message = messages[at] as Message;
      if (message.type === MessageType.Snap) this.#snapshots.send(message);
      else if (!this.batcher.standby.send(message, ready)) this.#open.raft.reportUnreachable(message.to);
    }
  }
}

/** Whether the committed entries are already in the log, so that their clients need not wait for the next fsync. */
function canApplyFirst({ entries, committedEntries }: Ready): boolean {
  if (entries.length === 0 || committedEntries.length === 0) return false;
  const firstIndex = (entries[0] as Entry).index;
  // A configuration change writes to the log, where the space for `entries` is already reserved.
  return committedEntries.every(({ index, type }) => index < firstIndex && type === EntryType.Normal);
}
