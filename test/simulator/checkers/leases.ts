/** Checks L1 and L2: no lease expires early. responses.ts checks that all its keys are deleted in one revision. */
import type { Message } from '../../support/messages.js';
import { type History, latin, Violation } from '../history.js';

/** Events up to `restoredRevision` belong to an earlier epoch, which had other deadlines. */
export function checkLeases({ leases, watched }: History, restoredRevision = 0n): void {
  const byKey = new Map(leases.map(lease => [lease.key, lease]));
  for (const { messages } of watched) {
    for (const { atMs, response } of messages) {
      for (const event of response.events as Message[]) {
        const kv = event.kv as Message;
        const isDeletion = event.type === 1 && (kv.mod_revision as bigint) > restoredRevision;
        const lease = isDeletion ? byKey.get(latin(kv.key)) : undefined;
        if (lease === undefined || lease.revoked || atMs >= lease.notBeforeMs) continue;
        throw new Violation('leases', `${lease.key} expired ${Math.round(lease.notBeforeMs - atMs)} ms early`);
      }
    }
  }
}
