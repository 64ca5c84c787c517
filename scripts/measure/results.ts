/** The content of docs/benchmarks.json: the figures of one build of kvorum on one machine. */
import type { Figure } from '../../src/cli/bench/figures.js';
import type { Machine } from '../../src/cli/bench/machine.js';
import type { Table } from '../../src/cli/bench/report/tables.js';

/** The versions and the machine, which all figures have in common. */
export interface Setup extends Pick<Machine, 'cpus' | 'cpuModel' | 'memoryBytes' | 'platform'> {
  readonly kvorum: string;
  /** A hash of the built package, which also differs between two commits of one version. */
  readonly build: string;
  /** A hash of the host name, which tells machines of the same type apart. */
  readonly host: string;
  readonly node: string;
  readonly etcd: string;
}

/** The result of a group of `kvorum bench compare`. */
export interface Comparison {
  /** The duration or the size of its measurements, in words. */
  readonly conditions: string;
  readonly figures: readonly Figure[];
  /** The number of failed requests. */
  readonly failed: number;
  /** The mean duration of an fsync on each side. */
  readonly fsyncMs: readonly (number | null)[];
  readonly caveats: readonly string[];
  /** The command line of one process of each side. */
  readonly commands: readonly string[];
}

/** The output of a program in bench/. */
export interface ProgramOutput {
  readonly tables: readonly Pick<Table, 'head' | 'rows'>[];
}

/** The result of a step, and the time that it took. */
export type StepResult = (Comparison | ProgramOutput) & { readonly seconds: number };

export interface Results {
  readonly setup: Setup;
  /** The day on which the first step began, in UTC. */
  readonly date: string;
  readonly steps: Readonly<Record<string, StepResult>>;
}

/** Returns the text of a file of results. */
export function formatResults(results: Results): string {
  // Six digits are more than any table shows.
  const shorten = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(6)) : value;
  // A list of numbers stays on one line.
  return `${JSON.stringify(results, shorten, 2).replace(/\[[-\d.e,\s]+\]/g, list => list.replace(/\s+/g, ''))}\n`;
}
