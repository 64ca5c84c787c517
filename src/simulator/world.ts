/** The argument of a scenario. */
import { Prng } from '../base/prng.js';
import type { EtcdClient } from '../client/client.js';
import { invalidArgument } from '../host/arguments.js';
import type { ClusterClientOptions, TestProxy } from '../host/cluster/test-cluster.js';
import type { Rule, RuleOptions, Trace, TraceOptions } from '../host/intercept/types.js';
import { isRecord, TIMEOUT } from '../runtime/value-rules.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import type { RunContext } from './node/context.js';
import type { Settings } from './options.js';
import { WorldCluster } from './world-cluster.js';
import type { WorldMember } from './world-member.js';

/** The simulated cluster, clock and random source of one run. */
export interface World {
  /** The members, with the clients, proxies, rules and faults that a real cluster has too. */
  readonly cluster: WorldCluster;
  /** The simulated time in milliseconds, as `performance.now()` returns it. */
  readonly nowMs: number;
  /** @deprecated Use {@link WorldCluster.client}. */
  client(options?: WorldClientOptions): EtcdClient;
  /** @deprecated Use {@link WorldCluster.proxy}, which returns a promise. */
  proxy(name: string): WorldProxy;
  /** @deprecated Use {@link WorldCluster.inject}. */
  inject(options: RuleOptions): Rule;
  /** @deprecated Use {@link WorldCluster.rules}. */
  readonly rules: Rule[];
  /** @deprecated Use {@link WorldCluster.trace}. */
  trace(options?: TraceOptions): Trace;
  /**
   * Waits in simulated time.
   *
   * @param ms - The duration in simulated milliseconds.
   * @throws `KVORUM_INVALID_ARGUMENT` if `ms` is not a number.
   */
  sleep(ms: number): Promise<void>;
  /**
   * Generates a seeded random number.
   *
   * @returns A number in [0, 1) that depends only on the seed and on the number of earlier calls.
   */
  random(): number;
}

/** @deprecated Use the options of {@link WorldCluster.client}. */
export interface WorldClientOptions {
  /** Pins the client to this member or member name. Undefined gives a client that is not pinned. */
  readonly member?: WorldMember | string | undefined;
}

/** @deprecated Use {@link TestProxy}, as {@link WorldCluster.proxy} returns it. */
export interface WorldProxy extends Pick<TestProxy, 'name' | 'isCut' | 'delayMs' | 'cut' | 'reset' | 'delay' | 'heal'> {
  /** @deprecated Use {@link TestProxy.client}. */
  client(options?: WorldClientOptions): EtcdClient;
}

/** Creates the world of a run. */
export function createWorld(run: RunContext, simulated: SimulatedCluster, log: FaultLog, settings: Settings): World {
  const { time } = simulated;
  const prng = new Prng(settings.seed + 7_000_003);
  const cluster = new WorldCluster(run, simulated, log, settings);
  const worldProxies = new Map<TestProxy, WorldProxy>();
  return {
    cluster,
    get nowMs() {
      return time.nowMs;
    },
    client: options => cluster.client(toClientOptions(options)),
    proxy(name) {
      const proxy = cluster.openProxyAtOnce(name);
      if (!worldProxies.has(proxy)) worldProxies.set(proxy, toWorldProxy(proxy));
      return worldProxies.get(proxy) as WorldProxy;
    },
    inject: options => cluster.inject(options),
    get rules() {
      return cluster.rules;
    },
    trace: options => cluster.trace(options),
    async sleep(ms) {
      const problem = TIMEOUT(ms);
      if (problem !== undefined) throw invalidArgument(`the duration of sleep() ${problem}`);
      await new Promise<void>(resolve => void time.after(ms, resolve));
    },
    random: () => prng.nextFloat(),
  };
}

/** The deprecated forms accept `{ member: undefined }`, which the cluster rejects. */
function toClientOptions(options: WorldClientOptions | undefined): ClusterClientOptions | undefined {
  if (!isRecord(options) || !('member' in options) || options.member !== undefined)
    return options as ClusterClientOptions;
  const { member: _member, ...rest } = options;
  return rest;
}

function toWorldProxy(proxy: TestProxy): WorldProxy {
  return {
    name: proxy.name,
    get isCut() {
      return proxy.isCut;
    },
    get delayMs() {
      return proxy.delayMs;
    },
    client: options => proxy.client(toClientOptions(options)),
    cut: proxy.cut.bind(proxy),
    reset: proxy.reset.bind(proxy),
    delay: proxy.delay.bind(proxy),
    heal: proxy.heal.bind(proxy),
  };
}
