/** An idle simulated cluster without faults, for tests of what a load costs and how long it waits. */
import assert from 'node:assert/strict';
import { Prng } from '../../src/base/prng.js';
import { type ClusterOptions, SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Histogram } from '../../src/transport/metric-cells.js';
import type { Method } from '../../src/wire/methods.js';
import type { Message } from '../support/messages.js';
import { Caller } from './caller.js';
import { type Call, revisionOf } from './history.js';
import { Timeline } from './timeline.js';
import { withVirtualGlobals } from './virtual-globals.js';
import { Watchers } from './watchers.js';

export const KEY = Buffer.from('key');
/** The members have stopped ticking for their start by then. */
const IDLE_AFTER_MS = 10_000;

export function withLoadFixture<Result>(
  scenario: (fixture: LoadFixture) => Result,
  options: Partial<ClusterOptions> = {},
): Result {
  const cluster = new SimulatedCluster({ seed: 1, limits: { ringBytes: 1 << 20 }, ...options });
  return withVirtualGlobals(cluster.time, () => scenario(new LoadFixture(cluster)));
}

/** Returns the number of samples in a histogram of the member's metrics. */
export function countSamples({ metrics }: SimulatedMember, name: 'walFsync' | 'backendCommit'): number {
  return metrics.read(Histogram[name]).counts.reduce((sum, count) => sum + count);
}

export class LoadFixture {
  readonly cluster: SimulatedCluster;
  readonly leader: SimulatedMember;
  readonly followers: readonly SimulatedMember[];
  readonly watchers: Watchers;
  readonly #caller: Caller;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.#caller = new Caller(cluster);
    this.watchers = new Watchers(cluster, new Timeline(cluster), new Prng(1));
    for (const member of cluster.members) member.diskCallMs = 0.1;
    cluster.bootstrap();
    this.wait(IDLE_AFTER_MS);
    this.leader = cluster.leader!;
    this.followers = cluster.members.filter(member => member !== this.leader);
  }

  wait(ms: number): void {
    this.cluster.run(this.cluster.time.nowMs + ms, () => false);
  }

  /** Runs until `done` returns true. Returns the elapsed simulated milliseconds. */
  until(done: () => boolean): number {
    return this.measureMs(() => assert.ok(this.cluster.run(this.cluster.time.nowMs + 10_000, done)));
  }

  /** Returns the simulated milliseconds that `work` takes. */
  measureMs(work: () => void): number {
    const { nowMs } = this.cluster.time;
    work();
    return this.cluster.time.nowMs - nowMs;
  }

  /** Makes a call and returns the revision of its response. */
  call(member: SimulatedMember, method: Call['method'], request: Message = { key: KEY }): bigint {
    const responses: Message[] = [];
    this.#caller.call(member, method, request, { onResponse: response => responses.push(response) });
    this.until(() => responses.length > 0);
    return revisionOf(responses[0]!);
  }

  /** Sends a request with all permissions, or those of `principal`. The result gets an `outcome` when the call ends. */
  send(member: SimulatedMember, method: Method, request: Uint8Array = new Uint8Array(), principal?: Uint8Array) {
    const result: { outcome?: number | 'ok' } = {};
    const end = (outcome: number | 'ok'): void => void Object.assign(result, { outcome });
    this.#caller.send(member, method, request, { onResponse: () => end('ok'), onError: end }, principal);
    return result;
  }

  /** Like `send`, but waits for the call, and returns 'ok' or its error code. */
  request(...args: Parameters<LoadFixture['send']>): number | 'ok' | undefined {
    const result = this.send(...args);
    this.until(() => result.outcome !== undefined);
    return result.outcome;
  }

  /** Makes `count` sequential puts at the leader, each after `pauseMs`. Returns the last revision. */
  puts(count: number, pauseMs = 0): bigint {
    const put = (): bigint => {
      this.wait(pauseMs);
      return this.call(this.leader, 'Put');
    };
    return Array.from({ length: count }, put).at(-1)!;
  }
}
