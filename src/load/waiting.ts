/** Promise and timer helpers of the load generators. */

export interface Deferred {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export function delay(ms: number): Promise<void> {
  return new Promise(resolve => {
    setTimeout(resolve, ms);
  });
}

/** Waits for `ms`. If `failure` rejects first, rejects too and clears the timer. */
export async function delayOrReject(failure: Promise<void>, ms: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const time = new Promise<void>(resolve => {
    timer = setTimeout(resolve, ms);
  });
  try {
    await Promise.race([failure, time]);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits for all connections to open. If one fails, closes the others and rejects. */
export async function openAll<C extends { close(): void }>(opening: readonly Promise<C>[]): Promise<C[]> {
  const settled = await Promise.allSettled(opening);
  const failure = settled.find(result => result.status === 'rejected');
  const open = settled.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
  if (failure === undefined) return open;
  for (const connection of open) connection.close();
  throw failure.reason;
}

export function createDeferred(): Deferred {
  let resolve!: () => void;
  let reject!: (error: Error) => void;
  const promise = new Promise<void>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  // The promise may reject before its owner awaits it, which must not be an unhandled rejection.
  promise.catch(() => undefined);
  return { promise, resolve, reject };
}

/** Calls `allow` to admit `rate` calls per second. Catches up on the calls missed while this process was busy. */
export function tickAtRate(rate: number, allow: (more: number) => void): NodeJS.Timeout {
  const fromMs = performance.now();
  let allowed = 0;
  return setInterval(() => {
    const due = Math.floor(((performance.now() - fromMs) * rate) / 1000);
    if (due === allowed) return;
    allow(due - allowed);
    allowed = due;
  }, 1).unref();
}
