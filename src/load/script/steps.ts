/** Times the steps of a script's iterations in one phase, by name. */
import { inspect } from 'node:util';
import type { BenchStep } from '../../client/bench-script.js';
import { Histogram, type LatencySummary } from '../histogram.js';
import { formatThrown, isCancellation } from './errors.js';

/** The steps with one name that have ended in a phase. */
export interface StepResult {
  readonly name: string;
  /** The number of successful steps. */
  readonly calls: number;
  readonly perSecond: number;
  readonly errors: number;
  /** The message of the first error. */
  readonly firstError?: string | undefined;
  /** Of the successful steps. Undefined without one. */
  readonly latencyMs?: LatencySummary;
}

class StepCounts {
  errors = 0;
  firstError: string | undefined;
  readonly latencies = new Histogram();
}

const NAMES_MAX = 100;
const NAME_CHARS_MAX = 100;

export class Steps {
  readonly #counts = new Map<string, StepCounts>();
  readonly #onMisuse: (error: TypeError) => void;

  /** `onMisuse` receives the error for invalid arguments, which the script might catch. */
  constructor(onMisuse: (error: TypeError) => void) {
    this.#onMisuse = onMisuse;
  }

  readonly step: BenchStep = async (name, run) => {
    if (typeof run !== 'function') this.#reject(`step(${inspect(name)}, …) requires a function, got ${typeof run}`);
    const counts = this.#counts.get(name) ?? this.#add(name);
    const startMs = performance.now();
    try {
      const result = await run();
      counts.latencies.record(performance.now() - startMs);
      return result;
    } catch (thrown) {
      if (!isCancellation(thrown) && counts.errors++ === 0) counts.firstError = formatThrown(thrown);
      throw thrown;
    }
  };

  /** Returns the results in the order of the first use. */
  summarize(seconds: number): StepResult[] {
    return [...this.#counts].map(([name, { errors, firstError, latencies }]) => ({
      name,
      calls: latencies.count,
      perSecond: seconds > 0 ? latencies.count / seconds : 0,
      errors,
      firstError,
      ...(latencies.count > 0 && { latencyMs: latencies.summary() }),
    }));
  }

  #add(name: string): StepCounts {
    if (typeof name !== 'string' || name === '' || name.length > NAME_CHARS_MAX) {
      this.#reject(`the name of a step must be a string of 1 to ${NAME_CHARS_MAX} characters, got ${inspect(name)}`);
    }
    if (this.#counts.size === NAMES_MAX) {
      this.#reject(`steps may have ${NAMES_MAX} names, and ${inspect(name)} is one more; leave IDs out of the names`);
    }
    const counts = new StepCounts();
    this.#counts.set(name, counts);
    return counts;
  }

  #reject(message: string): never {
    const error = new TypeError(message);
    this.#onMisuse(error);
    throw error;
  }
}
