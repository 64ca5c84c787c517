/** The arguments of `simulate`. */

import { invalidOption } from '../base/start-error.js';
import { checkOptionsArgument, invalidArgument } from '../host/arguments.js';
import { optionRules } from '../runtime/option-rules.js';
import { BOOLEAN, FUNCTION, mustBe, NUMBER, type Rule as ValueRule } from '../runtime/value-rules.js';
import type { World } from './world.js';

/** The options of `simulate`. */
export interface SimulateOptions {
  /** An integer that determines the faults, the timing and all random values of a run. */
  readonly seed: number;
  /**
   * Number of runs, with the consecutive seeds `seed`, `seed + 1` and so on. The first failure ends the series.
   *
   * @default 1
   */
  readonly runs?: number | undefined;
  /**
   * Number of members.
   *
   * @default 3
   */
  readonly members?: number | undefined;
  /**
   * Whether to inject faults, one at a time: power cuts, pauses, partitions and lossy links. Independently of these, each
   * proxy that the scenario opens is cut, delayed and reset. Faults begin at random times and during requests, including
   * the scenario's first. If this is true, a series in which no fault was active during a request fails.
   *
   * @default true
   */
  readonly faults?: boolean | undefined;
  /**
   * Prepares each run, for example by writing its initial keys. The random faults and the scenario begin when its
   * promise resolves. Its errors fail the run, as those of the scenario do.
   *
   * @example
   * await simulate({ seed: 1, setup: world => world.cluster.client().put('counter', '0') }, scenario);
   */
  readonly setup?: ((world: World) => unknown) | undefined;
  /** Receives one line for each event in the cluster. It runs outside the simulation, so it may do real I/O. */
  readonly trace?: ((line: string) => void) | undefined;
}

/** The options with their defaults. */
export interface Settings {
  readonly seed: number;
  readonly runs: number;
  readonly members: number;
  readonly faults: boolean;
  readonly setup: ((world: World) => unknown) | undefined;
  readonly trace: ((line: string) => void) | undefined;
}

/** The seeds of a run's random sources are up to this much larger than its own. */
const SEED_OFFSET_MAX = 10_000_000;
/** Each pair of members has two rings, so memory grows with the square. */
const MEMBERS_MAX = 32;
const EXAMPLE = 'simulate({ seed: 1 }, async world => { ... })';

const OPTIONS = optionRules<SimulateOptions>({
  seed: NUMBER,
  runs: integerUpTo(Number.MAX_SAFE_INTEGER),
  members: integerUpTo(MEMBERS_MAX),
  faults: BOOLEAN,
  setup: FUNCTION,
  trace: FUNCTION,
});

/** Validates the arguments of `simulate` and applies the defaults. Throws StartError. */
export function resolveSettings(options: SimulateOptions, scenario: unknown): Settings {
  checkOptionsArgument(EXAMPLE, options, OPTIONS);
  if (typeof scenario !== 'function')
    throw invalidArgument(`the scenario ${mustBe(`a function, as in ${EXAMPLE}`, scenario)}`);
  const { seed, runs = 1, members = 3, faults = true, setup, trace } = options;
  if (!Number.isInteger(seed) || !Number.isSafeInteger(Math.abs(seed) + runs + SEED_OFFSET_MAX)) {
    const remedy = 'use 1, or Number(process.env.SEED ?? 1) to take it from the environment';
    throw invalidOption(`seed must be an integer between -9e15 and 9e15, not ${seed}; ${remedy}`);
  }
  return { seed, runs, members, faults, setup, trace };
}

function integerUpTo(max: number): ValueRule {
  const isValid = (value: number): boolean => Number.isInteger(value) && value >= 1 && value <= max;
  return value =>
    NUMBER(value) ?? (isValid(value as number) ? undefined : `must be an integer from 1 to ${max}, not ${value}`);
}
