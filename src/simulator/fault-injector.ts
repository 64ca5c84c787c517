/** The faults of `simulate({ faults: true })`: one after the other, so never at two members at a time. */
import type { Prng } from '../base/prng.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import type { SimulatedMember } from './member.js';

const GAP_MS_MAX = 6_000;
const FAULT_MS_MAX = 6_000;
const LOSSY = { dropRate: 0.05, minDelayMs: 0, maxDelayMs: 30, duplicateRate: 0.05, reorderRate: 0.1 };

export class FaultInjector {
  readonly #cluster: SimulatedCluster;
  readonly #log: FaultLog;
  readonly #prng: Prng;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, log: FaultLog, prng: Prng) {
    this.#cluster = cluster;
    this.#log = log;
    this.#prng = prng;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Schedules the next fault. The end of each fault schedules another. */
  schedule(): void {
    this.after(this.#prng.nextBelow(GAP_MS_MAX), () => this.#injectNext());
  }

  /** Runs `action` after `delayMs`, unless the injector has been stopped by then. */
  after(delayMs: number, action: () => void): void {
    this.#cluster.time.after(delayMs, () => this.#isStopped || action());
  }

  /** Begins and ends no more faults. The caller undoes the current one. */
  stop(): void {
    this.#isStopped = true;
  }

  #injectNext(): void {
    const { members, leader } = this.#cluster;
    const anyMember = members[this.#prng.nextBelow(members.length)]!;
    // Faults of the leader find more bugs.
    const member = leader !== undefined && this.#prng.nextBelow(2) === 0 ? leader : anyMember;
    const durationMs = this.#prng.nextBelow(FAULT_MS_MAX);
    const end = this.#begin(member, durationMs);
    this.after(durationMs, () => {
      end();
      this.schedule();
    });
  }

  /** Begins a random fault. Returns the function that ends it. */
  #begin(member: SimulatedMember, durationMs: number): () => void {
    const cluster = this.#cluster;
    const log = this.#log;
    const { name } = member.identity;
    const subject = member === cluster.leader ? `${name} (the leader)` : name;
    const heal = (): void => {
      log.record('the network healed');
      cluster.setLinkFaults(() => ({}));
    };
    switch (this.#prng.nextBelow(4)) {
      case 0:
        log.record(`${subject} lost power`);
        cluster.cutPower(member);
        return () => {
          log.record(`${name} started`);
          cluster.start(member);
        };
      case 1:
        log.record(`${subject} was paused`);
        cluster.pause(member, durationMs);
        return () => log.record(`${name} resumed`);
      case 2:
        log.record(`${subject} was partitioned from the others`);
        cluster.log(`${name} is partitioned from the others`);
        cluster.setLinkFaults((from, to) => ({ cut: from === member.position || to === member.position }));
        return heal;
      default:
        log.record('all links became lossy');
        cluster.setLinkFaults(() => LOSSY);
        return heal;
    }
  }
}
