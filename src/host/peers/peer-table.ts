/**
 * The members of the cluster as the peer port needs them. The description keeps them, because a member must reach its
 * peers before it has applied its log, and a member that joins has no log yet.
 */
import { isDeepStrictEqual } from 'node:util';
import { idToHex } from '../../wire/ids.js';
import type { MemberTable as AppliedTable, MembershipManager } from '../cluster/membership.js';
import { currentMembers, type DescribedMember, originOf } from '../data/description.js';
import type { Description } from './identity.js';
import type { MemberTable } from './port/types.js';

/** Returns all members of a description, including those that were added and have never started. */
export function listedMembers(description: Description): readonly DescribedMember[] {
  return description.peers ?? currentMembers(description);
}

export class PeerTable {
  readonly #membership: MembershipManager;
  readonly #self: Pick<DescribedMember, 'id' | 'name'>;
  #members: MemberTable['members'];
  #removed: readonly string[];
  #index: number;

  constructor(membership: MembershipManager, self: Pick<DescribedMember, 'id' | 'name'>) {
    const { description } = membership;
    this.#membership = membership;
    this.#self = self;
    this.#members = listedMembers(description).map(member => ({ ...member, isStarted: false }));
    this.#removed = description.removed ?? [];
    this.#index = description.membersIndex ?? 0;
  }

  get current(): MemberTable {
    const { description } = this.#membership;
    const { clusterId } = description;
    const origin = originOf(description);
    return { clusterId, membersIndex: this.#index, members: this.#members, removed: this.#removed, origin };
  }

  /** The members other than the local one. */
  get others(): MemberTable['members'] {
    return this.#members.filter(({ id }) => id !== this.#self.id);
  }

  /** Takes the table of the local member. */
  update({ index, members, removedIds }: AppliedTable): void {
    this.#index = index;
    this.#removed = removedIds.map(idToHex);
    const firstNames = new Map([...this.#members, this.#self].map(({ id, name }) => [id, name]));
    this.#members = members.map(({ id, name, peerUrls, clientUrls }) => ({
      id: idToHex(id),
      name: firstNames.get(idToHex(id)) || name,
      peerUrls,
      isStarted: clientUrls.length > 0,
    }));
  }

  /** Writes the table to the description if it has changed. Throws the system error. */
  record(): void {
    const { description } = this.#membership;
    const peers = this.#members.map(({ id, name, peerUrls }) => ({ id, name, peerUrls }));
    const isSame = isDeepStrictEqual(new Set(peers), new Set(listedMembers(description)));
    if (isSame && this.#removed.length === (description.removed?.length ?? 0)) return;
    const changes = { standsFor: this.#self.name, peers, removed: this.#removed, membersIndex: this.#index };
    this.#membership.record({ ...description, ...changes });
  }
}
