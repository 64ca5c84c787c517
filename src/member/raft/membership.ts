/**
 * Configuration changes in a running member: validating proposals, applying changes, and leaving a joint configuration.
 *
 * At most one change is unapplied at a time (I11): a leader accepts a change only when everything up to
 * pendingConfIndex is applied, including the first entry of its own term (I12). The leader therefore validates against
 * the configuration that the change will be applied to, so applying cannot fail on any member. As in etcd, a rejected
 * change is replaced by an empty entry, and its proposer times out.
 */
import { assert } from '../../base/assert.js';
import { applyChange } from './conf-change.js';
import { decodeConfChange } from './conf-change-codec.js';
import { NO_DATA, type RaftCore } from './core.js';
import { confirmReads } from './reads.js';
import { appendAsLeader, maybeCommit } from './replication.js';
import { abortTransfer, transferIfNotVoter } from './transfer.js';
import { type ConfChange, type ConfState, EntryType, NO_MEMBER, type Proposal, Role } from './types.js';

/** Appends proposals to the leader's log, replacing invalid conf changes by empty entries. Returns false if dropped. */
export function proposeAsLeader(core: RaftCore, proposals: readonly Proposal[]): boolean {
  const isMember = core.tracker.get(core.id) !== undefined;
  if (!isMember || core.leadTransferee !== NO_MEMBER) return false;
  let confChanges = false;
  for (let i = 0; i < proposals.length; i++) if (proposals[i]!.type !== EntryType.Normal) confChanges = true;
  if (!confChanges) return appendAsLeader(core, proposals);
  const first = core.log.lastIndex() + 1;
  let pendingConfIndex = core.pendingConfIndex;
  const admitted = proposals.map((proposal, i) => {
    if (proposal.type === EntryType.Normal) return proposal;
    if (!isAdmissible(core, proposal, pendingConfIndex)) return EMPTY_PROPOSAL;
    pendingConfIndex = first + i;
    return proposal;
  });
  if (!appendAsLeader(core, admitted)) return false;
  core.pendingConfIndex = pendingConfIndex;
  return true;
}

/** Applies a conf change and returns the new configuration. */
export function applyConfChange(core: RaftCore, change: ConfChange): ConfState {
  const result = applyChange(core.tracker.config, change);
  assert(result.ok, 'I11: an applied conf change must be valid', {
    reason: result.ok ? '' : result.reason,
  });
  core.tracker.switchTo(result.config, core.log.lastIndex());
  if (core.role === Role.Leader) onLeaderConfigChange(core);
  return result.config;
}

/** Proposes to leave a joint configuration once it is applied. Advancing pendingConfIndex prevents a repeat (R29). */
export function maybeLeaveJoint(core: RaftCore): void {
  if (!core.tracker.config.autoLeave || core.role !== Role.Leader) return;
  if (core.log.applied < core.pendingConfIndex || core.leadTransferee !== NO_MEMBER) return;
  const appended = appendAsLeader(core, [{ type: EntryType.ConfChangeV2, data: NO_DATA }]);
  assert(appended, 'I21: an empty entry must always be accepted');
  core.pendingConfIndex = core.log.lastIndex();
}

/** Returns whether a committed conf change is unapplied. If so, the configuration for a campaign is unknown (I13). */
export function hasUnappliedConfChange(core: RaftCore): boolean {
  const { log } = core;
  if (log.pendingSnapshot() !== undefined) return true;
  core.confScanIndex = Math.max(core.confScanIndex, log.applied);
  while (core.confScanIndex < log.committed) {
    const entries = log.entries(core.confScanIndex + 1, log.committed + 1, SCAN_BYTES_MAX);
    const confChangeAt = entries.findIndex(({ type }) => type !== EntryType.Normal);
    core.confScanIndex += confChangeAt === -1 ? entries.length : confChangeAt;
    if (confChangeAt !== -1) return true;
  }
  return false;
}

const EMPTY_PROPOSAL: Proposal = { type: EntryType.Normal, data: NO_DATA };
const SCAN_BYTES_MAX = 1 << 20;

function isAdmissible(core: RaftCore, proposal: Proposal, pendingConfIndex: number): boolean {
  if (pendingConfIndex > core.log.applied) return false;
  const decoded = decodeConfChange(proposal);
  return decoded !== undefined && applyChange(core.tracker.config, decoded.change).ok;
}

/** Reacts to a new configuration: quorums may be smaller, new members need entries, and the transferee may be gone. */
function onLeaderConfigChange(core: RaftCore): void {
  maybeCommit(core);
  confirmReads(core);
  core.replicationDue = true;
  if (core.leadTransferee !== NO_MEMBER && !core.tracker.isVoter(core.leadTransferee)) abortTransfer(core);
  transferIfNotVoter(core);
}
