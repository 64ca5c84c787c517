/**
 * Checks liveness while a minority is unreachable: a healed majority must accept writes.
 *
 * A member with an uncertain log counts toward that majority only together with a leader of its uncertain term (I25).
 * A new member counts only if a member of the group has applied its addition, because Raft uses a configuration from then
 * on. Otherwise the group grows, if necessary until it has all members.
 */
import type { Prng } from '../../src/base/prng.js';
import { PAGE_BYTES } from '../../src/simulator/disk/file.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import type { FaultContext } from './fault-context.js';
import { Violation } from './history.js';

/** Time within which a healthy majority must elect a leader and commit a write. */
const PROGRESS_TIMEOUT_MS = 30_000;

/** Prepares a fault that interrupts the next write of some members of the majority. */
export type WriteFault = (majority: readonly SimulatedMember[]) => void;

export class MajorityProgress {
  readonly #context: FaultContext;
  readonly #prng: Prng;
  readonly #needed: number;
  readonly #group: SimulatedMember[] = [];
  readonly #others: SimulatedMember[];
  isRunning = true;

  /** Starts the check. After the first write, `fault` interrupts a large one, and a third one must succeed, too. */
  constructor(context: FaultContext, prng: Prng, fault?: WriteFault) {
    const { present } = context.cluster;
    const first = prng.nextBelow(present.length);
    this.#context = context;
    this.#prng = prng;
    this.#needed = Math.floor(present.length / 2) + 1;
    this.#others = [...present.slice(first), ...present.slice(0, first)];
    this.#write(() => (fault === undefined ? this.#end() : this.#interruptWrite(fault)));
  }

  #interruptWrite(fault: WriteFault): void {
    const context = this.#context;
    if (context.isOver) return;
    fault(this.#group);
    const value = Buffer.from(`${context.cluster.time.nowMs}`.padEnd(PAGE_BYTES));
    context.caller.call(this.#group[0]!, 'Put', { key: Buffer.from('alone'), value });
    context.later(100, () => this.#write(() => this.#end()));
  }

  #write(onResponse: () => void, untilMs = this.#context.cluster.time.nowMs + PROGRESS_TIMEOUT_MS): void {
    const { cluster, caller } = this.#context;
    if (cluster.time.nowMs > untilMs) throw new Violation('progress', 'a healthy majority makes no progress');
    // A fault that began earlier may still damage a log.
    this.#growGroup();
    const onError = (): void => this.#context.later(100, () => this.#write(onResponse, untilMs));
    const request = { key: Buffer.from('alone'), value: Buffer.from(`${cluster.time.nowMs}`) };
    caller.call(this.#group[this.#prng.nextBelow(this.#needed)]!, 'Put', request, { onResponse, onError });
  }

  #growGroup(): void {
    const { cluster } = this.#context;
    const group = this.#group;
    const { length } = group;
    while (this.#others.length > 0 && group.filter(member => this.#counts(member)).length < this.#needed) {
      const member = this.#others.shift()!;
      group.push(member);
      this.#context.heal(member);
    }
    if (group.length === length) return;
    cluster.log(`${group.map(({ identity }) => identity.name)} are healed and isolated from the rest`);
    const isInGroup = (position: number): boolean => group.some(member => member.position === position);
    cluster.setLinkFaults((from, to) => ({ cut: isInGroup(from) !== isInGroup(to) }));
  }

  /** Whether the vote of a member counts. A member that is down is about to restart. */
  #counts({ running, identity, joins }: SimulatedMember): boolean {
    const hasAddedIt = (other: SimulatedMember): boolean =>
      other.running === undefined || other.running.state.members.get(identity.id) !== undefined;
    if (joins && !this.#group.some(hasAddedIt)) return false;
    if (running?.uncertain !== true) return true;
    return this.#group.some(({ isUp, ledTerm }) => isUp && ledTerm >= running.uncertainTerm);
  }

  #end(): void {
    this.isRunning = false;
    this.#context.cluster.setLinkFaults(() => ({}));
  }
}
