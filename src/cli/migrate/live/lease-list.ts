/**
 * A linearizable list of a cluster's leases.
 *
 * A member responds to LeaseLeases from its own state, however far it lags. Its list is therefore used only after that
 * same member has served a linearizable read, for which it has to catch up.
 */
import { type EtcdClient, EtcdError, GrpcCode } from '../../../client/client.js';
import { Method } from '../../../wire/methods.js';
import { decode, encode } from '../../../wire/schema.js';
import { BOOKMARK_KEY } from './comparison.js';

const ATTEMPTS_MAX = 8;

/** Returns the ids of all leases that were granted, and not revoked, before the call. */
export async function listLeases({ channel }: EtcdClient): Promise<Set<bigint>> {
  const read = encode('etcdserverpb.RangeRequest', { key: Buffer.from(BOOKMARK_KEY), count_only: true });
  const caughtUp = new Set<bigint | undefined>();
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    // A proxy may send each request to another member. More reads reach more of them.
    for (let reads = 0; reads < attempt; reads++) {
      caughtUp.add(decode('etcdserverpb.RangeResponse', await channel.unary(Method.KvRange, read)).header?.member_id);
    }
    const response = await channel.unary(Method.LeaseLeases, new Uint8Array());
    const { header, leases } = decode('etcdserverpb.LeaseLeasesResponse', response);
    if (caughtUp.has(header?.member_id)) return new Set(leases.map(({ ID }) => ID));
  }
  throw new EtcdError(GrpcCode.Unavailable, 'no member that is up to date has listed the leases');
}
