/** Runs the calls and streams of an in-process channel in the attempt loop. */
import { cloneBytes } from '../../base/bytes.js';
import type { Method } from '../../wire/methods.js';
import { type Channel, clockOf } from '../channel.js';
import { Attempts, type RequestOptions } from './attempts.js';
import { IDEMPOTENT_METHODS } from './policy.js';
import { RetryingStream } from './stream.js';

/** Returns `channel` with retries. Once `isClosed` returns true, `channel` must send nothing. */
export function withRetries(channel: Channel, isClosed: () => boolean, isTraced = true): Channel {
  const clock = clockOf(channel);
  const createAttempts = (method: Method, options?: RequestOptions): Attempts =>
    Object.assign(new Attempts(clock, 'in-process', method, options), { isTraced });
  return {
    ...channel,
    unary(method, request, options) {
      const attempts = createAttempts(method, options);
      // The caller may reuse its array. In this process, only reads get a second attempt.
      const bytes = IDEMPOTENT_METHODS.has(method) ? cloneBytes(request) : request;
      const deadlineMs = options?.timeoutMs === undefined ? undefined : clock.nowMs() + options.timeoutMs;
      const attempt = (): Promise<Uint8Array> => {
        attempts.isSent = !isClosed();
        if (deadlineMs === undefined) return channel.unary(method, bytes, options);
        return channel.unary(method, bytes, { ...options, timeoutMs: Math.max(deadlineMs - clock.nowMs(), 0) });
      };
      return attempts.trace(() => attempts.run(attempt));
    },
    stream(method, listener, options) {
      const stream = new RetryingStream(listener, createAttempts(method));
      stream.start(() => stream.attach(responses => channel.stream(method, responses, options)));
      return stream;
    },
  };
}
