/**
 * Exposes the responses of a server-streaming call as an async iterator.
 *
 *     for await (const message of readStream(channel, Method.Snapshot, request)) ...
 *
 * A slow consumer applies backpressure. Ending the iteration early cancels the call.
 */
import type { Timer } from '../runtime/clock.js';
import { EtcdErrorCode } from '../wire/errors.js';
import type { Method } from '../wire/methods.js';
import type { RequestHints } from '../wire/request-hints.js';
import { type CallOptions, type Channel, clockOf, type EtcdError, type StreamListener } from './channel.js';
import { errorFromCode, isTimeout } from './errors.js';
import { Scope } from './scope.js';

export interface ReadStreamOptions extends CallOptions {
  /** How long the reader waits while no byte arrives. A large message on a slow link may take longer. */
  readonly idleTimeoutMs?: number | undefined;
  readonly hints?: RequestHints;
}

/** The number of unread messages at which the stream is paused. */
const BUFFERED_MESSAGES_MAX = 16;

/** Yields the encoded messages. If it rejects, with EtcdError or the signal's reason, the sequence is incomplete. */
export async function* readStream(
  channel: Channel,
  method: Method,
  request: Uint8Array,
  options?: ReadStreamOptions,
): AsyncGenerator<Uint8Array, void> {
  const scope = new Scope(clockOf(channel), options);
  const messages: Uint8Array[] = [];
  let end: { error: EtcdError | undefined } | undefined;
  let wake = (): void => {};
  let hasStarted = false;
  const listener: StreamListener = {
    message(bytes) {
      hasStarted = true;
      messages.push(bytes);
      if (messages.length === BUFFERED_MESSAGES_MAX) stream.pause();
      wake();
    },
    end(error) {
      end = { error };
      wake();
    },
  };
  const stream = channel.stream(method, listener, { hints: options?.hints });
  stream.send(request);
  stream.halfClose();
  const onAbort = (): void => {
    if (!hasStarted && isTimeout(scope.signal.reason)) stream.reportTimeout?.();
    wake();
  };
  const startIdleTimer = (timeoutMs: number): Timer => {
    const { bytesRead = 0 } = stream;
    return clockOf(channel).setTimeout(() => {
      if ((stream.bytesRead ?? 0) > bytesRead) return wake();
      stream.reportTimeout?.();
      scope.abort(errorFromCode(EtcdErrorCode.ContextDeadlineExceeded));
    }, timeoutMs);
  };
  scope.signal.addEventListener('abort', onAbort);
  try {
    for (;;) {
      scope.signal.throwIfAborted();
      const message = messages.shift();
      if (message !== undefined) {
        if (messages.length === BUFFERED_MESSAGES_MAX / 2) stream.resume();
        yield message;
        continue;
      }
      if (end?.error !== undefined) throw end.error;
      if (end !== undefined) return;
      const woken = new Promise<void>(resolve => {
        wake = resolve;
      });
      const idleTimer = options?.idleTimeoutMs === undefined ? undefined : startIdleTimer(options.idleTimeoutMs);
      await (channel.awaited?.(woken) ?? woken);
      idleTimer?.close();
    }
  } finally {
    scope.signal.removeEventListener('abort', onAbort);
    scope.end();
    stream.cancel();
  }
}
