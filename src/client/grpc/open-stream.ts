/**
 * Opens HTTP/2 streams without the most expensive step of `session.request`.
 *
 * Node binds an internal function with `AsyncResource#bind` for every request, calls it once and discards it. `bind`
 * also defines a deprecated accessor on the result, which costs about a third of the CPU time of an entire call. For the
 * duration of the synchronous `request`, a version without the accessor therefore binds that one function. It keeps the
 * async context, and leaves every other function to the original.
 */
import { AsyncResource } from 'node:async_hooks';
import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2';

type Bind = (this: AsyncResource, callback: () => unknown, ...rest: unknown[]) => unknown;

/** If Node renames the function, calls are slower but still correct. */
const NODE_CALLBACK_NAME = 'bound requestOnConnect';

const prototype = AsyncResource.prototype as { bind: Bind };
const originalBind = prototype.bind;

const bindCheaply: Bind = function (callback, ...rest) {
  if (callback?.name !== NODE_CALLBACK_NAME) return originalBind.call(this, callback, ...rest);
  return () => this.runInAsyncScope(callback);
};

/** Returns `session.request(headers)`. */
export function openStream(session: ClientHttp2Session, headers: OutgoingHttpHeaders): ClientHttp2Stream {
  // Another library may have replaced the method, or frozen the prototype.
  if (prototype.bind !== originalBind || !Reflect.set(prototype, 'bind', bindCheaply)) return session.request(headers);
  try {
    return session.request(headers);
  } finally {
    prototype.bind = originalBind;
  }
}
