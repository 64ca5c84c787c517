/** Counts the leases that an action may end, and their keys. */
import { assessHealth } from '../../lab/health.js';
import type { Lease, LeasePage } from '../../lab/responses.js';
import { formatKey, listLeaseKeys } from '../format/names.js';
import { type DueLeases, NAMED_KEYS_MAX } from '../format/questions.js';
import { request } from './api.js';
import { mayReadAllKeys, session } from './session.js';
import { state } from './store.js';

/** The lab needs a round trip among the members for every 100 leases, so a larger page is slow over delayed links. */
const PAGE_LEASES = 200;
/** The user waits for the count, so no further page is read after this time. */
const READ_MS_MAX = 1_000;

/** Returns the leases whose remaining TTL is at most `seconds`. Rejects with the reason if it cannot read them. */
export async function countDueLeases(seconds: number): Promise<DueLeases> {
  const current = state.peek();
  if (current === null || !assessHealth(current).hasQuorum) throw new Error('there is no quorum');
  if (session.peek().needsLogIn) throw new Error('you are not logged in');
  const untilMs = performance.now() + READ_MS_MAX;
  const due: Lease[] = [];
  let next: string | undefined;
  do {
    const from = next === undefined ? '' : `&from=${next}`;
    const page = await request<LeasePage>(`/lab/leases?limit=${PAGE_LEASES}&keyLimit=${NAMED_KEYS_MAX}${from}`);
    due.push(...page.leases.filter(({ ttl }) => ttl <= seconds));
    next = page.next;
  } while (next !== undefined && performance.now() < untilMs);
  const keys = due.map(listLeaseKeys);
  return {
    leases: due.length,
    names: keys
      .flatMap(({ names }) => names)
      .slice(0, NAMED_KEYS_MAX)
      .map(formatKey),
    count: keys.reduce((sum, { count }) => sum + count, 0),
    isPartial: next !== undefined || !mayReadAllKeys(session.peek()),
  };
}
