/**
 * Starts long-lived work outside of the caller's async context. A thread, socket or timer keeps the AsyncLocalStorage
 * values of the code that has created it, so a cluster would otherwise log with the fields of one early request.
 */
import { AsyncResource } from 'node:async_hooks';

/** The descriptions of the symbols under which a resource has those values, before and since Node.js 24. */
const CONTEXT_SYMBOLS: readonly unknown[] = ['kResourceStore', 'context_frame'];

/** Exported for the simulator, which reports a scenario that uses it. */
export const emptyScope = new AsyncResource('Kvorum');
// Node has no call that leaves every storage, and this module may itself be loaded by a request.
for (const symbol of Object.getOwnPropertySymbols(emptyScope)) {
  if (CONTEXT_SYMBOLS.includes(symbol.description)) Reflect.deleteProperty(emptyScope, symbol);
}

/** Runs `work`, and everything that it starts, without the values of any AsyncLocalStorage. */
export function withoutAsyncContext<Result>(work: () => Result): Result {
  return emptyScope.runInAsyncScope(work);
}
