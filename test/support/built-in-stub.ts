/** Replaces functions of Node's modules, also for code that has imported them by name. */
import { syncBuiltinESMExports } from 'node:module';

/** Returns the result of `action`, during which `module` has the given functions. */
export function withStubs<Result>(module: object, stubs: object, action: () => Result): Result {
  const originals = Object.fromEntries(Object.keys(stubs).map(name => [name, Reflect.get(module, name)]));
  Object.assign(module, stubs);
  syncBuiltinESMExports();
  try {
    return action();
  } finally {
    Object.assign(module, originals);
    syncBuiltinESMExports();
  }
}
