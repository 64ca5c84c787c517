/**
 * The one intended difference between the servers' authorization decisions. In etcd, access to an empty range whose end
 * precedes its start depends on the order in which the permissions were inserted into its interval tree.
 */
import type { Outcome } from '../support/differential.js';
import type { Mismatch } from '../support/known-differences.js';
import type { Message } from '../support/messages.js';

const PERMISSION_DENIED = 7;
const RANGE_TO_END = Buffer.from([0]);

/**
 * Returns whether a server has denied a request only because of its inverted ranges. `sendTxn` calls that server with
 * the same identity.
 */
export async function isDeniedForInvertedRange(
  { method, request = {} }: Mismatch,
  outcome: Outcome,
  sendTxn: (request: Message) => Promise<Outcome>,
): Promise<boolean> {
  if (outcome.status !== PERMISSION_DENIED && outcome.response?.canceled !== true) return false;
  const denied: Message[] = [];
  for (const part of splitRequest(method, request)) {
    // The failure branch is checked, but not executed.
    if ((await sendTxn({ failure: [part] })).status === PERMISSION_DENIED) denied.push(part);
  }
  return denied.length > 0 && denied.every(hasEmptyRange);
}

/** Returns simple transaction operations that together need the same permissions as a call. */
function splitRequest(method: string, request: Message): Message[] {
  if (method === 'DeleteRange') return [{ request_delete_range: request }];
  if (method === 'Watch') return [toRead(request.create_request as Message)];
  if (method === 'Range' || method === 'RangeStream') return [toRead(request)];
  if (method !== 'Txn') return [];
  const { compare = [], success = [], failure = [] } = request as Record<string, Message[]>;
  const operations = [...success, ...failure].flatMap(operation =>
    operation.request_txn === undefined ? [operation] : splitRequest('Txn', operation.request_txn as Message),
  );
  return [...compare.map(toRead), ...operations];
}

function toRead({ key, range_end }: Message): Message {
  return { request_range: { key, range_end } };
}

function hasEmptyRange(operation: Message): boolean {
  const range = (operation.request_range ?? operation.request_delete_range) as Message | undefined;
  const end = range?.range_end as Buffer | undefined;
  if (end === undefined || end.length === 0 || end.equals(RANGE_TO_END)) return false;
  return Buffer.compare(range?.key as Buffer, end) >= 0;
}
