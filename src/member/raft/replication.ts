/**
 * The leader's side of replication: appending, sending, counting acks.
 *
 * Stepping a message sends nothing: it only marks what is due, and the flush functions send that once per batch. A
 * thousand proposals and a dozen acks that arrive together therefore cost one MsgApp per follower, which carries both
 * the entries and the commit index.
 */
import { assert } from '../../base/assert.js';
import type { RaftCore } from './core.js';
import { type Progress, ProgressState } from './progress.js';
import { NO_ENTRIES } from './raft-log.js';
import { confirmReads, releasePendingReads } from './reads.js';
import { transferWhenCaughtUp } from './transfer.js';
import {
  type Entry,
  entryOf,
  type Message,
  MessageType,
  type Proposal,
  type SnapshotMetadata,
  totalEntryBytes,
} from './types.js';

/**
 * Appends to the leader's own log. Returns false if the disk is full or the uncommitted entries would exceed their size
 * limit. A proposal of any size is accepted while nothing is uncommitted; otherwise a large one could never proceed.
 * Entries without data (a new leader's no-op, leaving a joint configuration) are always accepted.
 */
export function appendAsLeader(core: RaftCore, proposals: readonly Proposal[]): boolean {
  let bytes = 0;
  for (let i = 0; i < proposals.length; i++) bytes += proposals[i]!.data.length;
  const total = core.uncommittedBytes + bytes;
  if (core.uncommittedBytes > 0 && bytes > 0 && total > core.options.uncommittedBytesMax) return false;
  if (core.log.countAppendable(proposals) < proposals.length) return false;
  core.uncommittedBytes = total;
  const first = core.log.lastIndex() + 1;
  const entries = new Array<Entry>(proposals.length);
  for (let i = 0; i < proposals.length; i++) {
    entries[i] = entryOf(proposals[i]!, core.term, first + i);
  }
  core.log.append(entries);
  core.replicationDue = true;
  return true;
}

/** Subtracts the applied entries of the leader's own term from the uncommitted size (I21). */
export function reduceUncommittedBytes(core: RaftCore, applied: readonly Entry[]): void {
  let bytes = 0;
  for (let i = 0; i < applied.length; i++) {
    const entry = applied[i]!;
    if (entry.term === core.term) bytes += entry.data.length;
  }
  assert(bytes <= core.uncommittedBytes, 'I21: uncommittedBytes underflow', { bytes, counted: core.uncommittedBytes });
  core.uncommittedBytes -= bytes;
}

/** Commits the index that a quorum has on disk, if it is of this term (§5.4.2, I7). Returns whether commit advanced. */
export function maybeCommit(core: RaftCore): boolean {
  const index = core.tracker.durableIndex();
  if (index < core.termStartIndex || !core.log.commitTo(index)) return false;
  core.replicationDue = true;
  releasePendingReads(core);
  return true;
}

/** Sends the MsgApps that became due during this batch. */
export function flushReplication(core: RaftCore): void {
  if (!core.replicationDue) return;
  core.replicationDue = false;
  for (const progress of core.tracker.members) {
    if (progress.id === core.id) continue;
    const commitAdvanced = progress.state === ProgressState.Replicate && progress.canBumpCommit(core.log.committed);
    const sendIfEmpty = progress.appendDue || commitAdvanced;
    progress.appendDue = false;
    let sent = maybeSendAppend(core, progress, sendIfEmpty);
    while (sent) sent = maybeSendAppend(core, progress, false);
  }
}

/**
 * Sends heartbeats to all members, with the position of the newest pending read. If one is lost, the next heartbeat
 * repeats the position.
 */
export function flushHeartbeats(core: RaftCore): void {
  if (!core.heartbeatDue) return;
  core.heartbeatDue = false;
  const context = core.reads.newestPosition();
  for (const progress of core.tracker.members) {
    if (progress.id === core.id) continue;
    const message = core.draft(MessageType.Heartbeat, progress.id);
    // The follower checks that it still has the last entry that it acknowledged (uncertain-log.ts).
    const matchTerm = core.log.term(progress.match);
    message.index = progress.match;
    message.logTerm = matchTerm ?? 0;
    // Never beyond that entry, because the rest of the follower's log may differ.
    message.commit = matchTerm === undefined ? 0 : Math.min(progress.match, core.log.committed);
    message.context = context;
    core.outbox.put(message);
    progress.sentCommitUpTo(message.commit);
  }
}

export function handleAppendResponse(core: RaftCore, progress: Progress, message: Message): void {
  progress.recentActive = true;
  if (message.reject) handleRejection(core, progress, message);
  else handleAcceptance(core, progress, message.index);
}

