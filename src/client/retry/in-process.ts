/** Runs the calls and streams of an in-process channel in the attempt loop. */
import { cloneBytes } from '../../base/bytes.js';
import { type Channel, clockOf } from '../channel.js';
import { Attempts } from './attempts.js';
import { IDEMPOTENT_METHODS } from './policy.js';
import { RetryingStream } from './stream.js';

/** Returns `channel` with retries. Once `isClosed` returns true, `channel` must send nothing. */
export function withRetries(channel: Channel, isClosed: () => boolean): Channel {
  const clock = clockOf(channel);
  return {
    ...channel,
    unary(method, request, options) {
      const attempts = new Attempts(clock, 'in-process', method, options);
      // The caller may reuse its array. In this process, only reads get a second attempt.
      const bytes = IDEMPOTENT_METHODS.has(method) ? cloneBytes(request) : request;
      const deadlineMs = options?.timeoutMs === undefined ? undefined : clock.nowMs() + options.timeoutMs;
      return attempts.run(() => {
        attempts.isSent = !isClosed();
        if (deadlineMs === undefined) return channel.unary(method, bytes, options);
        return channel.unary(method, bytes, { ...options, timeoutMs: Math.max(deadlineMs - clock.nowMs(), 0) });
      });
    },
    stream(method, listener, options) {
      const stream = new RetryingStream(listener, new Attempts(clock, 'in-process', method));
      stream.start(() => stream.attach(responses => channel.stream(method, responses, options)));
      return stream;
    },
  };
}
