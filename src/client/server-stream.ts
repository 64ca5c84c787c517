/**
 * The answers of a call that has several, one after the other, as the reader takes them.
 *
 *     for await (const message of readStream(channel, Method.Snapshot, request)) ...
 *
 * A reader that is slow is waited for. Ending the iteration early ends the call.
 */
import type { Method } from '../wire/methods.js';
import {
  type CallOptions,
  type Channel,
  type ClientStream,
  clockOf,
  type EtcdError,
  type StreamListener,
} from './channel.js';
import { Scope } from './scope.js';

/** Messages that may wait for their reader before the server is asked to stop for a while. */
const waitingMax = 16;

/** Yields the encoded messages. Rejects with EtcdError, or with the signal's reason; what came until then was no whole. */
export async function* readStream(
  channel: Channel,
  method: Method,
  request: Uint8Array,
  options?: CallOptions,
): AsyncGenerator<Uint8Array, void> {
  const scope = new Scope(clockOf(channel), options);
  const messages: Uint8Array[] = [];
  let end: { error: EtcdError | undefined } | undefined;
  let wake = (): void => {};
  let isBegun = false;
  const listener: StreamListener = {
    message(bytes) {
      isBegun = true;
      messages.push(bytes);
      if (messages.length === waitingMax) stream.pause();
      wake();
    },
    end(error) {
      end = { error };
      wake();
    },
  };
  const open = (): ClientStream => {
    const opened = channel.stream(method, listener);
    opened.send(request);
    opened.halfClose();
    return opened;
  };
  let stream = open();
  const onAbort = (): void => wake();
  scope.signal.addEventListener('abort', onAbort);
  try {
    for (let renewals = 0; ; ) {
      scope.signal.throwIfAborted();
      const message = messages.shift();
      if (message !== undefined) {
        if (messages.length === waitingMax / 2) stream.resume();
        yield message;
        continue;
      }
      if (end?.error !== undefined) {
        const mayRenew = !isBegun && renewals++ === 0 && channel.isLoginRefusal?.(end.error, stream) === true;
        if (!mayRenew) throw end.error;
        end = undefined;
        stream = open();
      }
      if (end !== undefined) return;
      const woken = new Promise<void>(resolve => {
        wake = resolve;
      });
      await (channel.awaited?.(woken) ?? woken);
    }
  } finally {
    scope.signal.removeEventListener('abort', onAbort);
    scope.end();
    stream.cancel();
  }
}
