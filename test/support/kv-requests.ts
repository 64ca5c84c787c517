/** Shorthands for building KV requests and reading their responses. */
import assert from 'node:assert/strict';
import type { Reply } from '../../src/member/apply/reply.js';
import { etcdErrorName } from '../../src/wire/errors.js';
import type { KvSubject, SubjectStore } from './kv-subject.js';
import { decodeMessage, encodeMessage, type Message } from './messages.js';

export const fromKey = Buffer.from([0]);

export const put = (key: string, value = 'v', more: Message = {}): Message => ({
  request_put: { key: Buffer.from(key, 'latin1'), value: Buffer.from(value, 'latin1'), ...more },
});
export const remove = (key: string, end: string | Buffer = '', more: Message = {}): Message => ({
  request_delete_range: { key: Buffer.from(key, 'latin1'), range_end: Buffer.from(end as string, 'latin1'), ...more },
});
export const range = (key: string, more: Message = {}): Message => ({
  request_range: { key: Buffer.from(key, 'latin1'), ...more },
});
export const txn = (
  success: readonly Message[],
  failure: readonly Message[] = [],
  compare: readonly Message[] = [],
): Message => ({
  request_txn: { compare, success, failure },
});

const CALLS = {
  request_put: ['Put', 'PutRequest', 'PutResponse'],
  request_delete_range: ['DeleteRange', 'DeleteRangeRequest', 'DeleteRangeResponse'],
  request_range: ['Range', 'RangeRequest', 'RangeResponse'],
  request_txn: ['Txn', 'TxnRequest', 'TxnResponse'],
} as const;

/** Encodes the request of an operation. */
export function bodyOf(op: Message): Buffer {
  const [[member, request]] = Object.entries(op) as [[keyof typeof CALLS, Message]];
  return encodeMessage(CALLS[member][1], request);
}

/** Executes an operation built with the functions above. Returns the decoded response or the error's name. */
export function run<Store extends SubjectStore>(subject: KvSubject<Store>, op: Message): Message | string {
  const member = Object.keys(op)[0] as keyof typeof CALLS;
  const [method, , response] = CALLS[member];
  const reply = subject.execute(method, bodyOf(op));
  assert.ok(reply !== undefined, 'a request with wanted=true must get a reply');
  return read(reply, response);
}

function read(reply: Reply, response: string): Message | string {
  if ('error' in reply) return etcdErrorName(reply.error);
  assert.ok('ok' in reply, 'the reply must not be deferred');
  return decodeMessage(response, reply.ok);
}

/** Returns the keys of a range response, or the error's name. */
export function keysOf(response: Message | string): string {
  if (typeof response === 'string') return response;
  return (response.kvs as Message[]).map(({ key }) => Buffer.from(key as Buffer).toString('latin1')).join(' ');
}

/** Returns the revision in a response's header. */
export function revisionOf(response: Message | string): number {
  assert.ok(typeof response !== 'string', `expected a response, got ${String(response)}`);
  return Number((response.header as Message).revision);
}

export function compact<Store extends SubjectStore>(
  subject: KvSubject<Store>,
  revision: number,
  physical = false,
): Reply | undefined {
  return subject.execute('Compact', encodeMessage('CompactionRequest', { revision: BigInt(revision), physical }));
}
