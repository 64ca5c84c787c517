/**
 * Seeded requests for every RPC, derived from the message tables. Many values are invalid, so that a request often has
 * several errors. No request blocks, changes the membership, or has a result that a server chooses at random.
 */
import type { Prng } from '../../src/base/prng.js';
import { type CallName, calls } from '../support/calls.js';
import { type Field, fieldsOf, type Message, type Value } from '../support/messages.js';

/** The only lease that a request can grant, so that a lock never has another owner. */
export const LEASE = 7n;
const UNKNOWN_LEASE = 8n;
const NESTED_LISTS_DEPTH_MAX = 3;

const toBytes = (...texts: string[]) => texts.map(text => Buffer.from(text));
const RARELY_SET = [...Array<bigint>(12).fill(0n), 3n];

/** The values of a field, by `Message.field`, by its name, or else by its type. */
const VALUES: Readonly<Record<string, readonly Value[]>> = {
  'LeaseGrantRequest.ID': [LEASE],
  'PutRequest.key': toBytes('', '', 'k', 'k10', ...Array.from({ length: 12 }, (_, at) => `a${at}`)),
  'PutRequest.value': toBytes('', '', '', '1'),
  'PutRequest.lease': [0n, LEASE, UNKNOWN_LEASE],
  'PutRequest.ignore_value': [false, true],
  'DowngradeRequest.version': ['', 'x', '3.7', '3.5.0', '4.0'],
  // etcd panics if a transaction deletes all keys from one on, and then keeps the value of one of them.
  'DeleteRangeRequest.range_end': toBytes('', '', 'b', 'c'),
  // With several ranges from one key, etcd adds a repeated permission instead of replacing it.
  'Permission.range_end': toBytes('k'),
  'CompactionRequest.physical': [true],
  'CompactionRequest.revision': [-1n, 2n, 3n, 1n << 40n],
  // The test decides which alarms are active.
  'AlarmRequest.action': [0, 2],
  key: toBytes('', 'a', 'a', 'b', 'k', 'k', 'k10'),
  range_end: toBytes('', '', '\0', 'l', 'l'),
  value: toBytes('', '1', '2'),
  limit: [0n, 0n, -1n, 1n, 10n, 11n],
  revision: [0n, 0n, 0n, 0n, -1n, 1n, 3n, 1n << 40n],
  sort_order: [0, 0, 0, 0, 0, 1, 2, 3],
  sort_target: [0, 0, 0, 0, 0, 1, 3, 4, 5],
  min_mod_revision: RARELY_SET,
  max_mod_revision: RARELY_SET,
  min_create_revision: RARELY_SET,
  max_create_revision: RARELY_SET,
  ID: [0n, LEASE, UNKNOWN_LEASE],
  lease: [LEASE, LEASE, UNKNOWN_LEASE],
  TTL: [3600n, 1n << 62n],
  peerURLs: ['', 'x', 'ftp://127.0.0.1:1'],
  password: ['', 'secret', 'p'.repeat(73)],
  bytes: toBytes('', 'a', 'z'),
  string: ['', 'ann', 'bob'],
  bool: [false, false, false, true],
  enum: [0, 1, 2, 3, 9],
  int64: [0n, -1n, 1n, 3n],
  uint64: [0n, 1n],
};

export function generateRequest(prng: Prng, call: CallName): Message {
  const pick = <T>(items: readonly T[]): T => items[prng.nextBelow(items.length)] as T;

  function generateValue(owner: string, { name, type }: Field, depth: number): Value {
    const values = VALUES[`${owner}.${name}`] ?? VALUES[name] ?? VALUES[type];
    return values === undefined ? generateMessage(type, depth + 1) : pick(values);
  }

  function generateMessage(type: string, depth: number): Message {
    const oneof = fieldsOf(type).filter(({ optional }) => optional || type === 'RequestOp');
    const chosen = pick([...oneof, ...oneof, undefined]);
    const message: Record<string, Value> = {};
    for (const field of fieldsOf(type)) {
      const generate = () => generateValue(type, field, depth);
      const isOmitted = oneof.includes(field) ? field !== chosen : !(field.type in VALUES) && prng.nextBelow(4) === 0;
      if (field.repeated)
        message[field.name] = Array.from({ length: depth < NESTED_LISTS_DEPTH_MAX ? pick([0, 1, 1, 2]) : 0 }, generate);
      else if (!isOmitted) message[field.name] = generate();
    }
    return message;
  }

  // Other watch requests may get no response.
  if (call === 'Watch') return { create_request: generateMessage('WatchCreateRequest', 0) };
  // A larger transaction rarely passes its validation, and so would not reach the errors that depend on the store.
  if (call === 'Txn' && prng.nextBelow(2) === 0) {
    const put = { request_put: generateMessage('PutRequest', 1) };
    const read = { request_range: { key: Buffer.from('a'), revision: pick(VALUES.revision ?? []) } };
    return {
      success: pick([
        [put, read],
        [read, put],
      ]),
    };
  }
  return generateMessage(calls.get(call)!.request, 0);
}
