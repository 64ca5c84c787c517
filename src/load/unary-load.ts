/** Unary load: puts, ranges or transactions from prepared templates. */
import { type Calls, LoadConnection } from './connection.js';
import { Driver, type Load, type PhaseResult } from './driver.js';
import type { ClusterAccess } from './route.js';
import type { Extent } from './schedule.js';
import { Senders } from './senders.js';

export interface UnaryLoad extends ClusterAccess, Pick<Calls, 'templates' | 'chooseTemplate'> {
  /** Returns the index of the next key. */
  readonly nextKey: () => number;
  /** Default: one for each endpoint. */
  readonly connections?: number | undefined;
}

/** Opens the connections of a unary load. Rejects if they are too few for the server's stream limit. */
export function openUnaryLoad(driver: Driver, load: UnaryLoad): Promise<Load> {
  const calls: Calls = {
    ...load,
    start: nowMs => driver.start(nowMs),
    end: (startMs, status, message, nowMs) => driver.end(startMs, status, message, nowMs),
  };
  return Senders.open(driver, load, load.connections, (context, refill) => new LoadConnection(context, calls, refill));
}

/** Opens a unary load with `outstanding` calls in flight, runs one phase, and closes it. */
export async function runUnaryLoad(
  options: UnaryLoad & Extent & { readonly outstanding: number; readonly signal?: AbortSignal },
): Promise<PhaseResult> {
  const driver = new Driver(options.outstanding);
  const load = await openUnaryLoad(driver, options);
  return await driver.run(load, options).finally(() => load.close());
}

/** Returns a generator of key indexes below `keySpace`, in sequential or pseudorandom order. */
export function createKeyGenerator(order: 'sequential' | 'random', keySpace: number): () => number {
  let last = -1;
  if (order === 'sequential') {
    return () => {
      last = last + 1 === keySpace ? 0 : last + 1;
      return last;
    };
  }
  let state = 0x9e3779b9;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % keySpace;
  };
}
