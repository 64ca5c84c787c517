/**
 * A member as etcd stores it: JSON, in the members table and in the context of configuration changes.
 *
 *   {"id":<decimal>,"peerURLs":[...],"isLearner":true,"name":"...","clientURLs":[...]}
 *
 * isLearner is only present when true, name and clientURLs only when not empty. The bytes must equal etcd's: ids are
 * 64-bit decimal numbers, and strings escape `<`, `>`, `&` and the two Unicode line separators as Go does.
 */

import { utf8Decode, utf8Encode } from '../../base/bytes.js';
import { escapeCodePoint } from '../../base/escape.js';

export interface MemberRecord {
  readonly id: bigint;
  /** Empty until the member has published its attributes; etcdctl shows it as "unstarted". */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The context of a configuration change: a member record, or only the id of a learner that is promoted. */
export interface ChangeContext {
  readonly member: MemberRecord;
  readonly isPromote: boolean;
  /** The --max-learners of the member that proposed a learner's addition. etcd and earlier releases omit it. */
  readonly maxLearners?: number;
}

/** Encodes a member. `maxLearners` is for the context of a learner's addition. */
export function encodeMemberRecord(member: MemberRecord, maxLearners?: number): Uint8Array {
  let json = `{"id":${member.id},"peerURLs":${member.peerUrls.length === 0 ? 'null' : toGoJson(member.peerUrls)}`;
  if (member.isLearner) json += ',"isLearner":true';
  if (member.name !== '') json += `,"name":${toGoJson(member.name)}`;
  if (member.clientUrls.length > 0) json += `,"clientURLs":${toGoJson(member.clientUrls)}`;
  if (maxLearners !== undefined) json += `,"maxLearners":${maxLearners}`;
  return utf8Encode(`${json}}`);
}

/** Encodes the context of a learner's promotion. */
export function encodePromotion(id: bigint): Uint8Array {
  return utf8Encode(`{"id":${id},"peerURLs":null,"isPromote":true}`);
}

/** Decodes a stored member or the context of a change. Returns undefined if the bytes are neither. */
export function decodeMemberRecord(bytes: Uint8Array): ChangeContext | undefined {
  const text = utf8Decode(bytes);
  if (text === undefined) return undefined;
  let parsed: unknown;
  try {
    // JSON.parse would round the id, so quote it first. The pattern cannot match inside a string value, where quotes
    // are escaped.
    parsed = JSON.parse(text.replace(/"id"\s*:\s*(\d+)/, '"id":"$1"'));
  } catch {
    return undefined;
  }
  if (typeof parsed !== 'object' || parsed === null) return undefined;
  const { id, peerURLs, isLearner, name, clientURLs, isPromote, maxLearners } = parsed as Record<string, unknown>;
  if (typeof id !== 'string' || !/^\d+$/.test(id)) return undefined;
  return {
    member: {
      id: BigInt.asUintN(64, BigInt(id)),
      name: typeof name === 'string' ? name : '',
      peerUrls: toStringArray(peerURLs),
      clientUrls: toStringArray(clientURLs),
      isLearner: isLearner === true,
    },
    isPromote: isPromote === true,
    ...(typeof maxLearners === 'number' && { maxLearners }),
  };
}

function toStringArray(value: unknown): string[] {
  return Array.isArray(value) ? value.filter(element => typeof element === 'string') : [];
}

function toGoJson(value: string | readonly string[]): string {
  return JSON.stringify(value).replace(/[<>&\u2028\u2029]/g, escapeCodePoint);
}
