/**
 * Tests of the checker, part 1: correct streams pass, and every predicate detects streams that violate it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { History } from './history.js';
import {
  type Exchange,
  isWanted,
  type KeyValue,
  splitWatches,
  type Violation,
  type WatchEvent,
  type WatchRecord,
  type WatchRequest,
  type WatchResponse,
} from './records.js';
import { ETCD, PREDICATES, STRICT, validateWatch } from './validators.js';

/** The transactions of a small store. A non-empty value is a put, an empty one a deletion. */
const SCRIPT: readonly (readonly [string, string][])[] = [
  [['a', 'a1']],
  [['b', 'b1']],
  [
    ['c', 'c1'],
    ['a', 'a2'],
    ['b', ''],
  ],
  [['a', '']],
  [['a', 'a3']],
  [
    ['b', 'b2'],
    ['a', 'a4'],
  ],
  [['c', 'c2']],
  [['a', 'a5']],
];

const events = play(SCRIPT);
const history = new History([events]);
const WATCH_ALL: WatchRequest = {
  key: 'a',
  rangeEnd: '\0',
  startRevision: 2,
  prevKv: true,
  progressNotify: true,
  fragment: false,
  noPut: false,
  noDelete: false,
  watchId: 0,
};

function play(transactions: typeof SCRIPT): WatchEvent[] {
  const state = new Map<string, KeyValue>();
  const tombstoneFields = { value: '', createRevision: 0, version: 0, lease: 0n };
  return transactions.flatMap((operations, at) =>
    operations.map(([key, value]): WatchEvent => {
      const modRevision = at + 2;
      const prevKv = state.get(key);
      if (value === '') {
        state.delete(key);
        return { type: 'delete', kv: { ...tombstoneFields, key, modRevision }, prevKv };
      }
      const createRevision = prevKv?.createRevision ?? modRevision;
      const kv = { key, value, createRevision, modRevision, version: (prevKv?.version ?? 0) + 1, lease: 0n };
      state.set(key, kv);
      return { type: 'put', kv, prevKv };
    }),
  );
}

function response(fields: Partial<WatchResponse>): WatchResponse {
  return {
    watchId: 0,
    revision: 9,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: '',
    fragment: false,
    events: [],
    compactionRequested: 0,
    ...fields,
  };
}

/** Returns a valid watch: created, two revisions per response, and progress in the middle and at the end. */
function validWatch(changes: Partial<WatchRequest> = {}): WatchRecord {
  const request = { ...WATCH_ALL, ...changes };
  const wanted = events
    .filter(event => event.kv.modRevision >= request.startRevision && isWanted(event, request))
    .map(event => (request.prevKv ? event : { ...event, prevKv: undefined }));
  const upTo = (last: number) =>
    response({
      revision: last,
      events: wanted.filter(({ kv }) => kv.modRevision <= last && kv.modRevision > last - 2),
    });
  const responses = [
    response({ created: true }),
    ...[3, 5].map(upTo),
    response({ revision: 5 }),
    ...[7, 9].map(upTo),
    response({ watchId: -1 }),
  ];
  const isKept = ({ events, revision, created }: WatchResponse, at: number) =>
    created || events.length > 0 || ((at === 3 || at === 6) && revision >= request.startRevision);
  return { name: 'test', request, responses: responses.filter(isKept) };
}

/** Returns the valid watch with one response replaced. */
function changed(at: number, change: (valid: WatchResponse) => readonly WatchResponse[], request = {}): WatchRecord {
  const { responses, ...rest } = validWatch(request);
  return { ...rest, responses: responses.flatMap((valid, index) => (index === at ? change(valid) : [valid])) };
}

/** Returns the valid watch with the events of one response replaced. */
function withEvents(at: number, change: (events: readonly WatchEvent[]) => readonly WatchEvent[], request = {}) {
  return changed(at, valid => [{ ...valid, events: change(valid.events) }], request);
}

function withKv(event: WatchEvent | undefined, kv: Partial<KeyValue>): WatchEvent {
  return { ...event!, kv: { ...event!.kv, ...kv } };
}

