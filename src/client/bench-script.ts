/** The types of the functions that a script of `kvorum bench --script` exports. */
import type { EtcdClient } from './client.js';
import type { TlsOptions } from './connect-options.js';

/** The argument of a benchmark script's {@link BenchSetup} function. */
export interface BenchSetupContext {
  /** A network client in the namespace `prefix`. The report has a row for each method that it calls. */
  readonly client: EtcdClient;
  /** The client URLs of the cluster, for another client library. */
  readonly endpoints: string[];
  /** The prefix of the run's keys, such as `bench/k3f9/`. Another client library must put it before each key. */
  readonly prefix: string;
  /** Aborted after the last measurement. Workers and watches of the script must then end. */
  readonly signal: AbortSignal;
  /** The TLS settings of `client`, if the cluster uses TLS. */
  readonly tls?: TlsOptions;
  /** The user of `client`, if the run logs in. */
  readonly username?: string;
  /** The password of `username`. */
  readonly password?: string;
}

/**
 * The argument of a benchmark script's {@link BenchIteration} function.
 *
 * @typeParam Data - The result of the script's `setup`.
 */
export interface BenchIterationContext<Data = undefined> {
  /** The client that `setup` has received. All iterations share it. */
  readonly client: EtcdClient;
  /** The number of the iteration on this cluster, from 0. It continues through the warm-up and all measurements. */
  readonly iteration: number;
  /** The result of the script's `setup`, or undefined without one. */
  readonly data: Data;
  /** Measures a part of the iteration, which gets a row in the report. */
  readonly step: BenchStep;
}

/**
 * Runs a part of an iteration. The report has a row for each name, with its rate, latency and errors. An error fails the
 * run even if the iteration catches it, unless the run has `--allow-errors`.
 *
 * @typeParam Result - The result of `run`.
 * @param name - The name of the row: 1 to 100 characters. A script may use 100 names.
 * @param run - The work to measure.
 * @returns A promise that settles as `run` does.
 * @example
 * const flag = await step('read flag', () => service.readFlag('a'));
 */
export type BenchStep = <Result>(name: string, run: () => Result | PromiseLike<Result>) => Promise<Result>;

/**
 * The argument of a benchmark script's {@link BenchTeardown} function.
 *
 * @typeParam Data - The result of the script's `setup`.
 */
export interface BenchTeardownContext<Data = undefined> {
  /** The client that `setup` has received. The run's keys still exist. */
  readonly client: EtcdClient;
  /** The result of the script's `setup`, or undefined without one. */
  readonly data: Data;
}

/**
 * The optional export `setup` of a script for `kvorum bench --script`. It runs once for each cluster, before the first
 * iteration.
 *
 * @typeParam Data - The result, which each iteration receives as `data`.
 * @param context - The client, and the settings for another client library.
 * @returns The data for the iterations.
 * @example
 * export const setup: BenchSetup<Lease> = ({ client }) => client.lease({ ttlSeconds: 10 });
 */
export type BenchSetup<Data = undefined> = (context: BenchSetupContext) => Data | Promise<Data>;

/**
 * The default export of a script for `kvorum bench --script`. Its calls overlap. An iteration ends when its promise
 * settles, and counts as failed if that rejects.
 *
 * @typeParam Data - The result of the script's `setup`.
 * @param context - The client, the number of the iteration, the result of `setup`, and `step`.
 * @returns A promise that settles when the iteration's requests have ended. Its value is ignored.
 * @example
 * const iterate: BenchIteration = ({ client, iteration }) => client.put(`jobs/${iteration}`, 'new');
 * export default iterate;
 */
export type BenchIteration<Data = undefined> = (context: BenchIterationContext<Data>) => Promise<unknown>;

/**
 * The optional export `teardown` of a script for `kvorum bench --script`. It runs once for each cluster whose `setup` has
 * succeeded, after `signal` was aborted, also if the run has failed or was interrupted. Its error fails the run.
 *
 * @typeParam Data - The result of the script's `setup`.
 * @param context - The client, and the result of `setup`.
 * @returns Any value. The run waits for a promise for up to 30 s.
 * @example
 * export const teardown: BenchTeardown<Service> = ({ data: service }) => service.close();
 */
export type BenchTeardown<Data = undefined> = (context: BenchTeardownContext<Data>) => unknown;
