/** What all faults are made of: whom they hit, what heals later, and writes that come at the wrong moment. */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import type { Faults as LinkFault } from '../../src/transport/faults.js';
import type { Caller } from './caller.js';
import type { Requests } from './requests.js';

/** What `--figures` counts besides faults. A fault may have no effect; these events have happened. */
export const EVENTS = [
  'index images written',
  'index images reopened',
  'checkpoints taken',
  'checkpoints at the revision of another',
  'checkpoints restored',
  'checkpoints released',
  'clock jumps',
  'pages with missing entries',
  'unreadable pages',
  'lost commits',
  'last records with a flipped bit',
  'last records with damaged bytes',
  'starts with an uncertain log',
  'starts refused after damage',
] as const;
export type EventName = (typeof EVENTS)[number];

export class Trouble {
  readonly cluster: SimulatedCluster;
  readonly caller: Caller;
  readonly #requests: Requests;
  /** The latest fault's. */
  prng = new Prng(0);
  /** Nothing happens any more. */
  isOver = false;
  readonly events: Partial<Record<EventName, number>> = {};

  constructor(cluster: SimulatedCluster, caller: Caller, requests: Requests) {
    this.cluster = cluster;
    this.caller = caller;
    this.#requests = requests;
  }

  count(event: EventName, times = 1): void {
    this.events[event] = (this.events[event] ?? 0) + times;
  }

  some(): SimulatedMember | undefined {
    const { up, leader } = this.cluster;
    // Leaders are worth more trouble.
    if (leader !== undefined && this.prng.nextBelow(3) === 0) return leader;
    return up[this.prng.nextBelow(Math.max(1, up.length))];
  }

  later(delayMs: number, action: () => void): void {
    this.cluster.time.after(delayMs, () => {
      if (!this.isOver) action();
    });
  }

  lose(member: SimulatedMember | undefined, forMs: number): void {
    if (member === undefined) return;
    this.cluster.cutPower(member);
    this.restart(member, forMs);
  }

  restart(member: SimulatedMember, withinMs: number): void {
    const { prng } = this;
    this.cluster.time.after(prng.nextBelow(withinMs + 1), () => {
      // Now and then the power goes again while it recovers.
      if (!this.isOver && !member.isUp && prng.nextBelow(4) === 0) member.disk.cutAfter(prng.nextBelow(20));
      this.cluster.start(member);
    });
  }

  links(forMs: number, faultsOf: (from: number, to: number) => Partial<LinkFault>): void {
    this.cluster.disturb(faultsOf);
    this.later(forMs, () => this.cluster.disturb(() => ({})));
  }

  isolate(member: SimulatedMember): void {
    this.cluster.disturb((from, to) => ({ cut: from === member.position || to === member.position }));
  }

  /** Puts at a member, all at once: nobody waits for them. */
  write(member: SimulatedMember, count: number): void {
    for (let left = count; left > 0; left -= 1) this.put(member);
  }

  put(member: SimulatedMember, answered = (): void => {}): void {
    const { method, request } = this.#requests.put();
    this.caller.call(member, method, request, { answered });
  }

  read(member: SimulatedMember): void {
    const { method, request } = this.#requests.get();
    this.caller.call(member, method, request);
  }

  /** Does it as soon as somebody else than `former` leads, if that happens soon. */
  whenLedAnew(former: SimulatedMember, action: (leader: SimulatedMember) => void, looks = 60): void {
    this.later(50, () => {
      const { leader } = this.cluster;
      if (leader !== undefined && leader !== former) action(leader);
      else if (looks > 0) this.whenLedAnew(former, action, looks - 1);
    });
  }

  stand(member: SimulatedMember): void {
    member.running?.campaign();
    this.cluster.ring(member);
  }
}