/** Invalid watches by the rule that they violate, each with a description. */
const INVALID_WATCHES: Readonly<Record<string, readonly [string, WatchRecord][]>> = {
  W1: [
    ['two revisions in a response are swapped', withEvents(1, ([first, second]) => [second!, first!])],
    ['an old event arrives late', changed(5, valid => [valid, response({ events: events.slice(0, 1) })])],
  ],
  W2: [
    ['a response is duplicated', changed(2, valid => [valid, valid])],
    ['an event is duplicated within a response', withEvents(1, ([first]) => [first!, first!])],
  ],
  W3: [
    [
      'a transaction is split across responses',
      changed(2, valid => [
        { ...valid, events: valid.events.slice(0, 1) },
        { ...valid, events: valid.events.slice(1) },
      ]),
    ],
    ['an unrequested fragment', changed(2, valid => [{ ...valid, fragment: true }])],
  ],
  W4: [
    ['an event is missing', withEvents(2, list => list.filter(({ kv }) => kv.key !== 'b'))],
    ['a response is missing', changed(4, () => [])],
    ['an event that never happened', withEvents(4, list => [withKv(list[0], { key: 'x' }), ...list])],
    ['a wrong value', withEvents(4, ([first, ...rest]) => [withKv(first, { value: 'other' }), ...rest])],
    ['a wrong lease', withEvents(4, ([first, ...rest]) => [withKv(first, { lease: 7n }), ...rest])],
    ['a put is reported as a deletion', withEvents(4, ([first, ...rest]) => [{ ...first!, type: 'delete' }, ...rest])],
  ],
  W5: [
    ['the first event is missing', withEvents(1, ([, second]) => [second!])],
    ['the first response is missing', changed(1, () => [])],
    ['a watch without a start revision starts too late', fromNow(events.filter(({ kv }) => kv.modRevision > 5))],
    ['canceled although nothing was lost', changed(6, valid => [valid, canceled(10, 10)])],
    ['canceled by a compaction that was never requested', changed(6, valid => [valid, canceled(12, 11)])],
  ],
  W6: [
    ['progress before the events', changed(2, valid => [response({ revision: 5 }), valid])],
    ['progress of the stream before the events', changed(5, valid => [response({ watchId: -1 }), valid])],
    ['progress goes backward', changed(6, valid => [valid, response({ revision: 8 })])],
    ['progress below an event', changed(3, valid => [{ ...valid, revision: 4 }])],
    ['the last events are missing', changed(5, () => [])],
  ],
  W7: [
    ['a put despite NOPUT', { ...validWatch(), request: { ...WATCH_ALL, noPut: true } }],
    ['a deletion despite NODELETE', { ...validWatch(), request: { ...WATCH_ALL, noDelete: true } }],
    ['a key out of range', { ...validWatch(), request: { ...WATCH_ALL, rangeEnd: 'c' } }],
    ['a key other than the single watched one', { ...validWatch(), request: { ...WATCH_ALL, rangeEnd: '' } }],
  ],
  W8: [
    ['prev_kv is missing', withEvents(2, ([first, second, ...rest]) => [first!, withoutPrevKv(second), ...rest])],
    ['prev_kv of a created key', withEvents(1, ([first, ...rest]) => [{ ...first!, prevKv: first!.kv }, ...rest])],
    ['an older prev_kv', withEvents(5, ([first, second]) => [first!, { ...second!, prevKv: events[0]!.kv }])],
    ['an unrequested prev_kv', { ...validWatch(), request: { ...WATCH_ALL, prevKv: false } }],
  ],
  W9: [
    ['a modification as a creation', withEvents(5, ([first, second]) => [first!, created(second)])],
    ['a creation as a modification', withEvents(1, ([first, ...rest]) => [withKv(first, { version: 2 }), ...rest])],
    ['a deletion with a version', withEvents(2, list => list.map(event => withKv(event, { version: 1 })))],
  ],
  W10: [
    ['not created', changed(0, () => [])],
    ['events before created', changed(1, valid => [valid, response({ created: true })])],
    ['events after canceled', changed(4, valid => [response({ canceled: true }), valid])],
  ],
  W11: [
    ['a transaction in the order of its keys', withEvents(2, list => [list[1]!, list[2]!, list[0]!, ...list.slice(3)])],
    ['a transaction in reverse order', withEvents(4, ([a, b, c]) => [a!, c!, b!])],
  ],
  W12: [
    ['events before the start revision', { ...validWatch(), request: { ...WATCH_ALL, startRevision: 4 } }],
    [
      'progress before the start revision',
      changed(0, valid => [valid, response({ revision: 4 })], { startRevision: 6 }),
    ],
  ],
};

/** A watch without a start revision that was created at revision 3. */
function fromNow(list: readonly WatchEvent[]): WatchRecord {
  const responses = [response({ created: true, revision: 3 }), response({ events: list })];
  return { name: 'test', request: { ...WATCH_ALL, startRevision: 0 }, responses };
}

