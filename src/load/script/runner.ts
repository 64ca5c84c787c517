/**
 * Runs a user's script against one cluster. It has a process of its own, so the script's module state belongs to one
 * cluster, its load on the thread can be measured, nothing that it prints reaches the command's standard output, and the
 * run survives its endless loop or `process.exit()`.
 *
 *     load -> setUp -> run, for each phase -> tearDown -> close
 *
 * A method rejects with an Error whose message is one line for the user.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { BenchStep } from '../../client/bench-script.js';
import { EtcdClient } from '../../client/client.js';
import type { ConnectOptions } from '../../client/connect-options.js';
import { createDeferred } from '../../runtime/deferred.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { allowManyListeners } from '../../runtime/signals.js';
import { Driver, type LoadProgress } from '../driver.js';
import type { Extent } from '../schedule.js';
import { estimatePutBytes } from '../store-size.js';
import type { CallFailures } from './call-failures.js';
import { CallRecorder, type MethodResult } from './call-recorder.js';
import { describeThrown, isCancellation } from './errors.js';
import { importScript, type Script } from './import-script.js';
import { Iterations } from './iterations.js';
import { MeasuredChannel } from './measured-channel.js';
import { type StepResult, Steps } from './steps.js';

/** What a phase of a script has measured, besides the iterations. */
export interface ScriptResult {
  readonly methods: readonly MethodResult[];
  readonly steps: readonly StepResult[];
  /** The errors of calls since the previous phase, or since `setup`. */
  readonly callFailures: readonly CallFailures[];
  /** The number of iterations on this cluster before the phase. */
  readonly earlierIterations: number;
  /** The number of successful iterations that have made a call of `client`, and ended before any response. */
  readonly unawaited: number;
  /** The mean duration of a successful iteration, without the time for which it was overdue. */
  readonly meanDurationMs: number;
  /** The first error that an iteration has thrown, with its file and line. */
  readonly firstError?: string | undefined;
}

export interface ScriptPhase extends Extent {
  readonly clients: number;
  readonly maxBacklog?: number | undefined;
  /** The phase ends early once the client's writes may have added this much to the store. */
  readonly maxBytes: number;
}

/** The time in which the script's last calls may end, so that no write follows the deletion of its keys. */
const DRAIN = { delayMs: 10, timeoutMs: 2_000 } as const;

export class ScriptRunner {
  readonly #ending = new AbortController();
  readonly #failure = createDeferred<string>();
  /** The script's path as the user wrote it. */
  #path = '';
  #script!: Script;
  #channel: MeasuredChannel | undefined;
  #client!: EtcdClient;
  #isSetUp = false;
  #data: unknown;
  #iterations = 0;
  #driver: Driver | undefined;
  #isStopped = false;

  constructor() {
    allowManyListeners(this.#ending.signal);
    // The process must live on to tear down, and to report its leases.
    process.on('uncaughtException', (error, origin) => {
      const thrown = describeThrown(error, this.#path);
      if (!this.#ending.signal.aborted)
        this.#failure.resolve(`${thrown} (unhandled, outside of an iteration's promise)`);
      // The signal makes the script's workers reject. The error of a listener is an exception, also if it is async.
      else if (origin === 'uncaughtException' && !isCancellation(error)) {
        this.#failure.resolve(`${thrown} (after the run had aborted \`signal\`)`);
      }
    });
  }

  /** Resolves with the first error that ends the run, but is not the result of another method. */
  waitForFailure(): Promise<string> {
    return this.#failure.promise;
  }

  async load(path: string, hasTsx: boolean): Promise<void> {
    this.#path = path;
    this.#script = await importScript(path, hasTsx);
  }

  async setUp(access: ConnectOptions & { readonly endpoints: string[] }, prefix: string): Promise<void> {
    const channel = new MeasuredChannel(access);
    const client = new EtcdClient(channel).namespace(prefix);
    this.#channel = channel;
    this.#client = client;
    // The service under test may have clients of its own, which publish their retries too.
    subscribe('kvorum:client:retry', retry => channel.failures.excuse((retry as { method: string }).method));
    try {
      this.#data = await this.#script.setup?.({ ...access, client, prefix, signal: this.#ending.signal });
    } catch (thrown) {
      throw new Error(describeThrown(thrown, this.#path));
    }
    this.#isSetUp = true;
    // Errors that `setup` has handled, such as that for a user who exists, do not fail the run.
    channel.failures.take();
  }

  async run({ clients, maxBytes, ...extent }: ScriptPhase) {
    const channel = this.#channel!;
    const earlierIterations = this.#iterations;
    const driver = new Driver(clients);
    let leftBytes = maxBytes;
    const steps = new Steps(error => this.#failure.resolve(describeThrown(error, this.#path)));
    const load = new Iterations(driver, channel, () => this.#iterate(steps.step));
    this.#isStopped = false;
    channel.recorder = new CallRecorder();
    channel.onWrite = requestBytes => {
      leftBytes -= estimatePutBytes(requestBytes);
      if (leftBytes <= 0) this.stop();
    };
    this.#driver = driver;
    const phase = await driver.run(load, extent).finally(() => load.close());
    const script: ScriptResult = {
      methods: channel.recorder.summarize(),
      steps: steps.summarize(phase.seconds),
      callFailures: channel.failures.take(),
      earlierIterations,
      unawaited: load.unawaited,
      meanDurationMs: load.totalMs / Math.max(1, phase.requests),
      firstError: load.firstThrown && describeThrown(load.firstThrown.value, this.#path),
    };
    return { ...phase, script, isCutShort: this.#isStopped };
  }

  readProgress(): LoadProgress | undefined {
    return this.#driver?.readProgress();
  }

  /** Starts no more iterations in the current phase. */
  stop(): void {
    this.#isStopped = true;
    this.#driver?.stop();
  }

  /** Returns the CPU time of this process, or undefined if it has a child process, whose time is unknown here. */
  readCpuMicros(): number | undefined {
    const { user, system } = process.cpuUsage();
    return process.getActiveResourcesInfo().includes('ProcessWrap') ? undefined : user + system;
  }

  /** Returns whether `client` has made a call. */
  hasCalled(): boolean {
    return this.#channel!.responses + this.#channel!.pendingCalls > 0;
  }

  /** Returns whether {@link tearDown} will call the script's `teardown`. */
  hasTeardown(): boolean {
    return this.#isSetUp && this.#script.teardown !== undefined;
  }

  /** Ends the script's workers, and then runs its `teardown`, which may await them. */
  async tearDown(): Promise<void> {
    this.stop();
    this.#ending.abort();
    try {
      if (this.#isSetUp) await this.#script.teardown?.({ client: this.#client, data: this.#data });
    } catch (thrown) {
      throw new Error(`teardown() has failed: ${describeThrown(thrown, this.#path)}`);
    }
  }

  /** Closes the client, and lets the process exit when it is idle. Resolves with the leases that the client has left. */
  async close(): Promise<bigint[]> {
    const channel = this.#channel;
    // A worker may react to the signal with a call, such as the release of its lock.
    await new Promise(setImmediate);
    await poll(realClock, () => !channel?.pendingCalls, DRAIN);
    channel?.close();
    process.channel?.unref();
    return [...(channel?.leaseIds ?? [])];
  }

  #iterate(step: BenchStep): Promise<unknown> {
    const { default: iterate } = this.#script;
    try {
      return Promise.resolve(iterate({ client: this.#client, iteration: this.#iterations++, data: this.#data, step }));
    } catch (thrown) {
      return Promise.reject(thrown);
    }
  }
}
