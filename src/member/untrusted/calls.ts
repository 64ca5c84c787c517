/** Checks the calls and replies of a remote peer (pending/peer-calls.ts), whose handlers assume that they decode. */

import { ProtoError } from '../../base/proto.js';
import { isEtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, type MessageName } from '../../wire/schema.js';

/** The types of the request and the response. Keep-alives and their TTLs are arrays of 64-bit numbers instead. */
const MESSAGE_TYPES = new Map<number, readonly [request: MessageName, response: MessageName]>([
  [Method.LeaseTimeToLive, ['etcdserverpb.LeaseTimeToLiveRequest', 'etcdserverpb.LeaseTimeToLiveResponse']],
  [Method.LeaseLeases, ['kvorumpb.RenewalQuery', 'kvorumpb.WaitingRenewals']],
  [Method.MemberPromote, ['etcdserverpb.MemberPromoteRequest', 'etcdserverpb.MemberPromoteResponse']],
  [Method.HashKv, ['kvorumpb.PeerHashRequest', 'etcdserverpb.HashKVResponse']],
  [Method.KvCompact, ['etcdserverpb.HashKVRequest', 'etcdserverpb.HashKVResponse']],
]);

/** Returns why a call must not be handled, or undefined. */
export function checkCall(method: number, payload: Uint8Array): string | undefined {
  return isValid(method, 0, payload) ? undefined : `a call of method ${method} is malformed`;
}

/** Returns why a reply must not be handled, or undefined. `method` is undefined if no call awaits the reply. */
export function checkReply(method: number | undefined, errorCode: number, payload: Uint8Array): string | undefined {
  if (errorCode !== 0) return isEtcdErrorCode(errorCode) ? undefined : `a reply has the unknown error ${errorCode}`;
  return method === undefined || isValid(method, 1, payload) ? undefined : `a reply of method ${method} is malformed`;
}

function isValid(method: number, part: 0 | 1, payload: Uint8Array): boolean {
  if (method === Method.LeaseKeepAlive) return payload.length % 8 === 0;
  const type = MESSAGE_TYPES.get(method)?.[part];
  if (type === undefined) return false;
  try {
    decode(type, payload);
    return true;
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    return false;
  }
}
