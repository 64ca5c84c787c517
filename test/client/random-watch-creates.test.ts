/** The pairing of watch creations with their responses, against servers that respond in any order. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Decode, utf8Encode } from '../../src/base/bytes.js';
import { Prng } from '../../src/base/prng.js';
import { CreateRequests } from '../../src/client/watch/creates.js';
import { decodeWatchResponse } from '../../src/client/watch/messages.js';
import { decode, encode, type MessageInput } from '../../src/wire/schema.js';
import { EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';

const REQUESTS = 30;

/** Returns the largest number of requests that were in flight. */
function runCreations(
  seed: number,
  assignsOwnIds: boolean,
  hasRejections: boolean,
  events = new EventCounts(),
): number {
  const prng = new Prng(seed);
  const unsent: MessageInput<'etcdserverpb.WatchResponse'>[] = [];
  const watchers = new Map<number, string>();
  const paired = new Map<string, string>();
  let [nextId, inFlightMax] = [0, 0];
  const creates = new CreateRequests(bytes => {
    const { create_request: create, cancel_request: cancel } = decode('etcdserverpb.WatchRequest', bytes);
    if (create === undefined) return assert.ok(watchers.delete(Number(cancel?.watch_id)));
    const key = utf8Decode(create.key)!;
    const isRejected = key.startsWith('denied');
    const id = isRejected ? -1 : assignsOwnIds ? nextId++ : Number(create.watch_id);
    if (!isRejected) watchers.set(id, key);
    inFlightMax = Math.max(
      inFlightMax,
      unsent.push({ created: true, canceled: isRejected, watch_id: id, cancel_reason: key }),
    );
  });
  for (let added = 0; added < REQUESTS || unsent.length > 0; ) {
    if (added < REQUESTS && prng.nextBelow(3) > 0) {
      const key = `${hasRejections && prng.nextBelow(4) === 0 ? 'denied' : 'allowed'} ${added++}`;
      creates.add({
        encode: id => encode('etcdserverpb.WatchRequest', { create_request: { key: utf8Encode(key), watch_id: id } }),
        onResponse: ({ cancelReason }) => paired.set(key, paired.has(key) ? 'twice' : cancelReason),
      });
    } else if (unsent.length > 0) {
      const at = prng.nextBelow(unsent.length);
      const [response] = unsent.splice(at, 1);
      if (at > 0) events.count('responses out of order');
      if (response?.canceled) events.count('rejections');
      creates.onResponse(decodeWatchResponse(encode('etcdserverpb.WatchResponse', response!)));
    }
  }
  assert.deepEqual([paired.size, [...paired.values()]], [REQUESTS, [...paired.keys()]], `SEEDS=${seed}`);
  const allowed = [...paired.keys()].filter(key => key.startsWith('allowed'));
  assert.deepEqual([...watchers.values()].sort(), allowed.sort(), `SEEDS=${seed}`);
  return inFlightMax;
}

test('each create request gets its own response once, and no watcher is left without a request', t => {
  const events = requireEvents(t, ['responses out of order', 'rejections']);
  for (const seed of seeds(50, 2_000))
    for (const assignsOwnIds of [false, true]) runCreations(seed, assignsOwnIds, true, events);
});

test('create requests do not wait for each other if the server repeats their ids', () => {
  assert.ok(runCreations(1, false, false) > 5);
});

test('a create request that becomes obsolete while it waits for its turn is not sent', () => {
  const sent: (string | undefined)[] = [];
  const creates = new CreateRequests(bytes => sent.push(utf8Decode(bytes)));
  const add = (name: string): void =>
    creates.add({ encode: () => utf8Encode(name), onResponse() {}, isObsolete: () => name === 'canceled' });
  const respondWithOwnId = (id: number): void =>
    creates.onResponse(decodeWatchResponse(encode('etcdserverpb.WatchResponse', { created: true, watch_id: id })));
  add('first');
  respondWithOwnId(0);
  for (const name of ['second', 'canceled', 'canceled', 'third']) add(name);
  respondWithOwnId(1);
  assert.deepEqual(sent, ['first', 'second', 'third']);
});
