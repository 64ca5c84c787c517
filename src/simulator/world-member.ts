/** A member as a scenario sees it. Its faults take effect at once, before their promises resolve. */
import { checkCanPause } from '../host/arguments.js';
import type { HostedMember } from '../host/cluster/hosted-cluster.js';
import { START_READY_TIMEOUT_MS } from '../host/cluster/supervisor.js';
import type { TestMember } from '../host/cluster/test-cluster.js';
import { ROLE_NAMES } from '../host/cluster/topology.js';
import { poll } from '../runtime/retry.js';
import { Cell } from '../transport/control.js';
import { DiskFaultCells } from '../transport/disk-faults.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import type { SimulatedMember } from './member.js';

const FOREVER_MS = 1e12;
const READY_POLL_MS = 10;

/** A member of a simulated cluster. */
export interface WorldMember extends TestMember {
  /** Cuts the power of the member's machine: writes that were not synced are lost or torn. It stays down until `start`. */
  cutPower(): void;
}

/** The methods are properties, so that a scenario can pass them on, as in `setTimeout(member.start, 1_000)`. */
export class HostedWorldMember implements WorldMember, HostedMember {
  readonly name: string;
  readonly id: string;
  readonly #cluster: SimulatedCluster;
  readonly #member: SimulatedMember;
  readonly #log: FaultLog;
  readonly #handle: HostedMember['handle'];

  constructor(cluster: SimulatedCluster, member: SimulatedMember, log: FaultLog) {
    const { identity, position, port, cells } = member;
    this.name = identity.name;
    this.id = identity.id.toString(16);
    this.#cluster = cluster;
    this.#member = member;
    this.#log = log;
    this.#handle = { position, port, cells, diskFaults: new DiskFaultCells() };
  }

  get handle(): HostedMember['handle'] {
    return this.#handle;
  }

  get running(): boolean {
    return this.#member.isUp;
  }

  get paused(): boolean {
    return this.#member.paused;
  }

  /** Whether a random fault has paused the member. */
  get isPausedAtRandom(): boolean {
    return this.paused && this.#member.pausedUntilMs < FOREVER_MS;
  }

  get removed(): boolean {
    return this.#member.isRemoved;
  }

  get term(): number {
    return this.#member.cells.get(Cell.term);
  }

  get role(): string | undefined {
    if (!this.running) return 'down';
    return this.paused ? 'paused' : ROLE_NAMES[this.#member.cells.get(Cell.role)];
  }

  readonly kill = async (): Promise<void> => {
    this.#record('was killed');
    this.#cluster.kill(this.#member);
  };

  readonly cutPower = (): void => {
    this.#record('lost power');
    this.#cluster.cutPower(this.#member);
  };

  readonly start = async (): Promise<void> => {
    const { time } = this.#cluster;
    if (!this.running) this.#record('started');
    this.#cluster.start(this.#member);
    const isOver = (): boolean => !this.running || this.paused || this.#member.isReady;
    await poll(time.clock, isOver, { delayMs: READY_POLL_MS, timeoutMs: START_READY_TIMEOUT_MS });
  };

  readonly pause = (...ignored: unknown[]): Promise<void> => {
    const paused = this.#pause(ignored);
    // A random fault may have stopped the member. That must not fail a scenario that does not await the result.
    if (!this.running) paused.catch(() => {});
    return paused;
  };

  readonly resume = (): void => {
    if (!this.paused) return;
    this.#record('resumed');
    this.#cluster.resume(this.#member);
  };

  async roundTrip(): Promise<void> {
    // A simulated client has no socket in which data could wait.
  }

  async #pause(ignored: readonly unknown[]): Promise<void> {
    checkCanPause(this, ignored);
    this.#record('was paused');
    this.#cluster.pause(this.#member, FOREVER_MS);
    this.#member.port.failOverStreams();
  }

  #record(event: string): void {
    this.#log.record(`${this.name} ${event}`);
  }
}
