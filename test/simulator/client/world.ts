/** The state of one run that faults, workloads and checks share. */
import assert from 'node:assert/strict';
import { Prng } from '../../../src/base/prng.js';
import type { CallOptions, Channel } from '../../../src/client/channel.js';
import { EtcdClient } from '../../../src/client/client.js';
import type { ConnectOptions } from '../../../src/client/connect-options.js';
import { RemoteChannel } from '../../../src/client/remote/channel.js';
import { retryTransient } from '../../../src/client/retry/steps.js';
import { inProcessClient } from '../../../src/host/endpoint/in-process.js';
import { SERVER_CONTEXT } from '../../../src/host/member/call.js';
import type { MemberPort } from '../../../src/host/member/port.js';
import { type Clock, sleep } from '../../../src/runtime/clock.js';
import { retry } from '../../../src/runtime/retry.js';
import { SimulatedCluster } from '../../../src/simulator/cluster.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode, type MessageInput } from '../../../src/wire/schema.js';
import { EventCounts } from '../../support/required-events.js';
import { behindGrpcProxy } from './grpc-proxy.js';
import { SimulatedNetwork, TOPOLOGIES } from './network.js';
import { type ChunkFault, withLateWatches, withRequestFaults, withVersion } from './request-faults.js';
import { CREDENTIALS, checkingToken } from './tokens.js';

/** The promises that a run checks. A failure names one of them. */
export type Check = 'leases' | 'locks' | 'keys' | 'watches' | 'stm' | 'mirror' | 'ranges' | 'calls' | 'progress';

class CheckFailure extends Error {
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
  readonly settings: ApplicationSettings;
}

/** The surroundings of a client. By default it has three endpoints, no proxy and no login. */
export interface ApplicationSettings extends Partial<ConnectOptions> {
  readonly proxy?: 'no proxy' | 'a proxy' | 'an old proxy';
  /** Makes the servers require a login. */
  readonly tokenTtlMs?: number | undefined;
  readonly hasLateWatches?: boolean;
}

/** A time in which no client could reach a quorum promptly. */
interface Outage {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A signal that makes a call retry without a limit. */
export const NEVER: AbortSignal = new AbortController().signal;

const AUTH = { tokens: undefined, bcryptCost: 4, commonNames: false, log: { warn: () => {} } };

export class World {
  readonly cluster: SimulatedCluster;
  readonly clock: Clock;
  readonly prng: Prng;
  /** A client without a simulated network, for the test's own reads and writes. */
  readonly direct: EtcdClient;
  readonly applications: Application[] = [];
  readonly outages: Outage[] = [];
  /** How often each event has occurred, to show what the runs cover. */
  readonly counts = new EventCounts();
  /** Whether the workloads start more work. */
  isRunning = true;
  /** Since when no fault has had an effect. In the future during a fault. */
  healthySinceMs = 0;
  /** The latest delay of all links. */
  slowLinks = { roundTripMs: 0, untilMs: 0 };
  /** Decides the fate of each message of a range stream. */
  nextChunkFault: () => ChunkFault = () => undefined;
  failure: { readonly error: unknown } | undefined;
  readonly #clients: EtcdClient[] = [];
  #hostRequests = 0;
  readonly #trace: ((line: string) => void) | undefined;

  constructor(seed: number, trace?: (line: string) => void) {
    this.#trace = trace;
    this.prng = new Prng(seed + 11_000_003);
    // Heartbeats are most of a run's work.
    this.cluster = new SimulatedCluster({ seed, settings: { heartbeatIntervalMs: 200 } });
    this.clock = this.cluster.time.clock;
    const { cluster } = this;
    this.direct = new EtcdClient(this.#channelTo(() => (cluster.leader ?? cluster.up[0] ?? cluster.members[0]!).port));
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

  /** Waits for a time from `minMs` to `maxMs`. */
  async pause(minMs: number, maxMs = minMs): Promise<void> {
    await sleep(this.clock, this.between(minMs, maxMs));
  }

  /** Counts an event, and writes it to the trace. */
  note(event: string, detail = ''): void {
    this.counts.count(event);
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

  /** Creates a client that the faults of a run affect, with random surroundings. */
  addApplication(name: string, hasLateWatches: boolean): void {
    const proxy = this.pick(['no proxy', 'no proxy', 'a proxy', 'an old proxy'] as const);
    const [topology, endpoints] = this.pick(Object.entries(TOPOLOGIES));
    const tokenTtlMs = this.pick([undefined, this.between(10_000, 30_000)]);
    this.note(`client with ${topology} and ${proxy}`, name);
    if (tokenTtlMs !== undefined) this.note('client with expiring tokens', name);
    this.applications.push({ name, ...this.connect({ proxy, endpoints, tokenTtlMs, hasLateWatches }) });
  }

  /** Creates a client with its own network. */
  connect(settings: ApplicationSettings = {}): Omit<Application, 'name'> {
    const { proxy = 'no proxy', tokenTtlMs, hasLateWatches, ...options } = settings;
    const { clock, prng } = this;
    const servers = this.cluster.members.map(({ port }) => {
      const member = withRequestFaults(
        this.#channelTo(() => port),
        clock,
        () => this.nextChunkFault(),
      );
      return (token: string) => {
        const checked = tokenTtlMs === undefined ? member : checkingToken(member, clock, tokenTtlMs, token);
        const server = hasLateWatches ? withLateWatches(checked, clock) : checked;
        if (proxy === 'an old proxy') return behindGrpcProxy(withVersion(server, '3.4.23'), clock, prng, true);
        return proxy === 'no proxy' ? server : behindGrpcProxy(server, clock, prng, false);
      };
    });
    const network = new SimulatedNetwork(clock, prng, servers);
    const defaults = { endpoints: TOPOLOGIES['three endpoints'], ...(tokenTtlMs !== undefined && CREDENTIALS) };
    const client = new EtcdClient(new RemoteChannel({ ...defaults, ...options }, network));
    this.#clients.push(client);
    return { client, network, settings };
  }

  /** Retries a request of `direct` until it succeeds. */
  retry<Value>(request: (options: CallOptions) => Promise<Value>): Promise<Value> {
    return retryTransient(this.clock, Method.KvTxn, { signal: NEVER }, () => request({ timeoutMs: 1_000 }));
  }

  /** Takes a checkpoint, and returns the function that restores it. */
  async checkpoint(): Promise<() => Promise<unknown>> {
    const restore = await this.#sendHostRequest({ keep: true });
    return () => this.#sendHostRequest({ restore });
  }

  /** Fails the run if `work` rejects. */
  spawn<Value>(work: Promise<Value>): Promise<Value> {
    work.catch((error: unknown) => {
      this.failure ??= { error };
    });
    return work;
  }

  close(): void {
    for (const client of [this.direct, ...this.#clients]) client.close();
    for (const { port } of this.cluster.members) port.detach();
  }

  /** Returns the number of the request, which makes its retries idempotent. */
  async #sendHostRequest(action: MessageInput<'kvorumpb.HostRequest'>): Promise<number> {
    const number = ++this.#hostRequests;
    const request = encode('kvorumpb.HostRequest', { session: 1n, number, ...action });
    const send = () => this.direct.channel.unary(Method.HostRequest, request, { timeoutMs: 1_000 });
    assert.equal(decode('kvorumpb.HostResponse', await retry(this.clock, send, { delayMs: 100 })).rejection, '');
    return number;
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
