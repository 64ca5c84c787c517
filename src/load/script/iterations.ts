/**
 * The load of a script in one phase. An iteration takes the place of a request.
 *
 * Invariant: the event loop turns, however little an iteration waits and however long it computes. Otherwise responses
 * and timers would wait until the phase ends.
 */
import { InFlightMap } from '../../base/in-flight-map.js';
import { plural } from '../../base/prose.js';
import { EtcdError } from '../../client/channel.js';
import { GrpcCode } from '../../wire/errors.js';
import { type Driver, type Load, RESPONSE_TIMEOUT_MS } from '../driver.js';
import { formatThrown } from './errors.js';
import type { MeasuredChannel } from './measured-channel.js';

interface Iteration {
  readonly id: number;
  /** The time from which its latency counts. */
  readonly dueMs: number;
  readonly startMs: number;
  /** The channel's count of responses at the start. */
  readonly responses: number;
  /** Whether it has made a call of `client` before its first `await`. */
  hasCalled: boolean;
}

/** The longest time for which iterations start without a turn of the event loop. */
const PUMP_MS_MAX = 50;
/** Bounds the memory of a script that does not await its calls. */
const PENDING_CALLS_MAX = 200_000;
const TOO_MANY_CALLS = `more than ${plural(PENDING_CALLS_MAX, 'call')} are pending; await each call, or lower --clients`;
const TIMEOUT_MESSAGE = `did not end within ${RESPONSE_TIMEOUT_MS / 1_000} s`;

export class Iterations implements Load {
  readonly connections = 1;
  /** The number of successful iterations that have made a call of `client`, and ended before any response. */
  unawaited = 0;
  /** The total duration of the successful iterations, without the time for which they were overdue. */
  totalMs = 0;
  /** The first value that an iteration has thrown. */
  firstThrown: { readonly value: unknown } | undefined;
  readonly #driver: Driver;
  readonly #channel: MeasuredChannel;
  readonly #iterate: () => Promise<unknown>;
  /** In the order of their start. */
  readonly #running = new InFlightMap<Iteration>();
  #nextId = 0;
  #hasEnded = false;
  #immediate: NodeJS.Immediate | undefined;

  /** `iterate` starts an iteration, and must not throw synchronously. */
  constructor(driver: Driver, channel: MeasuredChannel, iterate: () => Promise<unknown>) {
    this.#driver = driver;
    this.#channel = channel;
    this.#iterate = iterate;
  }

  pump(fromMs: number): void {
    this.#expireBefore(fromMs - RESPONSE_TIMEOUT_MS);
    let nowMs = fromMs;
    for (let left = this.#driver.available(nowMs); left > 0 && nowMs - fromMs < PUMP_MS_MAX; left--) {
      this.#start(nowMs);
      nowMs = performance.now();
    }
  }

  expire(): void {
    this.#expireBefore(Infinity);
  }

  close(): void {
    clearImmediate(this.#immediate);
  }

  #start(startMs: number): void {
    const iteration = {
      id: this.#nextId++,
      dueMs: this.#driver.start(startMs),
      startMs,
      responses: this.#channel.responses,
      hasCalled: false,
    };
    const { pendingCalls } = this.#channel;
    this.#running.set(iteration.id, iteration);
    this.#iterate().then(
      () => this.#end(iteration, GrpcCode.Ok, ''),
      thrown => {
        this.firstThrown ??= { value: thrown };
        this.#end(iteration, thrown instanceof EtcdError ? thrown.code : GrpcCode.Unknown, formatThrown(thrown));
      },
    );
    iteration.hasCalled = this.#channel.pendingCalls > pendingCalls;
    if (this.#channel.pendingCalls > PENDING_CALLS_MAX) this.#driver.abort(new Error(TOO_MANY_CALLS));
  }

  #end(iteration: Iteration, status: number, message: string): void {
    if (!this.#running.delete(iteration.id)) return;
    const nowMs = performance.now();
    const isAnswered = iteration.responses !== this.#channel.responses;
    this.#hasEnded = true;
    if (status === GrpcCode.Ok) {
      this.totalMs += nowMs - iteration.startMs;
      if (iteration.hasCalled && !isAnswered) this.unawaited++;
    }
    this.#driver.end(iteration.dueMs, status, message, nowMs);
    if (this.#driver.available(nowMs) === 0) return;
    // Only a response proves that the event loop has turned since the iteration's start.
    if (isAnswered) this.#start(nowMs);
    else this.#immediate ??= setImmediate(this.#pumpNow);
  }

  readonly #pumpNow = (): void => {
    this.#immediate = undefined;
    this.pump(performance.now());
  };

  /** Fails the iterations that have started before `limitMs`. They cannot be canceled, so their results are ignored. */
  #expireBefore(limitMs: number): void {
    for (const iteration of this.#running.values()) {
      if (iteration.startMs >= limitMs) return;
      if (!this.#hasEnded) this.#driver.abort(new Error(this.#explainHang()));
      this.#running.delete(iteration.id);
      this.#driver.end(
        iteration.dueMs,
        GrpcCode.DeadlineExceeded,
        `the iteration ${TIMEOUT_MESSAGE}`,
        performance.now(),
      );
    }
  }

  #explainHang(): string {
    const { pendingCalls } = this.#channel;
    const cause =
      pendingCalls > 0
        ? `the cluster has not responded to ${plural(pendingCalls, 'call')}; check it with kvorum status`
        : 'no call of `client` is pending, so check what else they await, such as a watch or a lock';
    return `the iterations ${TIMEOUT_MESSAGE}, and ${cause}`;
  }
}
