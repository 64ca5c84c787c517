/**
 * Opens HTTP/2 streams without the most expensive step of `session.request`.
 *
 * Node binds an internal function with `AsyncResource#bind` for every request, calls it once and discards it. In older
 * releases `bind` also defines a deprecated accessor on the result, which costs about a third of the CPU time of an
 * entire call. There, a version without the accessor binds that one function for the duration of the synchronous
 * `request`. It keeps the async context, and leaves every other function to the original.
 */
import { AsyncResource } from 'node:async_hooks';
import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2';

type Bind = (this: AsyncResource, callback: () => unknown, ...rest: unknown[]) => unknown;

/** If Node renames the function, calls are slower but still correct. */
export const NODE_CALLBACK_NAME = 'bound requestOnConnect';

const prototype = AsyncResource.prototype as { bind: Bind };
const originalBind = prototype.bind;

const bindCheaply: Bind = function (callback, ...rest) {
  if (callback?.name !== NODE_CALLBACK_NAME) return originalBind.call(this, callback, ...rest);
  return () => this.runInAsyncScope(callback);
};

/** Undefined until the first stream is opened. */
let isBindSlow: boolean | undefined;

/** Checks for the accessor without reading it, which would print a deprecation warning. */
function detectSlowBind(): boolean {
  const bound = originalBind.call(new AsyncResource('kvorum'), () => {});
  return Object.getOwnPropertyDescriptor(bound, 'asyncResource')?.get !== undefined;
}

/** Returns `session.request(headers)`. */
export function openStream(session: ClientHttp2Session, headers: OutgoingHttpHeaders): ClientHttp2Stream {
  isBindSlow ??= detectSlowBind();
  // Another library may have replaced the method, or frozen the prototype.
  const isPatched = isBindSlow && prototype.bind === originalBind && Reflect.set(prototype, 'bind', bindCheaply);
  if (!isPatched) return session.request(headers);
  try {
    return session.request(headers);
  } finally {
    prototype.bind = originalBind;
  }
}
