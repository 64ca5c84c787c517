/** Injects the request faults of a schedule, one after the other. */

import { plural } from '../../../base/prose.js';
import type { Cluster } from '../../../host/cluster/cluster.js';
import type { HeldRequest, RequestMethod, Trace } from '../../../host/intercept/types.js';
import { sleep } from '../../../runtime/clock.js';
import { realClock } from '../../../runtime/real-clock.js';
import { poll } from '../../../runtime/retry.js';
import { type ChaosContext, injectBackgroundRule } from './context.js';
import type { RequestFault } from './schedule.js';

const WRITES: readonly RequestMethod[] = ['Put', 'Txn', 'DeleteRange'];

/** A stall does not wait for a lease with more time to live. This is the default TTL of most clients' locks. */
const TTL_SECONDS_MAX = 10;
/** Maximum time that a stall waits for leases, which every leader change extends. */
const EXPIRY_MS_MAX = (TTL_SECONDS_MAX + 2) * 1_000;
const EXPIRY_POLL_MS = 100;
/** Maximum number of leases whose TTL a stall reads. */
const LEASES_MAX = 100;

/** Maximum number of writes among which a stall chooses. */
const CANDIDATES_MAX = 8;

const ERROR_TEXTS = {
  timeout: { before: 'a write times out and is not applied', after: 'a write is applied, but times out' },
  disconnect: {
    before: 'a connection drops before its write is applied',
    after: 'a write is applied, but its connection drops',
  },
} as const;

/** Resolves when the fault has hit a write and is over. */
export async function injectRequestFault(context: ChaosContext, fault: RequestFault): Promise<void> {
  if (fault.kind === 'stall') return await stall(context, fault.skip, fault.delayMs);
  const { skip, error, when } = fault;
  await injectBackgroundRule(context.cluster, { method: WRITES, skip, error, when }).triggered;
  context.noteFault(ERROR_TEXTS[error][when]);
}

/** Delays a write at the worst moment: until the leases have expired and another write has changed its key. */
async function stall(context: ChaosContext, skip: number, delayMs: number): Promise<void> {
  const { cluster, signal, note, noteFault } = context;
  const write = await holdWrite(cluster, skip);
  try {
    const key = write.keys.find(({ operation }) => operation === 'put')?.key;
    noteFault(`the network stalls all keep-alives, and a ${write.method} of ${write.key ?? 'no key'}`);
    await expireLeases(context);
    using laterWrites = cluster.trace({ method: WRITES, key });
    await Promise.race([waitForChange(laterWrites), sleep(realClock, delayMs, { signal })]);
    note('the stalled write continues');
  } finally {
    write.release();
  }
}

/** Prefers a put without a lease. A write with a lease fails once that has expired, so it cannot reveal a lost lock. */
async function holdWrite(cluster: Cluster, skip: number): Promise<HeldRequest> {
  for (let candidate = 1; ; candidate++) {
    const rule = injectBackgroundRule(cluster, { method: WRITES, skip: candidate === 1 ? skip : 0, hold: true });
    const write = await rule.next();
    const isPlainPut = write.lease === undefined && write.keys.some(({ operation }) => operation === 'put');
    if (isPlainPut || candidate === CANDIDATES_MAX) return write;
    write.release();
  }
}

async function waitForChange(writes: Trace): Promise<void> {
  for await (const { code, succeeded } of writes) if (code === 0 && succeeded !== false) return;
}

/** Holds all keep-alives until the leases with a short TTL have expired. The clock is not advanced: etcd cannot do that. */
async function expireLeases({ cluster, client, signal, note }: ChaosContext): Promise<void> {
  using _keepAlives = injectBackgroundRule(cluster, {
    method: 'LeaseKeepAlive',
    hold: true,
    times: Number.POSITIVE_INFINITY,
  });
  const deadlineMs = realClock.nowMs() + EXPIRY_MS_MAX;
  const ids = (await client.leases({ signal })).slice(0, LEASES_MAX);
  const isExpiring = await Promise.all(
    ids.map(async id => ((await client.leaseTimeToLive(id, { signal }))?.ttlSeconds ?? 0) <= TTL_SECONDS_MAX),
  );
  const expiring = ids.filter((_, at) => isExpiring[at]);
  let remaining = expiring;
  const haveEnded = async (): Promise<boolean> => {
    const alive = new Set(await client.leases({ signal }));
    remaining = remaining.filter(id => alive.has(id));
    return remaining.length === 0;
  };
  await poll(realClock, haveEnded, { delayMs: EXPIRY_POLL_MS, deadlineMs, signal });
  const ended = expiring.length - remaining.length;
  if (ended > 0) note(`${plural(ended, 'lease')} expired or ${ended === 1 ? 'was' : 'were'} revoked`);
}
