/** The entry point of the simulator. */
import { KvorumError } from '../base/errors.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { withSimulatedNode } from './node/install.js';
import { resolveSettings, type Settings, type SimulateOptions } from './options.js';
import { Run, type Scenario } from './run.js';
import { Trace } from './trace.js';
import type { World } from './world.js';

let isRunning = false;

/**
 * Runs `scenario` against a simulated cluster, once for each seed. Inside the scenario, timers, clocks and random
 * values follow the simulation, and real I/O is an error. Other code in the thread is not affected.
 *
 * @param options - The first seed, the number of runs, the shape of the cluster and its setup.
 * @param scenario - The code under test. A run ends when its promise settles; pending timers and calls are dropped.
 * @returns A hash of all events in the cluster. Equal options and scenarios have equal hashes.
 * @throws The first error of a run, with the properties of `SimulationFailure`. That is the scenario's own error, an
 * uncaught error of its timers and background tasks, `KVORUM_SIMULATION_REAL_IO` or `KVORUM_SIMULATION_TIMEOUT`.
 * @throws `KVORUM_SIMULATION_NO_FAULT` if all runs have passed, but no fault was active during any request, unless the
 * option `faults` is false.
 * @throws `KVORUM_INVALID_OPTION` or `KVORUM_INVALID_ARGUMENT` for an invalid call, and `KVORUM_SIMULATION_IN_PROGRESS`
 * while another simulation runs in this thread.
 * @example
 * await simulate({ seed: 1, runs: 100 }, async world => {
 *   await runMyService(world.cluster.client());
 * });
 */
export async function simulate(options: SimulateOptions, scenario: (world: World) => unknown): Promise<string> {
  const settings = resolveSettings(options, scenario);
  if (isRunning) {
    throw new KvorumError(
      'KVORUM_SIMULATION_IN_PROGRESS',
      'another simulation is running in this thread; await it first, or use the option runs for several seeds',
    );
  }
  isRunning = true;
  try {
    return await withSimulatedNode(() => runSeeds(settings, scenario));
  } finally {
    isRunning = false;
  }
}

async function runSeeds(settings: Settings, scenario: Scenario): Promise<string> {
  // Creates the timer that keeps the process alive during calls. Inside a run, it would count as real I/O.
  await keepAliveUntil(Promise.resolve());
  const series = new Trace();
  let hasMetFault = false;
  for (let seed = settings.seed; seed < settings.seed + settings.runs; seed += 1) {
    const result = await new Run({ ...settings, seed }).execute(scenario);
    series.addBytes(Buffer.from(result.hash));
    hasMetFault ||= result.hasMetFault;
  }
  if (settings.faults && !hasMetFault) throw noFaultError(settings);
  return series.hash;
}

function noFaultError({ seed, runs }: Settings): KvorumError {
  const series = runs === 1 ? `the run with seed ${seed}` : `${runs} runs from seed ${seed}`;
  return new KvorumError(
    'KVORUM_SIMULATION_NO_FAULT',
    `no fault was active during a request in ${series}; make the scenario await a request before it returns ` +
      'or calls healAll(), or set faults: false',
  );
}
