/**
 * The complete list of intended differences between servers, each with its reason.
 *
 * kvorum follows the newest release. An entry names the families between which it may occur and recognizes exactly the
 * two responses that it allows. Any other difference fails the differential tests.
 */
import { isDeepStrictEqual } from 'node:util';
import { comparable } from './comparable.js';
import type { Family, Outcome, Side } from './differential.js';
import type { Message } from './messages.js';
import type { Operation } from './programs.js';
import { answersEarly, type Control, type WatcherLog, type WatchObservation } from './watch-run.js';

interface SideOutcome {
  readonly side: Side;
  readonly outcome: Outcome;
}

interface KnownDifference {
  readonly name: string;
  readonly reason: string;
  recognizes(operation: Operation, one: SideOutcome, other: SideOutcome): boolean;
}

export const knownDifferences: readonly KnownDifference[] = [
  {
    name: 'decode error text',
    reason: 'the text after the prefix comes from the protobuf library and is not part of the API',
    recognizes: (_, one, other) => [one, other].every(response => isDecodeError(response.outcome)),
  },
  {
    name: 'undefined sort order',
    reason: 'rejected as an invalid sort option since 3.6; older releases treat it as no sort order',
    recognizes: (operation, one, other) =>
      isBefore36(one) &&
      other.side.family === 'kvorum' &&
      operation.method === 'Range' &&
      !SORT_ORDERS.includes(operation.request?.sort_order as number) &&
      other.outcome.status === 3 &&
      other.outcome.text === 'etcdserver: invalid sort option',
  },
  {
    name: 'order of preconditions',
    reason:
      'since 3.6 the operations of a transaction are checked in order; older releases check all puts before the ' +
      'ranges, so they report the error of the put if there are several',
    recognizes: (operation, one, other) =>
      isBefore36(one) &&
      other.side.family === 'kvorum' &&
      operation.method === 'Txn' &&
      PUT_ERRORS.includes(one.outcome.text) &&
      RANGE_ERRORS.includes(other.outcome.text),
  },
  {
    name: 'hash at the compacted revision',
    reason: 'since 3.5 a server returns the stored hash of a compaction; 3.4 treats the revision as compacted',
    recognizes: (operation, one, other) =>
      one.side.family === 'etcd-3.4' &&
      operation.method === 'HashKV' &&
      one.outcome.text === 'etcdserver: mvcc: required revision has been compacted' &&
      other.outcome.status === 0 &&
      other.side.family !== 'etcd-3.4',
  },
  {
    name: 'tombstone in the hash',
    reason: 'a tombstone at the hashed revision counts since 3.4.34, 3.5.16 and 3.6; 3.4.23 leaves it out',
    recognizes: (operation, one, other) =>
      one.side.family === 'etcd-3.4' &&
      other.side.family !== 'etcd-3.4' &&
      operation.method === 'HashKV' &&
      differOnlyIn(['hash', 'hash_revision'], one, other),
  },
  {
    name: 'hash revision',
    reason: 'the response includes the hashed revision since 3.6',
    recognizes: (operation, one, other) =>
      isBefore36(one) &&
      operation.method === 'HashKV' &&
      differOnlyIn(['hash_revision'], one, other) &&
      other.outcome.response?.hash_revision === hashedRevision(operation, other),
  },
  {
    name: 'order among equals',
    reason:
      'sorting by anything but the key is not stable in etcd once there are more than twelve candidates; which of ' +
      'several equal pairs comes first, or is cut off by the limit, is unspecified',
    recognizes: (operation, one, other) =>
      (one.side.family === 'kvorum') !== (other.side.family === 'kvorum') && sameButForTies(operation, one, other),
  },
];

/** Returns the name of the known difference that explains two unequal responses, or undefined if there is none. */
export function isKnownDifference(operation: Operation, left: SideOutcome, right: SideOutcome): string | undefined {
  return knownDifferences.find(
    difference => difference.recognizes(operation, left, right) || difference.recognizes(operation, right, left),
  )?.name;
}

