/**
 * The work of a cluster per request, in counts that noise does not affect. Under light load they decide the CPU time.
 * Each limit is a few percent above today's count; lower it when a change saves work.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PeerLinks } from '../../src/member/peer-links.js';
import { checkWaits, SLOW_LOADS } from './fsync-waits.js';
import { countSamples, KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

/** The sums over all members of turns, Raft messages, fsyncs of the WAL, and commits of the state. */
type Counts = Record<'turns' | 'messages' | 'fsyncs' | 'commits', number>;

interface Load {
  readonly name: string;
  /** The time between a response and the next request. */
  readonly pauseMs: number;
  readonly isWatched?: true;
  readonly send: (fixture: LoadFixture, number: number) => void;
  readonly limits: Counts;
}

const WARM_UP_REQUESTS = 50;
const REQUESTS = 300;
const LARGE_PUT = { key: KEY, value: Buffer.alloc(2_048) };

const LOADS: readonly Load[] = [
  {
    name: 'three writes and two reads at all members, which have watchers, at 50 requests/s',
    pauseMs: 20,
    isWatched: true,
    send: (fixture, number) => {
      const member = fixture.cluster.members[number % 3]!;
      if ((number % 5) % 2 === 0) fixture.call(member, 'Put', LARGE_PUT);
      else fixture.call(member, 'Range');
    },
    limits: { turns: 6.2, messages: 6.2, fsyncs: 1.85, commits: 0.02 },
  },
  {
    name: 'sequential puts at the leader',
    pauseMs: 1,
    send: fixture => fixture.puts(1),
    limits: { turns: 3.15, messages: 5.2, fsyncs: 2.05, commits: 0.01 },
  },
  {
    name: 'puts at the leader at 50 requests/s',
    pauseMs: 20,
    send: fixture => fixture.puts(1),
    limits: { turns: 4.3, messages: 5.8, fsyncs: 2.3, commits: 0.02 },
  },
  {
    name: 'puts at a follower at 50 requests/s',
    pauseMs: 20,
    send: fixture => fixture.call(fixture.followers[1]!, 'Put'),
    limits: { turns: 6.1, messages: 7.6, fsyncs: 3, commits: 0.02 },
  },
  {
    name: 'one put a second',
    pauseMs: 1_000,
    send: fixture => fixture.puts(1),
    limits: { turns: 15.5, messages: 11.3, fsyncs: 3, commits: 0.55 },
  },
  {
    name: 'linearizable reads at the leader at 50 requests/s',
    pauseMs: 20,
    send: fixture => fixture.call(fixture.leader, 'Range'),
    limits: { turns: 3.5, messages: 2.15, fsyncs: 0, commits: 0 },
  },
];

for (const { name, pauseMs, isWatched, send, limits } of LOADS) {
  test(`a request stays within its turns, messages, fsyncs and commits: ${name}`, t =>
    withLoadFixture(fixture => {
      const { members } = fixture.cluster;
      const { mock: sends } = t.mock.method(PeerLinks.prototype, 'send');
      const sum = (histogram: Parameters<typeof countSamples>[1]): number =>
        members.reduce((total, member) => total + countSamples(member, histogram), 0);
      const run = (requests: number): Counts => {
        for (let number = 0; number < requests; number += 1) {
          send(fixture, number);
          fixture.wait(pauseMs);
        }
        const { turns } = fixture.cluster;
        return { turns, messages: sends.callCount(), fsyncs: sum('walFsync'), commits: sum('backendCommit') };
      };
      if (isWatched) for (const { position } of members) fixture.watchers.follow(position);
      const before = run(WARM_UP_REQUESTS);
      const after = run(REQUESTS);
      const names = Object.keys(limits) as (keyof Counts)[];
      const counts = names.map(each => [each, (after[each] - before[each]) / REQUESTS] as const);
      t.diagnostic(counts.map(([each, count]) => `${count.toFixed(2)} ${each}`).join(', '));
      assert.deepEqual(
        counts.filter(([each, count]) => count > limits[each]),
        [],
      );
    }));
}

for (const name of Object.keys(SLOW_LOADS) as (keyof typeof SLOW_LOADS)[]) {
  test(`a write stays within its waits for slow fsyncs: 1,000 puts/s at ${name}`, t => t.diagnostic(checkWaits(name)));
}
