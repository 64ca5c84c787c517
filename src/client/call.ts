/**
 * Runs the calls of a client's public methods: counts them for a drain, and gives their errors the caller's stack trace.
 *
 * An error is created where the response arrives, so its stack does not contain the application's code. The stack is
 * therefore captured again on the way out, when V8 knows the async callers. Successful calls pay nothing for this.
 */

import { EMPTY_BYTES } from '../base/bytes.js';
import type { OptionRules } from '../runtime/option-rules.js';
import { Method } from '../wire/methods.js';
import { CALL_OPTIONS, checkOptions } from './arguments.js';
import { callsOf } from './calls-in-flight.js';
import { type CallOptions, type Channel, EtcdError } from './channel.js';
import { fromDecodeError, fromReadError } from './errors.js';
import type { RequestOptions } from './retry/attempts.js';
import { classify, type Failure } from './retry/failure.js';

/** Encodes the request of a call and decodes its response. */
interface CallCodec<Result> {
  readonly encode: () => Uint8Array;
  readonly decode: (response: Uint8Array) => Result;
  /** The rules for the call's options. Defaults to `CALL_OPTIONS`. */
  readonly options?: OptionRules;
}

/** Encodes a request that has no fields. */
export function encodeEmpty(): Uint8Array {
  return EMPTY_BYTES;
}

/** Discards a response that carries no result. */
export function ignoreResponse(): void {}

/** Makes a unary call. Rejects with TypeError for invalid arguments, with EtcdError, or with the signal's reason. */
export async function call<Result>(
  channel: Channel,
  method: Method,
  options: CallOptions | undefined,
  { encode, decode, options: rules = CALL_OPTIONS }: CallCodec<Result>,
): Promise<Result> {
  const calls = callsOf(channel);
  const isAccepted = calls.begin();
  try {
    if (!isAccepted) await calls.reject(method);
    checkOptions(options, rules);
    return decode(await channel.unary(method, encode(), options));
  } catch (error) {
    const isRead = method === Method.KvRange || method === Method.KvTxn;
    throw setCallerStack(isRead ? fromReadError(error) : error, options, call);
  } finally {
    if (isAccepted) calls.end();
  }
}

/** Sends a request. Before it rejects, it calls `onUnknownOutcome` if the request may have been applied. */
export async function sendTracked(
  channel: Channel,
  method: Method,
  request: Uint8Array,
  options: RequestOptions,
  onUnknownOutcome?: () => void,
): Promise<Uint8Array> {
  const failures: Failure[] = [];
  const tracked: RequestOptions = { ...options, onFailure: failure => failures.push(failure) };
  try {
    return await channel.unary(method, request, tracked);
  } catch (error) {
    if ((failures.at(-1) ?? classify(error)).outcome === 'unknown') onUnknownOutcome?.();
    throw error;
  }
}

/** Runs `work`, a call that consists of several requests. A drain waits for it, and its error gets the caller's stack. */
export async function runCall<Value>(
  channel: Channel,
  options: CallOptions | undefined,
  work: () => Promise<Value>,
): Promise<Value> {
  const calls = callsOf(channel);
  const isAccepted = calls.begin();
  try {
    return await (isAccepted ? work() : calls.reject());
  } catch (error) {
    throw setCallerStack(error, options, runCall);
  } finally {
    if (isAccepted) calls.end();
  }
}

/**
 * Replaces the error's stack trace with the current one, omitting `within` and the frames above it. Errors that do not
 * belong to the call are returned unchanged: the reason of the caller's signal, and anything but an EtcdError.
 */
export function setCallerStack(
  thrown: unknown,
  options: CallOptions | undefined,
  within?: (...args: never[]) => unknown,
) {
  const error = fromDecodeError(thrown);
  if (!(error instanceof EtcdError) || error === options?.signal?.reason) return error;
  const { stack } = error;
  Error.captureStackTrace(error, within);
  // No caller is awaiting the call, so the original stack is more useful than an empty one.
  if (stack !== undefined && !error.stack?.includes('\n    at ')) error.stack = stack;
  return error;
}
