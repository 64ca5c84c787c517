/**
 * Members that are taken out, and others that come with an empty disk in their place: at will, or because a disk has lost
 * what it had said was safe. Such a member may not come back: it might break promises that it does not remember.
 */
import type { SimulatedMember } from '../../src/simulator/member.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import type { Trouble } from './trouble.js';

/** A change that was lost on its way is never answered. */
const withinMs = 3_000;

export class Replacements {
  readonly #trouble: Trouble;
  /** Those whose disk broke its word, and all that are being replaced. */
  readonly #leaving = new Set<SimulatedMember>();
  readonly #begun = new Set<SimulatedMember>();
  #joining = 0;

  constructor(trouble: Trouble) {
    this.#trouble = trouble;
  }

  /** Nobody is being replaced or has to be. */
  get areDone(): boolean {
    return this.#joining === 0 && [...this.#leaving].every(({ isRemoved }) => isRemoved);
  }

  /** Whether any one member may lose its data: all members are up, and none may lack what it has acknowledged. */
  get mayLoseMember(): boolean {
    return this.areDone && this.#trouble.cluster.present.every(({ running }) => running?.uncertain === false);
  }

  /** Its disk is not to be trusted any more: it must be replaced, sooner or later. */
  distrust(member: SimulatedMember): void {
    this.#leaving.add(member);
    this.#allowTornWrites(false);
  }

  replace(old: SimulatedMember): void {
    if (this.#begun.has(old)) return;
    this.#leaving.add(old);
    this.#begun.add(old);
    this.#remove(old);
  }

  /** All that must leave and have not begun to. */
  finish(): void {
    for (const member of this.#leaving) {
      if (this.#begun.has(member)) continue;
      this.#trouble.cluster.kill(member);
      this.replace(member);
    }
  }

  /**
   * A member with a torn log only helps to elect a leader if all members vote. Torn writes are therefore off while a
   * voter cannot be started: together, these two faults need an operator.
   */
  #allowTornWrites(isAllowed: boolean): void {
    for (const { disk } of this.#trouble.cluster.members) disk.mayTear = isAllowed;
  }

  #remove(old: SimulatedMember): void {
    const { cluster, caller } = this.#trouble;
    const asked = cluster.leader ?? cluster.up[0];
    const again = (): void => void cluster.time.after(500, () => this.#remove(old));
    if (asked === undefined) {
      again();
      return;
    }
    const removed = (): void => {
      this.#joining += 1;
      this.#allowTornWrites(false);
      cluster.leave(old);
      this.#add(`m${cluster.members.length + 1}`);
    };
    const refused = (code: number): void => {
      cluster.tell(`${old.identity.name} is not removed: ${code}`);
      if (code === EtcdErrorCode.MemberNotFound) removed();
      else again();
    };
    const request = encodeMessage('MemberRemoveRequest', { ID: old.identity.id });
    caller.ask(asked, Method.MemberRemove, request, { answered: removed, refused, withinMs });
  }

  /** An unknown outcome: the list says whether it is there. */
  #add(name: string): void {
    const { cluster, caller } = this.#trouble;
    const peerUrls = [`http://${name}:2380`];
    const { leader } = cluster;
    const again = (): void => void cluster.time.after(500, () => this.#add(name));
    if (leader === undefined) {
      again();
      return;
    }
    const join = (id: bigint): void => {
      this.#joining -= 1;
      cluster.start(cluster.join({ id, name, peerUrls, clientUrls: [] }));
      this.#allowTornWrites(this.areDone);
    };
    const answered = (reply: Uint8Array): void =>
      join((decodeMessage('MemberAddResponse', reply).member as Message).ID as bigint);
    const listed = (reply: Uint8Array): void => {
      const members = decodeMessage('MemberListResponse', reply).members as Message[];
      const found = members.find(({ peerURLs }) => (peerURLs as string[])[0] === peerUrls[0]);
      if (found === undefined) again();
      else join(found.ID as bigint);
    };
    const refused = (): void => {
      const list = encodeMessage('MemberListRequest', { linearizable: true });
      caller.ask(leader, Method.MemberList, list, { answered: listed, refused: again, withinMs });
    };
    caller.ask(leader, Method.MemberAdd, encodeMessage('MemberAddRequest', { peerURLs: peerUrls }), {
      answered,
      refused,
      withinMs,
    });
  }
}
