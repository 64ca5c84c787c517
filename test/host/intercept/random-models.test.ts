/** Compares the matcher and the queue of a stream with simple models. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { Matcher } from '../../../src/host/intercept/matcher.js';
import { ALL_LANES, type Lane, OrderedQueue } from '../../../src/host/intercept/ordered-queue.js';
import { copyKey, createSummary } from '../../../src/host/intercept/request.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const BYTES = [0, 1, 2, 0xfe, 0xff];
const extend = (keys: readonly number[][]): number[][] => keys.flatMap(key => BYTES.map(byte => [...key, byte]));
const SHORT_KEYS = [...extend([[]]), ...extend(extend([[]]))].map(key => Buffer.from(key));

test('a key or prefix matches a range if and only if some key satisfies both', t => {
  const events = requireEvents(t, ['matches', 'mismatches']);
  for (const seed of seeds(5, 100)) {
    const prng = new Prng(seed);
    const pick = (): Buffer => SHORT_KEYS[prng.nextBelow(SHORT_KEYS.length)]!;
    for (let round = 0; round < 500; round++) {
      const [key, wanted, isPrefix] = [pick(), pick(), prng.nextBelow(2) === 0];
      const end = [Buffer.of(), Buffer.of(0), pick()][prng.nextBelow(3)]!;
      const isInRange = (each: Buffer): boolean =>
        end.length === 0
          ? each.equals(key)
          : each.compare(key) >= 0 && (end.equals(Buffer.of(0)) || each.compare(end) < 0);
      const isWanted = (each: Buffer): boolean => wanted.equals(isPrefix ? each.subarray(0, wanted.length) : each);
      const isMatch = SHORT_KEYS.some(each => isInRange(each) && isWanted(each));
      events.count(isMatch ? 'matches' : 'mismatches');
      const matcher = new Matcher(isPrefix ? { prefix: wanted } : { key: wanted });
      assert.equal(
        matcher.matches(createSummary('request', 'Range', [copyKey('get', key, end)]), undefined),
        isMatch,
        `SEEDS=${seed}, round ${round}`,
      );
    }
  }
});

test('a queue delivers a message once it is ready and no earlier message of its lane waits, and not before', t => {
  const events = requireEvents(t, ['messages that overtake another', 'ready messages that wait']);
  for (const seed of seeds(50, 2_000)) {
    const prng = new Prng(seed);
    const queue = new OrderedQueue();
    const waiting: { readonly lane: Lane; isReady: boolean }[] = [];
    const releases: (() => void)[] = [];
    const isBlocked = (at: number): boolean =>
      waiting.slice(0, at).some(({ lane }) => [lane, ALL_LANES].includes(waiting[at]!.lane) || lane === ALL_LANES);
    const releaseOne = (): void => releases.splice(prng.nextBelow(releases.length || 1), 1)[0]?.();
    const push = (): void => {
      const lane = prng.nextBelow(8) === 0 ? ALL_LANES : BigInt(prng.nextBelow(3));
      const message = { lane, isReady: prng.nextBelow(2) === 0 } as (typeof waiting)[number];
      const deliver = (): void => {
        const at = waiting.indexOf(message);
        assert.ok(at >= 0 && message.isReady && !isBlocked(at), `SEEDS=${seed}: delivered early`);
        waiting.splice(at, 1);
        if (at > 0) events.count('messages that overtake another');
        // An in-process client can release another message while it receives one.
        if (prng.nextBelow(4) === 0) releaseOne();
      };
      const startWait = (ready: () => void): undefined => {
        releases.push(() => {
          message.isReady = true;
          ready();
        });
      };
      waiting.push(message);
      queue.push(lane, 10, deliver, message.isReady ? undefined : startWait);
    };
    for (let step = 0; step < 100 || releases.length > 0; step++) {
      if (step < 100 && prng.nextBelow(3) > 0) push();
      else releaseOne();
      assert.ok(!waiting.some(({ isReady }, at) => isReady && !isBlocked(at)), `SEEDS=${seed}: not delivered`);
      if (waiting.some(({ isReady }) => isReady)) events.count('ready messages that wait');
    }
    assert.deepEqual([waiting, queue.bytes, queue.isEmpty], [[], 0, true]);
  }
});
