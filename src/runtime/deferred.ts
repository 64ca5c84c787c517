/** A promise with the functions that settle it. */
export interface Deferred<Value = void> {
  readonly promise: Promise<Value>;
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

/** Returns a pending promise. Its owner may be awaiting something else when it rejects, so that is not unhandled. */
export function createDeferred<Value = void>(): Deferred<Value> {
  let resolvers!: Omit<Deferred<Value>, 'promise'>;
  const promise = new Promise<Value>((resolve, reject) => {
    resolvers = { resolve, reject };
  });
  promise.catch(() => {});
  return { promise, ...resolvers };
}
