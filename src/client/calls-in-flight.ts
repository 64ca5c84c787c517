/**
 * Counts the calls of a client's public methods, for `drain()`.
 *
 * The channel cannot do that: a call such as `stm()` makes several requests, and must still send them during a drain.
 * Those requests therefore go to the channel directly, and not through `call`.
 */
import { nextRound } from '../runtime/clock.js';
import { createDeferred, type Deferred } from '../runtime/deferred.js';
import { type Method, methodByNumber } from '../wire/methods.js';
import { type CallOptions, type Channel, clockOf } from './channel.js';
import { ClosedError, setRequest } from './errors.js';
import { orAborted, Scope } from './scope.js';

const callsByChannel = new WeakMap<Channel, CallsInFlight>();

/** Returns the calls of the client that uses `channel`, and of its namespaces. */
export function callsOf(channel: Channel): CallsInFlight {
  let calls = callsByChannel.get(channel);
  if (calls === undefined) {
    calls = new CallsInFlight(channel);
    callsByChannel.set(channel, calls);
  }
  return calls;
}

class CallsInFlight {
  /** The scopes that a drain aborts. They share no signal, because adding a listener takes linear time. */
  readonly abortedByDrain = new Set<Scope>();
  readonly #channel: Channel;
  /** Set from the start of a drain until the channel is closed, which then rejects the calls itself. */
  #idle: Deferred | undefined;
  #count = 0;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  get isDraining(): boolean {
    return this.#idle !== undefined;
  }

  /** Counts a call until `end`. Returns false during a drain; the caller must then await `reject` instead. */
  begin(): boolean {
    if (this.isDraining) return false;
    this.#count += 1;
    return true;
  }

  end(): void {
    this.#count -= 1;
    if (this.#count === 0) this.#idle?.resolve();
  }

  /** Rejects in a later round of the event loop, so that a retry loop cannot block the responses to the other calls. */
  async reject(method?: Method): Promise<never> {
    await nextRound(clockOf(this.#channel));
    throw setRequest(new ClosedError(), { method: method && methodByNumber(method)?.name, outcome: 'not-sent' });
  }

  /** Waits for the calls in flight, and closes the channel, also if the wait is aborted or times out. */
  async drain(options: CallOptions | undefined): Promise<void> {
    const idle = this.#idle ?? createDeferred();
    const scope = new Scope(clockOf(this.#channel), options);
    this.#idle = idle;
    for (const each of this.abortedByDrain) each.abort(new ClosedError());
    try {
      if (this.#count > 0) await orAborted(idle.promise, scope.signal);
    } finally {
      scope.end();
      this.close();
    }
  }

  /** Closes the channel, and ends a drain. */
  close(): void {
    this.#channel.close?.();
    this.#idle?.resolve();
    this.#idle = undefined;
  }
}
