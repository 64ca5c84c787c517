/**
 * Checks the entries that a remote peer proposes or replicates. An entry that cannot be applied is worse than a bad
 * message: once committed, it would stop every member, again after each restart.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { crc32c } from '../../base/crc32c.js';
import { ProtoError } from '../../base/proto.js';
import { decodeInternalRequest, InternalField, newInternalRequest } from '../../wire/internal.js';
import { decodeDeleteRangeRequest, decodePutRequest, decodeRangeRequest } from '../../wire/kv.js';
import { decode } from '../../wire/schema.js';
import { decodeTxnRequest } from '../../wire/txn.js';
import { checkDeleteRange, checkPut, checkRange, checkTxn } from '../apply/check.js';
import { decodeMemberRecord } from '../membership/member-record.js';
import { decodeConfChange } from '../raft/conf-change-codec.js';
import { ConfChangeType, type ConfState, type Entry, EntryType, NO_MEMBER } from '../raft/types.js';

const FIELDS: ReadonlySet<number> = new Set(Object.values(InternalField));
const request = newInternalRequest();

/** Returns why the entry must not get into the log, or undefined. */
export function checkEntry(entry: Entry): string | undefined {
  const { type, data, checksum } = entry;
  // The log and the store derive their checksums from this one without reading the data.
  if (checksum !== undefined && checksum !== crc32c(data)) return 'an entry has a wrong checksum';
  try {
    if (type !== EntryType.Normal) return isValidConfChange(entry) ? undefined : 'a configuration change is invalid';
    return data.length === 0 || isValidRequest(data) ? undefined : 'an entry has an invalid request';
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    return `an entry is malformed: ${error.message}`;
  }
}

/**
 * Returns whether a committed configuration change leaves a voter. A correct leader proposes no other, but only the
 * configuration at the time of applying tells.
 */
export function leavesVoter({ voters }: ConfState, entry: Entry): boolean {
  const { type, node_id: nodeId, context = EMPTY_BYTES } = decode('raftpb.ConfChange', entry.data);
  if (voters.length === 0) return type === ConfChangeType.AddNode && decodeMemberRecord(context)?.isPromote === false;
  const losesVote = type === ConfChangeType.RemoveNode || type === ConfChangeType.AddLearnerNode;
  return !losesVote || voters.some(id => id !== nodeId);
}

/** Raft and the member table each decode the entry, and must see the same change. Throws ProtoError. */
function isValidConfChange(entry: Entry): boolean {
  if (entry.type !== EntryType.ConfChange) return false;
  const { type, node_id: nodeId, context } = decode('raftpb.ConfChange', entry.data);
  const change = decodeConfChange(entry)?.change.changes[0];
  if (change?.type !== type || change.nodeId !== nodeId) return false;
  const member = context === undefined ? undefined : decodeMemberRecord(context)?.member;
  if (type === ConfChangeType.RemoveNode) return true;
  return member?.id === nodeId && (nodeId !== NO_MEMBER || type === ConfChangeType.UpdateNode);
}

/**
 * Repeats the checks that precede a proposal and that applying relies on, without the limits that members may set
 * differently. The applier itself handles other requests that it cannot decode. Throws ProtoError.
 */
function isValidRequest(data: Uint8Array): boolean {
  decodeInternalRequest(data, request);
  const { field, bodyStart, bodyEnd } = request;
  switch (field) {
    case InternalField.Put:
      return checkPut(decodePutRequest(data, bodyStart, bodyEnd)) === undefined;
    case InternalField.Txn:
      return checkTxn(decodeTxnRequest(data, bodyStart, bodyEnd), Number.POSITIVE_INFINITY) === undefined;
    case InternalField.DeleteRange:
      return checkDeleteRange(decodeDeleteRangeRequest(data, bodyStart, bodyEnd)) === undefined;
    case InternalField.Range:
      return checkRange(decodeRangeRequest(data.subarray(bodyStart, bodyEnd))) === undefined;
    case InternalField.Checkpoint:
      decode('kvorumpb.HostRequest', data, bodyStart, bodyEnd);
      return true;
    default:
      return FIELDS.has(field);
  }
}
