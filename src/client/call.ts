/**
 * The client's rim: where a call leaves the user's program, and where its failure comes back.
 *
 * An error is made where the answer arrives, far from the program's own lines. On its way out it is given the stack of
 * whoever awaits the call: V8 knows them once the call has failed, so that calls that succeed pay nothing.
 */

import { EMPTY_BYTES } from '../base/bytes.js';
import type { Method } from '../wire/methods.js';
import { CALL_OPTIONS, checkOptions, type OptionRules } from './arguments.js';
import { type CallOptions, type Channel, EtcdError } from './channel.js';
import { fromDecodeError } from './errors.js';

/** How a call's arguments become its request, and the response its result. */
export interface CallForm<Result> {
  readonly encode: () => Uint8Array;
  readonly decode: (response: Uint8Array) => Result;
  /** Default: those of every call. */
  readonly options?: OptionRules;
}

/** The request of calls that say no more than their name. */
export function noRequest(): Uint8Array {
  return EMPTY_BYTES;
}

/** The result of calls whose response says no more than that they are done. */
export function nothing(): void {}

/** Makes one call. Rejects with TypeError for wrong arguments, with EtcdError, or with the signal's reason. */
export async function call<Result>(
  channel: Channel,
  method: Method,
  options: CallOptions | undefined,
  { encode, decode, options: rules = CALL_OPTIONS }: CallForm<Result>,
): Promise<Result> {
  try {
    checkOptions(options, rules);
    return decode(await channel.unary(method, encode(), options));
  } catch (error) {
    throw atCaller(error, options, call);
  }
}

/** Settles as `work` does: something that is made of several calls, by functions of the client. */
export async function traced<Value>(work: Promise<Value>, options?: CallOptions): Promise<Value> {
  try {
    return await work;
  } catch (error) {
    throw atCaller(error, options, traced);
  }
}

/**
 * The error with the present stack, less `within` and what that called. Errors that are not the call's own stay as they
 * are: the reason of the caller's signal, and what is no EtcdError.
 */
export function atCaller(thrown: unknown, options: CallOptions | undefined, within?: (...args: never[]) => unknown) {
  const error = fromDecodeError(thrown);
  if (!(error instanceof EtcdError) || error === options?.signal?.reason) return error;
  const { stack } = error;
  Error.captureStackTrace(error, within);
  // Nobody awaits: the place where it was made says more than nothing.
  if (stack !== undefined && !error.stack?.includes('\n    at ')) error.stack = stack;
  return error;
}
