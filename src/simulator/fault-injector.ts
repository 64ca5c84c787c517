/**
 * The random faults of a run: one schedule for the members, and one for each proxy.
 *
 * The proxies have their own random source, so opening one does not shift the random numbers of the members' faults.
 */
import { Prng } from '../base/prng.js';
import type { TestProxy } from '../host/cluster/test-cluster.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import { FaultSchedule } from './fault-schedule.js';
import { createMemberFaults } from './member-faults.js';
import { createProxyFaults } from './proxy-faults.js';
import type { VirtualTime } from './time.js';

export class FaultInjector {
  readonly #time: VirtualTime;
  readonly #proxyPrng: Prng;
  readonly #members: FaultSchedule;
  /** By the name of the proxy. */
  readonly #proxies = new Map<string, FaultSchedule>();
  #state: 'new' | 'running' | 'stopped' = 'new';

  constructor(cluster: SimulatedCluster, log: FaultLog, seed: number) {
    const prng = new Prng(seed + 6_000_003);
    this.#time = cluster.time;
    this.#proxyPrng = new Prng(seed + 9_000_003);
    this.#members = new FaultSchedule(cluster.time, prng, createMemberFaults(cluster, log, prng), () => this.isRunning);
    cluster.onTurn = member => {
      if (member.hasResponses) for (const schedule of this.#schedules) schedule.onResponse(member);
    };
  }

  get isRunning(): boolean {
    return this.#state === 'running';
  }

  /** Begins to inject faults, unless `stop` has been called. */
  start(): void {
    if (this.#state !== 'new') return;
    this.#state = 'running';
    for (const schedule of this.#schedules) schedule.scheduleNext();
  }

  /** Begins and ends no more faults. The caller undoes the active ones. */
  stop(): void {
    this.#state = 'stopped';
  }

  /** Gives a new proxy its faults. */
  addProxy(proxy: TestProxy): void {
    const source = createProxyFaults(proxy, this.#proxyPrng);
    const schedule = new FaultSchedule(this.#time, this.#proxyPrng, source, () => this.isRunning && !proxy.closed);
    this.#proxies.set(proxy.name, schedule);
    if (this.isRunning) schedule.scheduleNext();
  }

  /** Counts a request of any client for the faults of the members. */
  onRequest(): void {
    this.#members.onRequest();
  }

  /** Counts a request that has passed a proxy for the faults of that proxy. */
  onProxyRequest(name: string): void {
    this.#proxies.get(name)?.onRequest();
  }

  get #schedules(): FaultSchedule[] {
    return [this.#members, ...this.#proxies.values()];
  }
}
