/**
 * Linearizable reads without log entries (ReadIndex, thesis §6.4): the leader records its commit index, confirms its
 * leadership with a quorum, and returns the index. The reader applies up to that index and reads its own state.
 */
import { assert } from '../../base/assert.js';
import type { RaftCore } from './core.js';
import { type MemberId, MessageType } from './types.js';

/**
 * Maximum number of pending reads on a leader. Members send one request per batch of client reads, so it is generous.
 */
export const READS_WAITING_MAX = 10_000;

/** Queues a read on the leader. Returns false if too many are pending. */
export function acceptRead(core: RaftCore, from: MemberId, context: number): boolean {
  if (core.reads.count + core.pendingReads.length >= READS_WAITING_MAX) return false;
  // Before the first commit of its term a leader does not know what is committed (I16, Redis-Raft's stale reads).
  if (core.log.committed < core.termStartIndex) core.pendingReads.push({ from, context });
  else registerRead(core, from, context);
  return true;
}

/** Starts confirming the reads that were waiting for the first commit of the term. */
export function releasePendingReads(core: RaftCore): void {
  if (core.pendingReads.length === 0) return;
  const pending = core.pendingReads;
  core.pendingReads = [];
  for (const read of pending) registerRead(core, read.from, read.context);
}

/** Responds to all reads whose position a quorum has echoed. The leader counts as having echoed every position. */
export function confirmReads(core: RaftCore): void {
  if (core.reads.count === 0) return;
  const self = core.tracker.get(core.id);
  if (self !== undefined) self.readPosition = Number.MAX_SAFE_INTEGER;
  const position = Math.min(core.tracker.echoedPosition(), core.reads.newestPosition());
  for (const read of core.reads.confirm(position)) respond(core, read.from, read.context, read.index);
}

function registerRead(core: RaftCore, from: MemberId, context: number): void {
  core.reads.add(from, context, core.log.committed);
  core.heartbeatDue = true;
  const { voters } = core.tracker;
  if (voters.length === 1 && voters[0]!.id === core.id) confirmReads(core);
}

function respond(core: RaftCore, from: MemberId, context: number, index: number): void {
  assert(core.log.committed >= core.termStartIndex, 'I16: reads require a commit in the current term');
  if (from === core.id) {
    core.readStates.push({ index, context });
    return;
  }
  const message = core.draft(MessageType.ReadIndexResp, from);
  message.index = index;
  message.context = context;
  core.outbox.put(message);
}
