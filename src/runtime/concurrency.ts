/** Sends a request for each of many leases, users, roles or transactions, without a round trip for each. */

/** Enough for thousands of requests per second at a round trip of 50 ms. */
const CONCURRENT_REQUESTS = 512;

/** Runs `action` concurrently in batches. After a failure it rejects only when no action is in progress. */
export async function forEachConcurrently<T>(items: Iterable<T>, action: (item: T) => Promise<unknown>): Promise<void> {
  const remaining = [...items];
  while (remaining.length > 0) {
    const results = await Promise.allSettled(remaining.splice(0, CONCURRENT_REQUESTS).map(action));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}