/** Intended differences between watches: what is omitted when one family is compared with another. */
export const watchDifferences: readonly {
  readonly name: string;
  readonly reason: string;
  leavesOutControl?(family: Family, other: Family, control: Control): boolean;
  leavesOutEvent?(family: Family, other: Family, watcher: WatcherLog, event: Message): boolean;
}[] = [
  {
    name: 'progress before all watchers have begun',
    reason:
      'a progress request is answered only when every watcher of the stream has caught up (since 3.4.25, 3.5.8) and ' +
      'has reached its start revision (etcd pull request 20229); 3.4.23 checks neither, 3.5.16 only the former',
    leavesOutControl: (family, other, { early }) =>
      early !== undefined && answersEarly(family, early) && !answersEarly(other, early),
  },
  {
    name: 'tombstone at the compacted revision',
    reason: 'a delete at exactly the compacted revision can still be watched since 3.4.34, 3.5.16 and 3.6',
    leavesOutEvent: (family, other, { compacted }, { type, kv }) =>
      family !== 'etcd-3.4' && other === 'etcd-3.4' && type === 1 && (kv as Message).mod_revision === compacted,
  },
];

/** Returns the part of an observation that is compared with another family. `met` counts the omissions. */
export function comparableWatches(one: WatchObservation, other: Family, met: Map<string, number>): Message {
  const leftOut = (name: string) => met.set(name, (met.get(name) ?? 0) + 1);
  const keptControl = (control: Control) => {
    const known = watchDifferences.find(({ leavesOutControl }) => leavesOutControl?.(one.family, other, control));
    if (known !== undefined) leftOut(known.name);
    return known === undefined;
  };
  const keptEvent = (watcher: WatcherLog, event: Message) => {
    const known = watchDifferences.find(({ leavesOutEvent }) => leavesOutEvent?.(one.family, other, watcher, event));
    if (known !== undefined) leftOut(known.name);
    return known === undefined;
  };
  return {
    writes: one.writes.map(({ status, text, response }) => ({
      status,
      text,
      response: response && comparable(response),
    })),
    streams: one.streams.map(({ controls, watchers }) => ({
      controls: controls.filter(keptControl).map(({ response }) => comparable(response)),
      watchers: watchers.map(log => log.events.filter(event => keptEvent(log, event))),
    })),
  };
}

const PUT_ERRORS = ['etcdserver: key not found', 'etcdserver: requested lease not found'];
const RANGE_ERRORS = [
  'etcdserver: mvcc: required revision has been compacted',
  'etcdserver: mvcc: required revision is a future revision',
];
const SORT_ORDERS = [0, 1, 2];

/** Returns the revision that a HashKV covers: the requested one, or the latest. */
function hashedRevision({ request }: Operation, { outcome }: SideOutcome): Message[string] {
  if (request?.revision !== undefined && request.revision !== 0n) return request.revision;
  const header = outcome.response?.header as Message | undefined;
  return header?.revision;
}

function isBefore36(response: SideOutcome): boolean {
  return response.side.family === 'etcd-3.4' || response.side.family === 'etcd-3.5';
}

/** Returns whether both responses are OK and equal except for the given top-level fields. */
function differOnlyIn(fields: readonly string[], one: SideOutcome, other: SideOutcome): boolean {
  const [a, b] = [one, other].map(({ outcome }) => {
    if (outcome.response === undefined) return undefined;
    return Object.fromEntries(Object.entries(comparable(outcome.response)).filter(([name]) => !fields.includes(name)));
  });
  return a !== undefined && b !== undefined && isDeepStrictEqual(a, b);
}

function isDecodeError(outcome: Outcome): boolean {
  return outcome.status === 13 && outcome.text.startsWith('grpc: error unmarshalling request:');
}

/** Returns whether two responses are equal after the ties in every sorted range are put in the same order. */
function sameButForTies(operation: Operation, one: SideOutcome, other: SideOutcome): boolean {
  const { request } = operation;
  if (request === undefined) return false;
  const [a, b] = [one, other].map(({ outcome }) => {
    if (outcome.response === undefined) return undefined;
    const response = comparable(outcome.response);
    if (operation.method === 'Range') return withoutTies(request, response);
    return operation.method === 'Txn' ? withoutTiesInTxn(request, response) : response;
  });
  return a !== undefined && b !== undefined && isDeepStrictEqual(a, b);
}

function withoutTiesInTxn(request: Message, response: Message): Message {
  const branch = request[response.succeeded === true ? 'success' : 'failure'] as readonly Message[];
  const responses = (response.responses as readonly Message[]).map((item, index) => {
    const requested = branch[index] ?? {};
    const [range, txn] = [requested.request_range, requested.request_txn] as (Message | undefined)[];
    if (range !== undefined) return { response_range: withoutTies(range, item.response_range as Message) };
    return txn === undefined ? item : { response_txn: withoutTiesInTxn(txn, item.response_txn as Message) };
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
