/**
 * One run of a scenario against a simulated cluster.
 *
 * Time is virtual, but promises are real. After each timer and each delivery of responses, the cluster waits
 * for a round of the real event loop, in which the scenario runs until it waits again.
 */

import { KvorumError } from '../base/errors.js';
import { Prng } from '../base/prng.js';
import { nextRound } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { SimulatedCluster } from './cluster.js';
import { describeFailure } from './failure.js';
import type { FaultCheck } from './fault-check.js';
import { FaultInjector } from './fault-injector.js';
import { FaultLog, formatSeconds } from './fault-log.js';
import { inside, outside, type RunContext } from './node/context.js';
import { ScenarioResources } from './node/resources.js';
import type { Settings } from './options.js';
import type { VirtualTime } from './time.js';
import { createWorld, type World } from './world.js';
import { WorldCluster } from './world-cluster.js';

/** The code under test. The run ends when its result settles. */
export type Scenario = (world: World) => unknown;

/** The outcome of a run that has passed. */
export interface RunResult {
  /** A hash of all events in the cluster. */
  readonly hash: string;
  /** Whether a fault was active during a request. Always false without random faults. */
  readonly hasMetFault: boolean;
}

/** A scenario that has not ended by then is taken to wait for something that never happens. */
const SCENARIO_MS_MAX = 3_600_000;
const READY_MS_MAX = 30_000;
const RESTART_DELAY_MS = 500;
/** After this many consecutive rounds with immediates, each takes 1 ms, so that a polling loop cannot stop time. */
const INSTANT_ROUNDS_MAX = 100;

export class Run implements RunContext {
  readonly time: VirtualTime;
  readonly entropy: Prng;
  hasEnded = false;
  readonly #settings: Settings;
  readonly #cluster: SimulatedCluster;
  readonly #faultLog: FaultLog;
  #failure: { readonly error: unknown } | undefined;
  #hasRealIo = false;
  #hasReturned = false;

  constructor(settings: Settings) {
    const { seed, members, trace } = settings;
    const log = trace && ((nowMs: number, text: string) => this.#trace(`${formatSeconds(nowMs)} ${text}`));
    this.#settings = settings;
    this.#cluster = new SimulatedCluster({ seed, members, log });
    this.time = this.#cluster.time;
    this.entropy = new Prng(seed + 8_000_003);
    this.#faultLog = new FaultLog(this.time);
  }

  /** Runs `scenario` to its end. Rejects with the first error of the run. */
  async execute(scenario: Scenario): Promise<RunResult> {
    const resources = new ScenarioResources(this);
    let faultCheck: FaultCheck | undefined;
    try {
      faultCheck = inside(this, () => this.#start(scenario)).cluster.faultCheck;
      await this.#drive(resources, faultCheck);
    } catch (error) {
      this.fail(error);
    }
    this.hasEnded = true;
    const hasMetFault = faultCheck?.hasMetFault === true;
    resources.close(this.#hasRealIo);
    // Pending calls would keep the process alive.
    for (const { port } of this.#cluster.members) port.detach();
    if (this.#failure === undefined) return { hash: this.#cluster.trace.hash, hasMetFault };
    const { seed } = this.#settings;
    const simulatedMs = this.time.nowMs;
    throw describeFailure(this.#failure.error, { seed, simulatedMs, recentFaults: this.#faultLog.recent });
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#hasRealIo ||= error instanceof KvorumError && error.code === 'KVORUM_SIMULATION_REAL_IO';
  }

  #start(scenario: Scenario): World {
    const { seed, faults, setup } = this.#settings;
    const cluster = this.#cluster;
    cluster.bootstrap();
    if (!cluster.run(this.time.nowMs + READY_MS_MAX, () => cluster.members.every(({ isReady }) => isReady))) {
      throw new KvorumError('KVORUM_SIMULATION_FAILED', 'the simulated cluster did not start; report this as a bug');
    }
    cluster.onEnd = member => void this.time.after(RESTART_DELAY_MS, () => cluster.start(member));
    const randomFaults = new FaultInjector(cluster, this.#faultLog, seed);
    const world = createWorld(new WorldCluster(this, cluster, this.#faultLog, randomFaults), this.time, seed);
    const runScenario = async (): Promise<void> => {
      if (setup !== undefined) await setup(world);
      if (faults) {
        randomFaults.start();
        world.cluster.faultCheck.start();
      }
      await scenario(world);
    };
    runScenario().then(
      () => {
        this.#hasReturned = true;
      },
      error => this.fail(error),
    );
    return world;
  }

  /** Alternates between the scenario and the cluster until the scenario has returned or the run has failed. */
  async #drive(resources: ScenarioResources, faultCheck: FaultCheck): Promise<void> {
    const { time } = this;
    const endMs = time.nowMs + SCENARIO_MS_MAX;
    let mustYield = false;
    time.onAction = this.#cluster.onDrained = () => {
      mustYield = true;
    };
    for (let instantRounds = 0; ; ) {
      await nextRound(realClock);
      resources.checkCryptoJobs();
      faultCheck.sample();
      if (this.#hasReturned || this.#failure !== undefined) return;
      if (time.nowMs >= endMs) throw timeoutError();
      instantRounds = resources.timers.takeImmediates() ? instantRounds + 1 : 0;
      if (instantRounds > 0 && instantRounds <= INSTANT_ROUNDS_MAX) continue;
      mustYield = false;
      inside(this, () => this.#cluster.run(instantRounds > 0 ? time.nowMs + 1 : endMs, () => mustYield));
    }
  }

  #trace(line: string): void {
    if (this.hasEnded) return;
    try {
      outside(() => this.#settings.trace?.(line));
    } catch (error) {
      this.fail(error);
    }
  }
}

function timeoutError(): KvorumError {
  return new KvorumError(
    'KVORUM_SIMULATION_TIMEOUT',
    'the scenario has not ended after a simulated hour; look for a promise that never settles, a member that stays ' +
      'down, or a wait for something outside the simulation',
  );
}