export function handleHeartbeatResponse(core: RaftCore, progress: Progress, message: Message): void {
  progress.recentActive = true;
  progress.paused = false;
  // The member is alive. If it may lack entries, send a MsgApp: earlier ones or their responses may have been lost, or
  // the inflights may be stuck.
  if (progress.match < core.log.lastIndex() || progress.state === ProgressState.Probe) {
    progress.appendDue = true;
    core.replicationDue = true;
  }
  // The transferee has not campaigned yet. MsgTimeoutNow was lost, or arrived before a conf change was applied.
  if (core.leadTransferee === progress.id) transferWhenCaughtUp(core, progress);
  assert(message.context <= core.reads.lastPosition, 'I16: echoed read position was never assigned', {
    position: message.context,
  });
  if (message.context > progress.readPosition) {
    progress.readPosition = message.context;
    confirmReads(core);
  }
}

/** Handles lost messages to a member: stops pipelining and probes for its position. */
export function handleUnreachable(progress: Progress): void {
  if (progress.state === ProgressState.Replicate) progress.becomeProbe();
}

/** Handles the outcome of a snapshot. Either way the leader probes next, once the member responds again. */
export function handleSnapshotReport(progress: Progress, ok: boolean): void {
  if (progress.state !== ProgressState.Snapshot) return;
  if (!ok) {
    progress.abortSnapshot();
    return;
  }
  progress.becomeProbe();
  progress.paused = true;
}

function handleAcceptance(core: RaftCore, progress: Progress, index: number): void {
  const { log } = core;
  assert(index <= log.lastIndex(), "I4: ack is beyond the leader's log", { id: progress.id, index });
  const advanced = progress.maybeUpdate(index);
  const probeMatched = progress.state === ProgressState.Probe && progress.match === index;
  if (!advanced && !probeMatched) return;
  core.tracker.recordMatch(progress);
  if (progress.state === ProgressState.Probe) {
    progress.becomeReplicate();
  } else if (progress.state === ProgressState.Replicate) {
    progress.inflights.freeUpTo(index);
    progress.paused = progress.inflights.full;
  } else if (progress.match + 1 >= log.firstIndex()) {
    // I18: the follower's log continues from whatever snapshot it has.
    progress.becomeReplicate();
  }
  core.replicationDue = true;
  maybeCommit(core);
  if (core.leadTransferee === progress.id) transferWhenCaughtUp(core, progress);
}

function handleRejection(core: RaftCore, progress: Progress, message: Message): void {
  // Skip our entries with a term above the follower's term at its hint: they cannot match (§5.3, one term per round
  // trip).
  let hint = message.rejectHint;
  if (message.logTerm > 0) hint = core.log.findConflictByTerm(hint, message.logTerm).index;
  if (!progress.maybeDecrease(message.index, hint)) return;
  if (progress.state === ProgressState.Replicate) progress.becomeProbe();
  progress.appendDue = true;
  core.replicationDue = true;
}

/** Sends one MsgApp, or a snapshot if the needed entries are compacted (I19). Returns false if nothing was sent. */
function maybeSendAppend(core: RaftCore, progress: Progress, sendIfEmpty: boolean): boolean {
  if (progress.state === ProgressState.Snapshot) return false;
  const { log } = core;
  const last = log.lastIndex();
  const replicating = progress.state === ProgressState.Replicate;
  // Full inflights block entries, but not an empty MsgApp, which probes the follower and carries the commit index.
  if (progress.paused && !(replicating && sendIfEmpty)) return false;
  const hasEntries = progress.next <= last && !(replicating && progress.inflights.full);
  if (!hasEntries && !sendIfEmpty) return false;
  const prevIndex = progress.next - 1;
  const prevTerm = log.term(prevIndex);
  if (prevTerm === undefined) return maybeSendSnapshot(core, progress);
  // A probe may be repeated many times, so it omits an entry that exceeds the message size limit.
  const { messageBytesMax } = core.options;
  const entries = hasEntries ? log.entries(progress.next, last + 1, messageBytesMax, replicating ? 1 : 0) : NO_ENTRIES;
  const message = core.draft(MessageType.App, progress.id);
  message.index = prevIndex;
  message.logTerm = prevTerm;
  message.entries = entries;
  message.commit = log.committed;
  core.outbox.put(message);
  progress.sentEntries(entries.length, totalEntryBytes(entries));
  if (!replicating && hasEntries) progress.paused = true;
  progress.sentCommitUpTo(log.committed);
  return true;
}

function maybeSendSnapshot(core: RaftCore, progress: Progress): boolean {
  if (!progress.recentActive) return false;
  const snapshot: SnapshotMetadata = core.log.storage.snapshotMetadata();
  assert(snapshot.index >= core.log.firstIndex() - 1, 'I19: snapshot must leave no gap before the log', {
    snapshot: snapshot.index,
    first: core.log.firstIndex(),
  });
  progress.becomeSnapshot(snapshot.index);
  const message = core.draft(MessageType.Snap, progress.id);
  message.snapshot = snapshot;
  core.outbox.put(message);
  return true;
}

/** Acknowledges the leader's own persisted log, which counts like the acknowledgment of any other member (I6). */
export function ackOwnLog(core: RaftCore): void {
  const self = core.tracker.get(core.id);
  if (self?.maybeUpdate(core.log.stableIndex())) maybeCommit(core);
}
