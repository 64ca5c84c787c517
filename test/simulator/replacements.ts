/**
 * Replaces members by new ones with empty disks, either at random or because a disk lost synced data. A member with
 * such a disk must not rejoin: it could contradict votes and acknowledgments that it has forgotten. Also adds
 * learners, and promotes them.
 */
import type { SimulatedMember } from '../../src/simulator/member.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import type { FaultContext } from './fault-context.js';

/** A configuration change that is lost in transit never gets a response. */
const TIMEOUT_MS = 3_000;

export class Replacements {
  readonly #context: FaultContext;
  /** Members whose disk lost synced data, and members that are being replaced. */
  readonly #leaving = new Set<SimulatedMember>();
  readonly #begun = new Set<SimulatedMember>();
  #joining = 0;

  constructor(context: FaultContext) {
    this.#context = context;
  }

  /** Whether no replacement is pending or in progress. */
  get areDone(): boolean {
    return this.#joining === 0 && [...this.#leaving].every(({ isRemoved }) => isRemoved);
  }

  /** Whether any one member may lose its data: the others are a quorum, and all are up with complete logs. */
  get mayLoseMember(): boolean {
    const { present } = this.#context.cluster;
    return this.areDone && present.length >= 3 && present.every(({ running }) => running?.uncertain === false);
  }

  /** Marks a member whose disk is unreliable. It must eventually be replaced. */
  markUnreliable(member: SimulatedMember): void {
    this.#leaving.add(member);
    this.#allowTornWrites(false);
  }

  replace(old: SimulatedMember): void {
    if (this.#begun.has(old)) return;
    this.#leaving.add(old);
    this.#begun.add(old);
    this.#remove(old);
  }

  /** Adds a learner, and promotes it once it has caught up. */
  addLearner(): void {
    this.#beginAddition(true);
  }

  /** Starts all pending replacements. */
  finish(): void {
    for (const member of this.#leaving) {
      if (this.#begun.has(member)) continue;
      this.#context.cluster.kill(member);
      this.replace(member);
    }
  }

  /**
   * A member with a torn log only helps to elect a leader if all members vote. Torn writes are therefore off while a
   * voter cannot be started: together, these two faults need an operator.
   */
  #allowTornWrites(isAllowed: boolean): void {
    for (const { disk } of this.#context.cluster.members) disk.mayTear = isAllowed;
  }

  #remove(old: SimulatedMember): void {
    const { cluster, caller } = this.#context;
    const target = cluster.leader ?? cluster.up[0];
    const retry = (): void => void cluster.time.after(500, () => this.#remove(old));
    if (target === undefined) {
      retry();
      return;
    }
    // As in the host, the member runs until another one has applied its removal. That one may need its vote until then.
    const check = (): void => {
      if (cluster.up.some(other => other !== old && other.running?.state.members.isRemoved(old.identity.id))) {
        cluster.leave(old);
        // After a second voter is added, there is no quorum to tell whether a call without a response has added it.
        this.#beginAddition(cluster.present.length === 1);
      } else retry();
    };
    const onError = (code: number): void => {
      cluster.log(`${old.identity.name} could not be removed: error ${code}`);
      check();
    };
    const request = encodeMessage('MemberRemoveRequest', { ID: old.identity.id });
    caller.send(target, Method.MemberRemove, request, { onResponse: check, onError, timeoutMs: TIMEOUT_MS });
  }

  #beginAddition(isLearner: boolean): void {
    this.#joining += 1;
    this.#allowTornWrites(false);
    this.#add(`m${this.#context.cluster.members.length + 1}`, isLearner);
  }

  #endAddition(): void {
    this.#joining -= 1;
    this.#allowTornWrites(this.areDone);
  }

  /** Promotes a learner through any member, which forwards the request to the leader. */
  #promote(id: bigint): void {
    const { cluster, caller, events } = this.#context;
    const member = this.#context.pickMember();
    const retry = (): void => void cluster.time.after(500, () => this.#promote(id));
    const onResponse = (): void => {
      events.count('learners promoted');
      this.#endAddition();
    };
    const onError = (code: number): void => (code === EtcdErrorCode.MemberNotLearner ? onResponse() : retry());
    const request = encodeMessage('MemberPromoteRequest', { ID: id });
    if (member === undefined) retry();
    else caller.send(member, Method.MemberPromote, request, { onResponse, onError, timeoutMs: TIMEOUT_MS });
  }

  /** Adds a member. If the outcome is unknown, the member list shows whether it was added. */
  #add(name: string, isLearner: boolean): void {
    const { cluster, caller } = this.#context;
    const peerUrls = [`http://${name}:2380`];
    const { leader } = cluster;
    const retry = (): void => void cluster.time.after(500, () => this.#add(name, isLearner));
    if (leader === undefined) {
      retry();
      return;
    }
    const join = (id: bigint): void => {
      cluster.start(cluster.join({ id, name, peerUrls, clientUrls: [] }));
      if (isLearner) {
        this.#context.events.count('learners added');
        this.#promote(id);
      } else this.#endAddition();
    };
    const onResponse = (reply: Uint8Array): void =>
      join((decodeMessage('MemberAddResponse', reply).member as Message).ID as bigint);
    const listed = (reply: Uint8Array): void => {
      const members = decodeMessage('MemberListResponse', reply).members as Message[];
      const found = members.find(({ peerURLs }) => (peerURLs as string[])[0] === peerUrls[0]);
      if (found === undefined) retry();
      else join(found.ID as bigint);
    };
    const onError = (): void => {
      const list = encodeMessage('MemberListRequest', { linearizable: true });
      caller.send(leader, Method.MemberList, list, { onResponse: listed, onError: retry, timeoutMs: TIMEOUT_MS });
    };
    caller.send(leader, Method.MemberAdd, encodeMessage('MemberAddRequest', { peerURLs: peerUrls, isLearner }), {
      onResponse,
      onError,
      timeoutMs: TIMEOUT_MS,
    });
  }
}
