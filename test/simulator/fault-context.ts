/** The building blocks of faults: target selection, delayed recovery and badly timed requests. */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import type { Faults as LinkFault } from '../../src/transport/faults.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import type { EventCounts } from '../support/required-events.js';
import type { Caller } from './caller.js';
import type { EventName } from './events.js';
import type { Trigger } from './plan.js';
import { Probes } from './probes.js';
import type { Requests } from './requests.js';

export class FaultContext {
  readonly cluster: SimulatedCluster;
  readonly caller: Caller;
  readonly #requests: Requests;
  /** Random source of the latest fault. */
  prng = new Prng(0);
  /** Whether fault injection has stopped. */
  isOver = false;
  readonly events: EventCounts<EventName>;
  readonly probes: Probes;
  /** The member that the beginning fault must hit, because its trigger has happened there. */
  target: SimulatedMember | undefined;

  constructor(cluster: SimulatedCluster, caller: Caller, requests: Requests, events: EventCounts<EventName>) {
    this.cluster = cluster;
    this.caller = caller;
    this.#requests = requests;
    this.events = events;
    this.probes = new Probes(cluster, events);
  }

  pickMember(): SimulatedMember | undefined {
    if (this.target?.isUp) return this.target;
    const { up, leader } = this.cluster;
    // Faults of the leader find more bugs.
    if (leader !== undefined && this.prng.nextBelow(3) === 0) return leader;
    return up[this.prng.nextBelow(Math.max(1, up.length))];
  }

  later(delayMs: number, action: () => void): void {
    this.cluster.time.after(delayMs, () => {
      if (!this.isOver) action();
    });
  }

  /** Calls `action` when the event next happens, unless fault injection has stopped by then. */
  on(trigger: Trigger, action: (member: SimulatedMember) => void): void {
    this.probes.once(trigger, member => {
      if (!this.isOver) action(member);
    });
  }

  /** Does nothing once fault injection has stopped, which a fault that has waited for a response may find. */
  cutPowerAndRestart(member: SimulatedMember | undefined, forMs: number): void {
    if (member === undefined || this.isOver) return;
    this.cluster.cutPower(member);
    this.restart(member, forMs);
  }

  restart(member: SimulatedMember, timeoutMs: number): void {
    const { prng } = this;
    this.cluster.time.after(prng.nextBelow(timeoutMs + 1), () => {
      // Sometimes the power fails again during recovery.
      if (!this.isOver && !member.isUp && prng.nextBelow(4) === 0) member.disk.cutAfter(prng.nextBelow(20));
      this.cluster.start(member);
    });
  }

  /** Ends the faults of a member's disk, and starts the member. */
  heal(member: SimulatedMember): void {
    member.disk.heal();
    member.diskCallMs = 1;
    this.cluster.start(member);
  }

  links(forMs: number, faultsOf: (from: number, to: number) => Partial<LinkFault>): void {
    this.cluster.setLinkFaults(faultsOf);
    this.later(forMs, () => this.cluster.setLinkFaults(() => ({})));
  }

  isolate(member: SimulatedMember): void {
    this.cluster.setLinkFaults((from, to) => ({ cut: from === member.position || to === member.position }));
  }

  /** Sends `count` concurrent puts to a member without waiting for them. */
  write(member: SimulatedMember, count: number): void {
    for (let left = count; left > 0; left -= 1) this.put(member);
  }

  put(member: SimulatedMember, onResponse = (): void => {}): void {
    const { method, request } = this.#requests.put();
    this.caller.call(member, method, request, { onResponse });
  }

  read(member: SimulatedMember): void {
    const { method, request } = this.#requests.get();
    this.caller.call(member, method, request);
  }

  /** Calls `action` when a member other than `previous` leads. Gives up after 3 s. */
  onNewLeader(previous: SimulatedMember, action: (leader: SimulatedMember) => void, pollsLeft = 60): void {
    this.later(50, () => {
      const { leader } = this.cluster;
      if (leader !== undefined && leader !== previous) action(leader);
      else if (pollsLeft > 0) this.onNewLeader(previous, action, pollsLeft - 1);
    });
  }

  moveLeader(transferee: SimulatedMember | undefined): void {
    const { leader } = this.cluster;
    if (leader === undefined || transferee === undefined) return;
    this.caller.send(
      leader,
      Method.MoveLeader,
      encodeMessage('MoveLeaderRequest', { targetID: transferee.identity.id }),
    );
  }

  /** Returns a running member that is not the leader, if there is one. */
  pickFollower(): SimulatedMember | undefined {
    const { up, leader } = this.cluster;
    const followers = up.filter(member => member !== leader);
    return followers[this.prng.nextBelow(Math.max(1, followers.length))];
  }

  campaign(member: SimulatedMember): void {
    member.running?.campaign();
    this.cluster.ring(member);
  }
}
