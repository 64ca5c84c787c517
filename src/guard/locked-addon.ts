/** Makes every call of lmdb's addon, and every write transaction as a whole, hold the termination lock. */
import type { TerminationLock } from '../transport/termination-lock.js';

type NativeFunction = (this: unknown, ...args: unknown[]) => unknown;
type NativeClass = new (...args: unknown[]) => object;

interface NativeEnvironment {
  beginTxn(flags: number): void;
  commitTxn(): boolean;
  abortTxn(): void;
}

/** The exports of the addon. The names of its classes are capitalized. */
export interface LmdbAddon {
  [name: string]: unknown;
  Env: new () => NativeEnvironment;
}

/** Replaces the addon's exports in this thread. Call it before lmdb's JavaScript is loaded. */
export function lockAddon(addon: LmdbAddon, lock: TerminationLock): void {
  for (const name of Object.getOwnPropertyNames(addon)) {
    const value = addon[name];
    if (typeof value !== 'function') continue;
    const isClass = /^[A-Z]/.test(name);
    addon[name] = isClass ? lockClass(value as NativeClass, lock) : lockFunction(value as NativeFunction, lock);
  }
  addon.Env = class extends addon.Env {
    override beginTxn(flags: number): void {
      lock.acquire();
      super.beginTxn(flags);
    }

    override commitTxn(): boolean {
      try {
        return super.commitTxn();
      } finally {
        // A commit that fails also ends the transaction.
        lock.release();
      }
    }

    override abortTxn(): void {
      super.abortTxn();
      lock.release();
    }
  };
}

/** Locks koffi's `load` and `func`, which the storage uses on macOS. The declared functions need no lock. */
export function lockDeclarations(koffi: { load: NativeFunction }, lock: TerminationLock): void {
  const load = lockFunction(koffi.load, lock);
  koffi.load = (...args) => {
    const library = load(...args) as { func: NativeFunction };
    return Object.defineProperty(library, 'func', { value: lockFunction(library.func, lock) });
  };
}

function lockFunction(native: NativeFunction, lock: TerminationLock): NativeFunction {
  return function (...args) {
    return lock.hold(() => native.apply(this, args));
  };
}

/** Returns a subclass, because the methods of a native class are read-only. */
function lockClass(Native: NativeClass, lock: TerminationLock): NativeClass {
  class Locked extends Native {
    constructor(...args: unknown[]) {
      lock.acquire();
      try {
        super(...args);
      } finally {
        lock.release();
      }
    }
  }
  for (const name of Object.getOwnPropertyNames(Native.prototype)) {
    if (name === 'constructor') continue;
    Object.defineProperty(Locked.prototype, name, { value: lockFunction(Native.prototype[name], lock) });
  }
  return Locked;
}