function canceled(compactRevision: number, compactionRequested: number): WatchResponse {
  return response({ canceled: true, compactRevision, compactionRequested, revision: 0 });
}

function withoutPrevKv(event: WatchEvent | undefined): WatchEvent {
  return { ...event!, prevKv: undefined };
}

function created(event: WatchEvent | undefined): WatchEvent {
  return withKv(event, { createRevision: event!.kv.modRevision, version: 1 });
}

function rulesOf(violations: readonly Violation[]): string[] {
  return [...new Set(violations.map(({ rule }) => rule))];
}

test('History reconstructs the state from its events', () => {
  assert.deepEqual(history.validate(), []);
  assert.equal(history.lastRevision, 9);
  assert.deepEqual(
    history.stateAt(4, { key: 'a', rangeEnd: '\0' }).map(({ key, value }) => [key, value]),
    [
      ['a', 'a2'],
      ['c', 'c1'],
    ],
  );
  assert.equal(history.pairAt('a', 5), undefined);
});

test('History reports missing revisions, disagreeing watches and version jumps', () => {
  const countViolations = (...sources: WatchEvent[][]) => new History(sources).validate().length;
  const half = events.slice(0, 5);
  assert.equal(countViolations(half, events.slice(2)), 0);
  assert.ok(countViolations(events.filter(({ kv }) => kv.modRevision !== 7)) > 0);
  assert.ok(countViolations(events, [withKv(half[0], { value: 'other' })]) > 0);
  assert.ok(countViolations(events, half.slice(0, 4)) > 0, 'half a transaction');
  assert.ok(countViolations(events.map(event => (event === half[0] ? withKv(event, { version: 3 }) : event))) > 0);
  assert.ok(
    countViolations(events.map(event => (event.kv.modRevision === 5 ? withKv(event, { key: 'x' }) : event))) > 0,
  );
});

test('valid watches pass all predicates', () => {
  const valid: WatchRecord[] = [
    validWatch(),
    validWatch({ startRevision: 5 }),
    validWatch({ startRevision: 20 }),
    validWatch({ noPut: true }),
    validWatch({ noDelete: true }),
    validWatch({ key: 'a', rangeEnd: '' }),
    validWatch({ prevKv: false }),
    validWatch({ noPut: true, noDelete: true }),
    fromNow(events.filter(({ kv }) => kv.modRevision > 3)),
    { ...validWatch(), responses: [response({ created: true })] },
    // A slow reader is canceled once compaction has passed it, and prev_kv may be missing before that.
    { ...validWatch(), responses: [...validWatch().responses.slice(0, 2), canceled(7, 7)] },
    withEvents(4, list => list.map(event => withoutPrevKv(event))),
  ];
  const compacted = valid.at(-1)!;
  valid[valid.length - 1] = {
    ...compacted,
    responses: compacted.responses.map(r => ({ ...r, compactionRequested: 8 })),
  };
  for (const watch of valid) assert.deepEqual(validateWatch(watch, history, STRICT), []);
});

test('fragments of one revision pass, complete or truncated', () => {
  const request = { ...WATCH_ALL, fragment: true };
  const fragments = (valid: WatchResponse) =>
    valid.events.map((event, at, list) => ({ ...valid, events: [event], fragment: at < list.length - 1 }));
  const complete = changed(2, fragments, request);
  assert.deepEqual(validateWatch(complete, history, STRICT), []);
  const cutOff = { ...complete, responses: complete.responses.slice(0, 4) };
  assert.equal(cutOff.responses.at(-1)?.fragment, true);
  assert.deepEqual(validateWatch(cutOff, history, STRICT), []);
});

test('the rules for etcd allow a missing prev_kv after a cancel request', () => {
  const lacking = INVALID_WATCHES.W8!.find(([text]) => text.startsWith('prev_kv is missing'))![1];
  const watch = { ...lacking, cancelRequestedAt: 2 };
  assert.notDeepEqual(validateWatch(watch, history, STRICT), []);
  assert.deepEqual(validateWatch(watch, history, ETCD), []);
});

const STREAM_PROGRESS = response({ watchId: -1 });
/** A watch that ends before its last events, with a progress response that includes them. */
const UNFINISHED = { ...validWatch(), responses: [...validWatch().responses.slice(0, 2), STREAM_PROGRESS] };

