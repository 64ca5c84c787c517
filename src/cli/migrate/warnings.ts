/** Finds what works at the source of a migration, or goes unnoticed there, and will fail at the target. */

import { connectInternally, type Server } from '../connect/server.js';

const STATUS_TIMEOUT_MS = 10_000;

/** Returns one line for each active alarm, with its remedy. Unlike the list of alarms, a status needs no quorum. */
export async function findWarnings(server: Server): Promise<string[]> {
  using client = connectInternally(server);
  try {
    const { errors } = await client.status({ timeoutMs: STATUS_TIMEOUT_MS });
    return [...new Set(errors.join().match(/NOSPACE|CORRUPT/g))].map(
      alarm =>
        `the alarm ${alarm} is active, so an etcd that is restored from the snapshot will reject writes; ` +
        'remove the cause, and run etcdctl alarm disarm at the target',
    );
  } catch (error) {
    return [`cannot read the alarms of the source: ${(error as Error).message}; run etcdctl alarm list at the target`];
  }
}
