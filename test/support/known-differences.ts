/**
 * The complete list of intended differences between the responses of etcd and kvorum, each with its reason. An entry
 * recognizes exactly the responses that it allows. Any other difference fails the differential tests.
 */
import { isDeepStrictEqual } from 'node:util';
import { comparable } from './comparable.js';
import type { Outcome } from './differential.js';
import type { Message } from './messages.js';

/** The differing responses to one request. */
export interface Mismatch {
  readonly method: string;
  /** Undefined if the body is not a message. */
  readonly request: Message | undefined;
  readonly etcd: Outcome;
  readonly kvorum: Outcome;
}

interface KnownDifference {
  readonly name: string;
  readonly reason: string;
  /** Text that describes the difference in docs/differences.md. A test looks for it there. */
  readonly documentedAs: string;
  recognizes(mismatch: Mismatch): boolean;
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    name: 'decode error text',
    reason: 'the text comes from the libraries for gRPC and protobuf, and is not part of the API',
    documentedAs: 'The error for malformed protobuf',
    recognizes: ({ etcd, kvorum }) => isDecodeError(etcd) && isDecodeError(kvorum),
  },
  {
    name: 'order among equals',
    reason:
      'sorting by anything but the key is not stable in etcd once there are more than twelve candidates; which of ' +
      'several equal pairs comes first, or is cut off by the limit, is unspecified',
    documentedAs: 'Ties in a sorted range',
    recognizes: isEqualExceptForTies,
  },
  {
    name: 'watch ID -1',
    reason: 'etcd delays the responses of a watch until it has sent `created`, except for the ID of progress responses',
    documentedAs: 'A watch with the ID -1',
    recognizes: ({ method, etcd: { response: theirs }, kvorum: { response: ours } }) =>
      method === 'Watch' &&
      theirs?.watch_id === -1n &&
      theirs.created !== true &&
      ours?.watch_id === -1n &&
      ours.created === true &&
      ours.canceled !== true,
  },
  {
    name: 'RangeStream with a sort target',
    reason: 'etcd sorts each chunk by itself and continues after its last key, so it repeats, omits or miscounts keys',
    documentedAs: 'RangeStream with a sort target',
    recognizes: ({ method, request, etcd, kvorum }) =>
      method === 'RangeStream' &&
      Boolean(request?.sort_target) &&
      // kvorum rejects the request after etcd's own validation, and before it checks the caller or reads the store.
      etcd.status !== 12 &&
      !/key is not provided|invalid sort option|learner|no leader/.test(etcd.text) &&
      kvorum.status === 12 &&
      kvorum.text.startsWith('kvorum: RangeStream cannot sort'),
  },
  {
    name: 'revision of a repeated campaign',
    reason: 'if the campaign changes the value, etcd reports the revision before that write',
    documentedAs: 'calls Campaign again with another value',
    recognizes: ({ method, etcd, kvorum }) =>
      method === 'Campaign' &&
      etcd.response !== undefined &&
      isDeepStrictEqual(etcd.response.leader, kvorum.response?.leader) &&
      revisionOf(kvorum) === revisionOf(etcd) + 1n,
  },
];

/** Returns the name of the known difference that explains two unequal responses, or undefined if there is none. */
export function findKnownDifference(mismatch: Mismatch): string | undefined {
  return KNOWN_DIFFERENCES.find(({ recognizes }) => recognizes(mismatch))?.name;
}

function revisionOf({ response }: Outcome): bigint {
  return (response!.header as Message).revision as bigint;
}

function isDecodeError(outcome: Outcome): boolean {
  return (
    outcome.status === 13 &&
    /^grpc: (error unmarshalling request|failed to unmarshal the received message):/.test(outcome.text)
  );
}

function isEqualExceptForTies({ method, request, etcd, kvorum }: Mismatch): boolean {
  if (request === undefined || etcd.response === undefined || kvorum.response === undefined) return false;
  const [theirs, ours] = [etcd.response, kvorum.response].map(comparable).map(response => {
    if (method === 'Range') return withoutTies(request, response);
    return method === 'Txn' ? maskTxn(request, response) : response;
  });
  return isDeepStrictEqual(theirs, ours);
}

function maskTxn(request: Message, response: Message): Message {
  const branch = request[response.succeeded === true ? 'success' : 'failure'] as readonly Message[];
  const responses = (response.responses as readonly Message[]).map((item, index) => {
    const requested = branch[index] ?? {};
    const [range, txn] = [requested.request_range, requested.request_txn] as (Message | undefined)[];
    if (range !== undefined) return { response_range: withoutTies(range, item.response_range as Message) };
    return txn === undefined ? item : { response_txn: maskTxn(txn, item.response_txn as Message) };
  });
  return { ...response, responses };
}

const SORT_TARGETS = ['key', 'version', 'create_revision', 'mod_revision', 'value'] as const;
const STABLE_CANDIDATES_MAX = 12;

/** Orders a range's ties by key. If the limit cut off the last group of ties, only its size is compared. */
function withoutTies(request: Message, response: Message): Message {
  const target = SORT_TARGETS[request.sort_target as number];
  if (target === undefined || target === 'key' || (response.count as bigint) <= STABLE_CANDIDATES_MAX) return response;
  const pairs = response.kvs as readonly Message[];
  // keys_only removes the values after sorting, so ties cannot be identified and the order is ignored.
  const hidden = target === 'value' && request.keys_only === true;
  const rank = (pair: Message) => (hidden ? 0 : pair[target] instanceof Uint8Array ? hex(pair[target]) : pair[target]);
  const last = pairs.at(-1);
  const kvs = pairs.map(pair => {
    const cut = response.more === true && last !== undefined && rank(pair) === rank(last);
    return cut ? { [target]: rank(pair) } : pair;
  });
  const ranks = pairs.map(rank);
  const order = (pair: Message) => `${ranks.indexOf(rank(pair))}`.padStart(6, '0') + hex(pair.key ?? '');
  return { ...response, kvs: kvs.sort((a, b) => (order(a) < order(b) ? -1 : 1)) as Message[] };
}

function hex(bytes: Message[string]): string {
  return bytes instanceof Uint8Array ? Buffer.from(bytes).toString('hex') : '';
}