const REORDERED_PROGRESS: Readonly<Record<string, WatchRecord>> = {
  'directly after created': changed(0, created => [created, STREAM_PROGRESS]),
  'directly after created, with a future start': changed(0, created => [created, STREAM_PROGRESS], {
    startRevision: 20,
  }),
  'after a cancel request': { ...UNFINISHED, cancelRequestedAt: 2 },
};
for (const [text, watch] of Object.entries(REORDERED_PROGRESS)) {
  test(`only the rules for etcd allow early progress of the stream ${text}`, () => {
    assert.notDeepEqual(validateWatch(watch, history, STRICT), []);
    assert.deepEqual(validateWatch(watch, history, ETCD), []);
  });
}

const EARLY_PROGRESS: Readonly<Record<string, WatchRecord>> = {
  'of the watch itself': changed(0, created => [created, response({})]),
  'above the revision of created': changed(0, created => [{ ...created, revision: 8 }, STREAM_PROGRESS]),
  'between two events': { ...changed(1, valid => [valid, STREAM_PROGRESS]), cancelRequestedAt: 1 },
  'before a cancel request': { ...UNFINISHED, cancelRequestedAt: 3 },
};
for (const [text, watch] of Object.entries(EARLY_PROGRESS)) {
  test(`the rules for etcd reject early progress ${text}`, () => {
    assert.deepEqual(rulesOf(validateWatch(watch, history, ETCD)), ['W6']);
  });
}

test('every predicate has a test case that violates it', () => {
  assert.deepEqual(Object.keys(INVALID_WATCHES), Object.keys(PREDICATES));
});

for (const [rule, watches] of Object.entries(INVALID_WATCHES)) {
  for (const [text, watch] of watches) {
    test(`${rule} detects: ${text}`, () => {
      const rules = rulesOf(validateWatch(watch, history, STRICT));
      assert.ok(rules.includes(rule), `caught by ${rules.join(', ') || 'no rule'}`);
    });
  }
}

const CREATE_EXCHANGE: Exchange = { create: WATCH_ALL };

function streamOf(...exchanges: (Exchange | WatchResponse)[]) {
  const isExchange = (item: Exchange | WatchResponse): item is Exchange => !('watchId' in item);
  return {
    name: 'stream',
    exchanges: exchanges.map(item => (isExchange(item) ? item : { received: item })),
  };
}

test('splitWatches assigns the responses of a stream to its watches', () => {
  const { watches, violations } = splitWatches(
    streamOf(
      CREATE_EXCHANGE,
      { create: { ...WATCH_ALL, watchId: 7 } },
      response({ created: true, watchId: 7 }),
      response({ created: true, watchId: 0 }),
      response({ events: events.slice(0, 1), watchId: 7 }),
      response({ watchId: -1 }),
      { cancel: 7 },
      response({ watchId: 7, canceled: true }),
      response({ watchId: -1 }),
      response({ events: events.slice(0, 2), watchId: 0 }),
    ),
  );
  assert.deepEqual(violations, []);
  assert.deepEqual(
    watches.map(({ request, responses }) => [request.watchId, responses.length]),
    [
      [7, 4],
      [0, 4],
    ],
  );
});

test("a client's cancel gets exactly one response even if a compaction came first", () => {
  const crossed = [
    CREATE_EXCHANGE,
    response({ created: true }),
    { cancel: 0 },
    canceled(3, 3),
    response({ canceled: true }),
  ];
  assert.deepEqual(splitWatches(streamOf(...crossed)).violations, []);
  assert.equal(splitWatches(streamOf(...crossed, response({ canceled: true }))).violations.length, 1);
});

const INVALID_STREAMS: readonly [string, readonly (Exchange | WatchResponse)[]][] = [
  ['created without a request', [response({ created: true })]],
  ['events for an unknown id', [CREATE_EXCHANGE, response({ created: true }), response({ watchId: 1, events })]],
  ['events before created', [CREATE_EXCHANGE, response({ events })]],
  ['events after canceled', [CREATE_EXCHANGE, response({ created: true }), canceled(3, 3), response({ events })]],
  ['canceled without a request', [CREATE_EXCHANGE, response({ created: true }), canceled(3, 3), canceled(3, 3)]],
  ['created twice', [CREATE_EXCHANGE, CREATE_EXCHANGE, response({ created: true }), response({ created: true })]],
];
for (const [text, exchanges] of INVALID_STREAMS) {
  test(`W10 detects in a stream: ${text}`, () => {
    assert.deepEqual(rulesOf(splitWatches(streamOf(...exchanges)).violations), ['W10']);
  });
}
