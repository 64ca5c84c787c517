/** Creates the members of a new cluster: every log starts with N committed conf changes at term 1. */

import { EMPTY_CONF_STATE } from '../../../../src/member/raft/conf-change.js';
import { encodeConfChange } from '../../../../src/member/raft/conf-change-codec.js';
import {
  ConfChangeType,
  type ConfState,
  type Entry,
  EntryType,
  type MemberId,
  NO_MEMBER,
} from '../../../../src/member/raft/types.js';
import { digest, type MachineState, type MemberEvents, type MemberSettings, TestMember } from './test-member.js';

export interface MemberConfig {
  readonly settings: MemberSettings;
  readonly events: MemberEvents;
}

/** Returns the entries of a new cluster's log. */
export function bootstrapEntries(voters: readonly MemberId[]): Entry[] {
  return voters.map((nodeId, i) => ({
    type: EntryType.ConfChange,
    term: 1,
    index: i + 1,
    data: encodeConfChange({ id: 0n, type: ConfChangeType.AddNode, nodeId, context: new Uint8Array(0) }),
  }));
}

/** Creates a member of a new cluster that has applied nothing. */
export function bootstrap(id: MemberId, voters: readonly MemberId[], plan: MemberConfig): TestMember {
  const confState: ConfState = { ...EMPTY_CONF_STATE, voters };
  const state: MachineState = { index: 0, digest: 0, confState };
  return new TestMember(id, plan.settings, plan.events, state, log => {
    const entries = bootstrapEntries(voters);
    log.bootstrap(entries, { term: 1, vote: NO_MEMBER, commit: entries.length }, confState);
  });
}

/** Creates a member that has applied its bootstrap entries. `learners` are in the configuration without log entries. */
export function bootstrapApplied(
  id: MemberId,
  voters: readonly MemberId[],
  learners: readonly MemberId[],
  plan: MemberConfig,
): TestMember {
  const confState: ConfState = { ...EMPTY_CONF_STATE, voters, learners };
  const entries = bootstrapEntries(voters);
  const state: MachineState = { index: entries.length, digest: entries.reduce(digest, 0), confState };
  return new TestMember(id, plan.settings, plan.events, state, log => {
    log.bootstrap(entries, { term: 1, vote: NO_MEMBER, commit: entries.length }, confState);
  });
}

/** Creates an empty member that joins an existing cluster. */
export function joining(id: MemberId, plan: MemberConfig): TestMember {
  return new TestMember(id, plan.settings, plan.events, { index: 0, digest: 0, confState: EMPTY_CONF_STATE }, () => {});
}
