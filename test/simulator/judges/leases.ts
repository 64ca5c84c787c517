/** L1 and L2: a lease does not end before its time. That all its keys go in one revision is the answers' judge's. */
import type { Message } from '../../support/messages.js';
import { Broken, type History, latin } from '../history.js';

/** Events up to `restoredRevision` belong to an earlier epoch, which had other deadlines. */
export function judgeLeases({ leases, watched }: History, restoredRevision = 0n): void {
  const byKey = new Map(leases.map(lease => [lease.key, lease]));
  for (const { heard } of watched) {
    for (const { atMs, response } of heard) {
      for (const event of response.events as Message[]) {
        const kv = event.kv as Message;
        const isDeletion = event.type === 1 && (kv.mod_revision as bigint) > restoredRevision;
        const lease = isDeletion ? byKey.get(latin(kv.key)) : undefined;
        if (lease === undefined || lease.revoked || atMs >= lease.notBeforeMs) continue;
        throw new Broken('leases', `${lease.key} ended ${Math.round(lease.notBeforeMs - atMs)} ms early`);
      }
    }
  }
}
