/**
 * The first log entries of a new cluster. Every initial member writes the same bytes independently.
 *
 *   index 1 … N   term 1   ConfChange { id 0, AddNode, node id, context: the member's JSON }   ascending by member id
 *   hard state: term 1, vote none, commit N
 *
 * Raft starts with the N voters. The entries are also applied like any other and fill the member table.
 */
import { assert } from '../../base/assert.js';
import { compareIds } from '../../wire/ids.js';
import { encode } from '../../wire/schema.js';
import { ConfChangeType, type ConfState, type Entry, EntryType, type HardState, NO_MEMBER } from '../raft/types.js';
import { encodeMemberRecord } from './member-record.js';

interface BootstrapMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface BootstrapLog {
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  readonly confState: ConfState;
}

const FIRST_TERM = 1;

/** Builds the initial log. Every member must pass the same initial members, in any order. */
export function bootstrapLog(initialMembers: readonly BootstrapMember[]): BootstrapLog {
  assert(initialMembers.length > 0, 'a cluster needs at least one initial member');
  const ascending = [...initialMembers].sort((left, right) => compareIds(left.id, right.id));
  const entries = ascending.map((member, i): Entry => {
    assert(member.id !== NO_MEMBER && member.id !== ascending[i - 1]?.id, 'initial ids must be distinct and not 0');
    return { type: EntryType.ConfChange, term: FIRST_TERM, index: i + 1, data: encodeAddNode(member) };
  });
  return {
    entries,
    hardState: { term: FIRST_TERM, vote: NO_MEMBER, commit: entries.length },
    confState: {
      voters: ascending.map(member => member.id),
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    },
  };
}

function encodeAddNode(member: BootstrapMember): Uint8Array {
  return encode('raftpb.ConfChange', {
    id: 0,
    type: ConfChangeType.AddNode,
    node_id: member.id,
    context: encodeMemberRecord({ ...member, clientUrls: [], isLearner: false }),
  });
}
