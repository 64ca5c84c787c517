/**
 * A user's own asynchronous code against a simulated cluster, with the real client.
 *
 * Timers are the simulation's, promises are real: whenever something was said to the user's code, the members stand still
 * until its promises have run to their end. So a seed is one life, as long as the code waits for nothing outside.
 */
import { Prng } from '../base/prng.js';
import type { EtcdClient } from '../client/client.js';
import { inProcessClient } from '../host/endpoint/in-process.js';
import { serverContext } from '../host/member/call.js';
import { SimulatedCluster } from './cluster.js';
import { Weather } from './weather.js';
import { WorldCluster } from './world-cluster.js';

export interface SimulateOptions {
  /** Any integer: it decides everything that happens beside your code. */
  readonly seed: number;
  /** Default 3. */
  readonly members?: number;
  /** Members lose power, stand still and are cut off from each other, one at a time. Default true. */
  readonly faults?: boolean;
  /** Told of what happens, a line each. */
  readonly trace?: (line: string) => void;
}

export interface World {
  readonly cluster: WorldCluster;
  /** Simulated milliseconds since the beginning. */
  readonly nowMs: number;
  /** A client of the cluster, as `cluster.client()` of a real one. It goes to the leader if there is one. */
  client(): EtcdClient;
  /** As setTimeout, which is the simulation's too. */
  sleep(ms: number): Promise<void>;
  /** In [0, 1), by seed; so is Math.random(). */
  random(): number;
}

/** A story that has not ended by then waits for something that never comes. */
const simulatedMsMax = 3_600_000;
const readyWithinMs = 30_000;
const realSetImmediate = setImmediate;
/** Nobody logs in here: passwords are compared in threads. */
const auth = { tokens: undefined, bcryptCost: 4, commonNames: false, log: { warn: () => {} } };
let isRunning = false;

/**
 * Runs `story` to its end in a cluster of its own. Resolves with the hash of everything that happened: equal seeds and
 * equal stories have equal ones. Rejects with what the story throws. One at a time in a thread: while it runs, timers,
 * `Date.now`, `performance.now` and `Math.random` are the simulation's.
 */
export async function simulate(options: SimulateOptions, story: (world: World) => Promise<void>): Promise<string> {
  if (isRunning) throw new Error('one simulation at a time: await the one before');
  isRunning = true;
  const { seed, members = 3, faults = true, trace } = options;
  const tell =
    trace === undefined ? undefined : (nowMs: number, text: string) => trace(`${(nowMs / 1_000).toFixed(3)} ${text}`);
  const cluster = new SimulatedCluster({ seed, members, tell });
  const { time } = cluster;
  time.install();
  try {
    cluster.found();
    const isReady = () => cluster.members.every(({ isReady }) => isReady);
    if (!cluster.run(time.nowMs + readyWithinMs, isReady)) throw new Error('the cluster is not ready');
    if (faults) new Weather(cluster, new Prng(seed + 6_000_003)).begin();
    else cluster.onEnd = member => void time.after(500, () => cluster.start(member));
    await live(cluster, story(worldOf(cluster, seed)));
    return cluster.trace.hash;
  } finally {
    time.uninstall();
    isRunning = false;
  }
}

function worldOf(cluster: SimulatedCluster, seed: number): World {
  const { time } = cluster;
  const prng = new Prng(seed + 7_000_003);
  const port = () => (cluster.leader ?? cluster.up[0] ?? cluster.members[0]!).port;
  return {
    cluster: new WorldCluster(cluster),
    get nowMs() {
      return time.nowMs;
    },
    client: () => inProcessClient(port, { context: serverContext, auth, clock: time.clock }),
    sleep: ms => new Promise(resolve => void time.after(ms, resolve)),
    random: () => prng.nextFloat(),
  };
}

/** Turns of the cluster and of the story's promises, one after the other. */
async function live(cluster: SimulatedCluster, story: Promise<void>): Promise<void> {
  let hasSpoken = false;
  let isOver = false;
  const over = () => {
    isOver = true;
  };
  story.then(over, over);
  cluster.onHeard = () => {
    hasSpoken = true;
  };
  cluster.time.onAction = cluster.onHeard;
  const endMs = cluster.time.nowMs + simulatedMsMax;
  for (;;) {
    await new Promise(resolve => realSetImmediate(resolve));
    if (isOver) return story;
    hasSpoken = false;
    if (!cluster.run(endMs, () => hasSpoken)) {
      throw new Error('the story has not ended after a simulated hour: it waits for something that never comes');
    }
  }
}
