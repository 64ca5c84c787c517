/** The argument of a scenario. */
import { Prng } from '../base/prng.js';
import type { EtcdClient } from '../internal.js';
import { createSimulatedClient } from './client.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import type { RunContext } from './node/context.js';
import { checkOptions, invalidArgument } from './options.js';
import { WorldCluster, type WorldMember } from './world-cluster.js';

/** The options of {@link World.client}. */
export interface WorldClientOptions {
  /** Pins the client to this member or member name. Its calls fail while the member is down. */
  readonly member?: WorldMember | string | undefined;
}

/** The simulated cluster, clock and random source of one run. */
export interface World {
  /** The members, and the methods for fault injection. */
  readonly cluster: WorldCluster;
  /** The simulated time in milliseconds, as `performance.now()` returns it. */
  readonly nowMs: number;
  /**
   * Creates a client with all permissions. Unless it is pinned to a member, each call goes to the current leader.
   *
   * @param options - The member to pin the client to.
   * @returns A client that works until the run ends.
   * @throws `KVORUM_UNKNOWN_MEMBER` if `options.member` is not a member of this cluster.
   * @example
   * const client = world.client({ member: 'm2' });
   */
  client(options?: WorldClientOptions): EtcdClient;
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

/** Creates the world of a run. */
export function createWorld(run: RunContext, cluster: SimulatedCluster, log: FaultLog, seed: number): World {
  const { time } = cluster;
  const prng = new Prng(seed + 7_000_003);
  const worldCluster = new WorldCluster(cluster, log);
  return {
    cluster: worldCluster,
    get nowMs() {
      return time.nowMs;
    },
    client(options = {}) {
      const usage = "call world.client({ member: 'm2' })";
      if (worldCluster.members.includes(options as WorldMember)) {
        throw invalidArgument('the argument', 'an options object', options, usage);
      }
      checkOptions(options, ['member'], usage);
      const pinned = options.member === undefined ? undefined : worldCluster.resolve(options.member);
      return createSimulatedClient(run, () => (pinned ?? cluster.leader ?? cluster.up[0] ?? cluster.members[0]!).port);
    },
    async sleep(ms) {
      if (typeof ms !== 'number' || Number.isNaN(ms)) {
        throw invalidArgument('the duration', 'a number of milliseconds', ms, 'call world.sleep(1_000)');
      }
      await new Promise<void>(resolve => void time.after(ms, resolve));
    },
    random: () => prng.nextFloat(),
  };
}
