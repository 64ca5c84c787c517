/** Helpers for the adapters that wrap or reorder the user's test and hook functions. */

/** A test or a hook. It may take a `done` callback after the runner's arguments. */
export type UserFunction = (this: unknown, ...args: unknown[]) => unknown;

/** Calls `fn`, and resolves when it has finished: by its promise, or by its `done` callback if it declares one. */
export async function callToCompletion(fn: UserFunction, self: unknown, args: readonly unknown[]): Promise<unknown> {
  if (fn.length !== args.length + 1) return await fn.call(self, ...args);
  return await new Promise<void>((resolve, reject) => {
    fn.call(self, ...args, (error?: unknown) => (error ? reject(error) : resolve()));
  });
}

/** Moves `item` to the end of `list`. The fixture's cleanup has to run after the user's, which may use the cluster. */
export function moveToEnd<T>(list: T[], item: T | undefined): void {
  const at = list.indexOf(item as T);
  if (at >= 0) list.push(...list.splice(at, 1));
}

/** Returns a hook that declares no parameters, which runners would take for a `done` callback or a list of fixtures. */
export function withoutParameters<T>(hook: (args: unknown[], self: unknown) => T): (this: unknown) => T {
  return function (this: unknown) {
    // biome-ignore lint/complexity/noArguments: vitest also rejects a rest parameter
    return hook([...arguments], this);
  };
}
