/**
 * Replaces members by new ones with empty disks, either at random or because a disk lost synced data. A member with
 * such a disk must not rejoin: it could contradict votes and acknowledgments that it has forgotten.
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

  /** Whether any one member may lose its data: all members are up, and none may lack what it has acknowledged. */
  get mayLoseMember(): boolean {
    return this.areDone && this.#context.cluster.present.every(({ running }) => running?.uncertain === false);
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
    const removed = (): void => {
      this.#joining += 1;
      this.#allowTornWrites(false);
      cluster.leave(old);
      this.#add(`m${cluster.members.length + 1}`);
    };
    const onError = (code: number): void => {
      cluster.log(`${old.identity.name} could not be removed: error ${code}`);
      if (code === EtcdErrorCode.MemberNotFound) removed();
      else retry();
    };
    const request = encodeMessage('MemberRemoveRequest', { ID: old.identity.id });
    caller.send(target, Method.MemberRemove, request, { onResponse: removed, onError, timeoutMs: TIMEOUT_MS });
  }

  /** Adds a member. If the outcome is unknown, the member list shows whether it was added. */
  #add(name: string): void {
    const { cluster, caller } = this.#context;
    const peerUrls = [`http://${name}:2380`];
    const { leader } = cluster;
    const retry = (): void => void cluster.time.after(500, () => this.#add(name));
    if (leader === undefined) {
      retry();
      return;
    }
    const join = (id: bigint): void => {
      this.#joining -= 1;
      cluster.start(cluster.join({ id, name, peerUrls, clientUrls: [] }));
      this.#allowTornWrites(this.areDone);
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
    caller.send(leader, Method.MemberAdd, encodeMessage('MemberAddRequest', { peerURLs: peerUrls }), {
      onResponse,
      onError,
      timeoutMs: TIMEOUT_MS,
    });
  }
}
