/**
 * Makes the random values that a scenario draws depend on the seed.
 *
 * Where there are arguments, Node's function runs first and validates them. Its result is then overwritten.
 */
import { createHook } from 'node:async_hooks';
import crypto from 'node:crypto';
import { isAnyArrayBuffer } from 'node:util/types';
import type { Prng } from '../../base/prng.js';
import { defer } from '../../runtime/clock.js';
import { outside } from './context.js';
import type { AnyFunction, Patches, Redirect } from './patches.js';

const { randomFillSync, randomUUID } = crypto;

/** Node draws the bytes of this many UUIDs at once. */
const UUID_CACHE_SIZE = 128;

/** Redirects `Math.random` and the random functions of node:crypto and of the global `crypto`. */
export function redirectRandom(patches: Patches): void {
  const uuid: Redirect = ({ run }) => nextUuid(run.entropy);
  const bytes: Redirect = ({ run, args, original }) =>
    fill(
      run.entropy,
      outside(() => original(...args)),
    );
  const range: Redirect = ({ run, args }) => {
    outside(() => Reflect.apply(randomFillSync, crypto, args));
    return fill(run.entropy, args[0], args[1] as number | undefined, args[2] as number | undefined);
  };
  const integer: Redirect = ({ run, args, original }) => {
    outside(() => original(...args));
    const [min, max] = (args[1] === undefined ? [0, args[0]] : args) as [number, number];
    const fraction = (run.entropy.nextUint32() * 2 ** 21 + (run.entropy.nextUint32() >>> 11)) / 2 ** 53;
    return min + Math.floor(fraction * (max - min));
  };
  patches.redirect(Math, 'random', ({ run }) => run.time.clock.random());
  patches.redirect(crypto, 'randomUUID', uuid);
  patches.redirect(crypto, 'randomBytes', withCallback(bytes));
  patches.redirect(crypto, 'randomInt', withCallback(integer));
  patches.redirect(crypto, 'randomFill', withCallback(range));
  patches.redirect(crypto, 'randomFillSync', range);
  // `getRandomValues` of node:crypto calls that of `webcrypto`.
  for (const target of new Set<object>([crypto.webcrypto, globalThis.crypto ?? crypto.webcrypto])) {
    patches.redirect(target, 'randomUUID', uuid);
    patches.redirect(target, 'getRandomValues', bytes);
  }
}

/**
 * Uses up the UUIDs that Node has cached. The next call of a saved reference to `randomUUID` then refills the cache,
 * which resources.ts can detect.
 */
export function emptyUuidCache(): void {
  let hasRefilled = false;
  const hook = createHook({
    init(_id, type) {
      hasRefilled ||= type === 'RANDOMBYTESREQUEST';
    },
  }).enable();
  for (let count = 0; !hasRefilled && count <= UUID_CACHE_SIZE; count += 1) randomUUID();
  hook.disable();
  for (let count = 1; count < UUID_CACHE_SIZE; count += 1) randomUUID();
}

/** Adds the form of the function whose last argument is a callback. */
function withCallback(redirect: Redirect): Redirect {
  return call => {
    const callback = call.args.at(-1);
    if (typeof callback !== 'function') return redirect(call);
    const result = redirect({ ...call, args: call.args.slice(0, -1) });
    return defer(() => (callback as AnyFunction)(null, result));
  };
}

/** Overwrites `count` elements of a buffer or view from `offset` on, and returns it. */
function fill(entropy: Prng, target: unknown, offset = 0, count = Number.POSITIVE_INFINITY): unknown {
  const view = isAnyArrayBuffer(target) ? new Uint8Array(target) : (target as Uint8Array);
  const size = view.BYTES_PER_ELEMENT ?? 1;
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  const end = Math.min(bytes.length, (offset + count) * size);
  for (let at = offset * size; at < end; at += 1) bytes[at] = entropy.nextUint32();
  return target;
}

/** Returns a UUID of version 4. */
function nextUuid(entropy: Prng): string {
  return 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx'.replace(/[xy]/g, digit =>
    (digit === 'x' ? entropy.nextBelow(16) : 8 + entropy.nextBelow(4)).toString(16),
  );
}
