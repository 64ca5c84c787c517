/** Temporary replacements of properties. */
import { currentRun, type RunContext } from './context.js';

export type AnyFunction = (...args: unknown[]) => unknown;

/** Handles a call that a scenario makes. `original` is the replaced function, bound to `receiver`. */
export type Redirect = (call: {
  readonly run: RunContext;
  readonly args: unknown[];
  readonly receiver: unknown;
  readonly original: AnyFunction;
}) => unknown;

export class Patches {
  readonly #undos: (() => void)[] = [];

  /** Defines a property until `restore`. */
  define(target: object, key: string, descriptor: { value: unknown; writable: true } | { get(): unknown }): void {
    const previous = Object.getOwnPropertyDescriptor(target, key);
    const enumerable = previous?.enumerable ?? false;
    if (!Reflect.defineProperty(target, key, { configurable: true, enumerable, ...descriptor })) return;
    this.#undos.push(() => {
      // Other code may have installed or removed fake timers meanwhile.
      if ('value' in descriptor && Reflect.get(target, key) !== descriptor.value) return;
      if (previous === undefined) Reflect.deleteProperty(target, key);
      else Reflect.defineProperty(target, key, previous);
    });
  }

  /** Sets a property until `restore`. */
  set(target: object, key: string, value: unknown): void {
    this.define(target, key, { value, writable: true });
  }

  /**
   * Sends a scenario's calls of the method `key` to `redirect`. Other callers get the original. A reference
   * that outlives `restore` stays valid: it follows later runs, too.
   */
  redirect(target: object, key: string, redirect: Redirect, traps: ProxyHandler<AnyFunction> = {}): void {
    const current: unknown = Reflect.get(target, key);
    if (typeof current !== 'function') return;
    const apply = (method: AnyFunction, receiver: unknown, args: unknown[]): unknown => {
      const run = currentRun();
      if (run === undefined) return Reflect.apply(method, receiver, args);
      return redirect({ run, args, receiver, original: (...given) => Reflect.apply(method, receiver, given) });
    };
    this.set(target, key, new Proxy(current as AnyFunction, { ...traps, apply }));
  }

  /** Undoes all replacements. */
  restore(): void {
    for (const undo of this.#undos.splice(0).reverse()) undo();
  }
}
