/** The state of one run that faults, workloads and checks share. */
import { Prng } from '../../../src/base/prng.js';
import type { Channel } from '../../../src/client/channel.js';
import { EtcdClient } from '../../../src/client/client.js';
import { RemoteChannel } from '../../../src/client/remote/channel.js';
import { inProcessClient } from '../../../src/host/endpoint/in-process.js';
import { SERVER_CONTEXT } from '../../../src/host/member/call.js';
import type { MemberPort } from '../../../src/host/member/port.js';
import { type Clock, sleep } from '../../../src/runtime/clock.js';
import { SimulatedCluster } from '../../../src/simulator/cluster.js';
import { behindGrpcProxy } from './grpc-proxy.js';
import { SimulatedNetwork, TOPOLOGIES } from './network.js';

/** The promises that a run checks. A failure names one of them. */
export type Check = 'leases' | 'locks' | 'keys' | 'watches' | 'stm' | 'mirror' | 'progress';

export class CheckFailure extends Error {
  readonly check: Check;

  constructor(check: Check, message: string) {
    super(`${check}: ${message}`);
    this.check = check;
  }
}

/** A remote client and its network. */
export interface Application {
  readonly name: string;
  readonly client: EtcdClient;
  readonly network: SimulatedNetwork;
}

/** A time in which no client could reach a quorum promptly. */
interface Outage {
  readonly fromMs: number;
  readonly toMs: number;
}

const AUTH = { tokens: undefined, bcryptCost: 4, commonNames: false, log: { warn: () => {} } };

export class World {
  readonly cluster: SimulatedCluster;
  readonly clock: Clock;
  readonly prng: Prng;
  /** A client without a simulated network, for the test's own reads and writes. */
  readonly direct: EtcdClient;
  readonly applications: readonly Application[];
  readonly outages: Outage[] = [];
  /** How often each event has occurred, to show what the runs cover. */
  readonly counts = new Map<string, number>();
  /** Whether the workloads start more work. */
  isRunning = true;
  failure: { readonly error: unknown } | undefined;
  readonly #trace: ((line: string) => void) | undefined;

  constructor(seed: number, trace?: (line: string) => void) {
    this.#trace = trace;
    this.prng = new Prng(seed + 11_000_003);
    // Heartbeats are most of a run's work.
    this.cluster = new SimulatedCluster({ seed, settings: { heartbeatIntervalMs: 200 } });
    this.clock = this.cluster.time.clock;
    const { cluster } = this;
    this.direct = new EtcdClient(this.#channelTo(() => (cluster.leader ?? cluster.up[0] ?? cluster.members[0]!).port));
    this.applications = ['a', 'b'].map(name => this.#createApplication(name));
  }

  get nowMs(): number {
    return this.clock.nowMs();
  }

  /** Returns an integer from `min` to `max`. */
  between(min: number, max: number): number {
    return min + this.prng.nextBelow(max - min + 1);
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[this.prng.nextBelow(values.length)]!;
  }

  /** Waits for a random time. */
  async pause(minMs: number, maxMs: number): Promise<void> {
    await sleep(this.clock, this.between(minMs, maxMs));
  }

  /** Counts an event, and writes it to the trace. */
  note(event: string, detail = ''): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
    if (this.failure === undefined) this.#trace?.(`${(this.nowMs / 1000).toFixed(3)} ${event} ${detail}`);
  }

  /** Fails the run unless `condition` holds. It does not throw, because a listener may be the caller. */
  expect(check: Check, condition: boolean, message: () => string): void {
    if (!condition) this.failure ??= { error: new CheckFailure(check, `${message()} at ${Math.round(this.nowMs)} ms`) };
  }

  /** Returns true if an outage of more than `durationMs` has touched the last `withinMs`. */
  hadOutage(durationMs: number, withinMs: number): boolean {
    return this.outages.some(({ fromMs, toMs }) => toMs - fromMs > durationMs && toMs >= this.nowMs - withinMs);
  }

  #createApplication(name: string): Application {
    const proxy = this.pick(['no proxy', 'no proxy', 'a proxy', 'an old proxy']);
    const servers = this.cluster.members.map(({ port }) => {
      const server = this.#channelTo(() => port);
      return proxy === 'no proxy' ? server : behindGrpcProxy(server, this.clock, this.prng, proxy === 'an old proxy');
    });
    const [topology, endpoints] = this.pick(Object.entries(TOPOLOGIES));
    const network = new SimulatedNetwork(this.clock, this.prng, servers);
    this.note(`client with ${topology} and ${proxy}`, name);
    return { name, network, client: new EtcdClient(new RemoteChannel({ endpoints }, network)) };
  }

  #channelTo(port: () => MemberPort): Channel {
    // A wait that is cut off when the run ends must not keep the process alive.
    const { awaited: _awaited, ...channel } = inProcessClient(port, {
      context: SERVER_CONTEXT,
      auth: AUTH,
      clock: this.clock,
    }).channel;
    return channel;
  }
}
